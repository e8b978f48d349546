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

"""Compares workers in added containers with Ray's plain workers, and prints the medians.

pytest collects this file only if you name it: hack/testing/ray.sh tests/benchmark.py
"""

from conftest import Node

DRIVER = """
from collections.abc import Callable
from statistics import median

ENVS = {"plain": {}, "contained": worker_container(memory="300Mi")}

@ray.remote(num_cpus=0)
class Actor:
    pass

def seconds_per_new_actor(runtime_env: dict[str, object]) -> float:
    start = time.monotonic()
    actor = Actor.options(runtime_env=runtime_env).remote()
    ray.get(actor.__ray_ready__.remote())
    elapsed = time.monotonic() - start
    ray.kill(actor)
    time.sleep(1)
    return elapsed

def tasks_per_second(runtime_env: dict[str, object]) -> float:
    task = ray.remote(lambda: None).options(runtime_env=runtime_env)
    warm = time.monotonic() + 3
    while time.monotonic() < warm:
        ray.get([task.remote() for _ in range(200)])
    start = time.monotonic()
    ray.get([task.remote() for _ in range(3000)])
    return 3000 / (time.monotonic() - start)

def compare(measure: Callable[[dict[str, object]], float], rounds: int) -> None:
    samples = {name: [] for name in ENVS}
    for _ in range(rounds):
        for name, runtime_env in ENVS.items():
            # The variable keeps Ray from using a worker that it started in advance.
            samples[name].append(measure({**runtime_env, "env_vars": {"A": "1"}}))
    plain, contained = (median(values) for values in samples.values())
    ratio = contained / plain
    print(f"{measure.__name__}: plain {plain:.3f}, contained {contained:.3f}, ratio {ratio:.2f}")

compare(seconds_per_new_actor, 11)
compare(tasks_per_second, 7)
"""


def test_benchmark(node: Node) -> None:
    print(node.run(DRIVER))
