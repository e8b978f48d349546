# Copyright The Kubernetes Authors.
#
# Licensed under the Apache License, Version 2.0 (the "License");
# you may not use this file except in compliance with the License.
# You may obtain a copy of the License at
#
#     http://www.apache.org/licenses/LICENSE-2.0
#
# Unless required by applicable law or agreed to in writing, software
# distributed under the License is distributed on an "AS IS" BASIS,
# WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
# See the License for the specific language governing permissions and
# limitations under the License.

"""Runs a task in another image, and a task that exceeds its memory limit next to an actor."""

import logging
import time

import ray

from ray_worker_container import worker_container

ray.init(logging_level=logging.ERROR)


@ray.remote(runtime_env=worker_container(image="localhost/ray:humanize"))
def describe(size):
    import humanize  # Only the task's image has this library.

    return humanize.naturalsize(size, binary=True)


@ray.remote(runtime_env=worker_container(memory="200Mi", cpu=1))
class Counter:
    count = 0

    def increment(self):
        self.count += 1
        return self.count


@ray.remote(runtime_env=worker_container(memory="200Mi"), max_retries=0)
def allocate(size):
    return len(b"x" * size)


counter = Counter.remote()
print("count:", ray.get(counter.increment.remote()))
print("allocating", ray.get(describe.remote(500 << 20)))
try:
    ray.get(allocate.remote(500 << 20))
except ray.exceptions.WorkerCrashedError:
    # The reason arrives with the node's logs.
    time.sleep(2)
    print("the task failed")
print("count:", ray.get(counter.increment.remote()))
