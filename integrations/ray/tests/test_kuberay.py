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

"""Tests with the KubeRay operator and Kueue, on the kind cluster of hack/testing/kuberay.sh."""

import base64
import json
import os
import ssl
import urllib.error
import urllib.request

import pytest
import yaml
from conftest import INTEGRATION, eventually, kubectl

pytestmark = pytest.mark.skipif("KUBERAY" not in os.environ, reason="run make test-kuberay")

QUEUE = """
apiVersion: kueue.x-k8s.io/v1beta2
kind: ResourceFlavor
metadata: {name: default}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata: {name: ray}
spec:
  namespaceSelector: {}
  resourceGroups:
  - coveredResources: [cpu, memory]
    flavors:
    # The two Ray Pods fill the quota.
    - {name: default, resources: [{name: cpu, nominalQuota: 1}, {name: memory, nominalQuota: 12Gi}]}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata: {name: ray}
spec: {clusterQueue: ray}
"""

JOB = """
import importlib.util, os, sys, time, ray
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy
from ray_worker_container import worker_container

ray.init()
nodes = [NodeAffinitySchedulingStrategy(n["NodeID"], soft=False) for n in ray.nodes() if n["Alive"]]
assert len(nodes) == 2, ray.nodes()

@ray.remote(num_cpus=0)
class Actor:
    def describe(self):
        files = ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"]
        limit = int(open(next(filter(os.path.exists, files))).read())
        has_library = bool(importlib.util.find_spec("humanize"))
        return ray.util.get_node_ip_address(), has_library, limit >> 20, os.getpid()

images = ["localhost/ray:node", "localhost/ray:humanize"]
actors = [
    Actor.options(scheduling_strategy=n, runtime_env=worker_container(image=i, memory="300Mi"))
    .remote()
    for n in nodes
    for i in images
]
before = ray.get([actor.describe.remote() for actor in actors])
assert len({ip for ip, *_ in before}) == 2, before
assert [row[1:3] for row in before] == [(False, 300), (True, 300)] * 2, before

hog = ray.remote(lambda size: len(b"x" * size))
for node in nodes:
    limited = worker_container(memory="300Mi")
    task = hog.options(scheduling_strategy=node, runtime_env=limited, max_retries=0)
    assert ray.get(task.remote(1 << 20)) == 1 << 20
    try:
        ray.get(task.remote(500 << 20))
        sys.exit("a task exceeded its limit")
    except ray.exceptions.WorkerCrashedError:
        pass
assert ray.get([actor.describe.remote() for actor in actors]) == before
print("results:", before)
"""


def ray_job():
    cluster = yaml.safe_load((INTEGRATION / "raycluster.yaml").read_text())["spec"]
    # The groups share this object. Put their Pods on different nodes.
    template = cluster["headGroupSpec"]["template"]
    selector = {"matchLabels": {"ray.io/is-ray-node": "yes"}}
    term = {"labelSelector": selector, "topologyKey": "kubernetes.io/hostname"}
    template["spec"]["affinity"] = {
        "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
    }
    template["spec"]["containers"][0]["env"].append({"name": "JOB", "value": JOB})
    return {
        "apiVersion": "ray.io/v1",
        "kind": "RayJob",
        "metadata": {"name": "job", "labels": {"kueue.x-k8s.io/queue-name": "ray"}},
        "spec": {
            "entrypoint": 'python -c "$JOB"',
            "submissionMode": "HTTPMode",
            # Kueue requires the shutdown. The delay lets the test inspect the Pods.
            "shutdownAfterJobFinishes": True,
            "ttlSecondsAfterFinished": 600,
            "rayClusterSpec": cluster,
        },
    }


def try_addition(pod, token, pod_cpu="500m"):
    """Returns the result of a dry run. "kubectl patch" would also need permission to get."""
    name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
    config = yaml.safe_load(kubectl(namespace, "config", "view", "--raw"))
    cluster = config["clusters"][0]["cluster"]
    authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
    restricted = pod["spec"]["containers"][0]["securityContext"]
    added = {"name": "a", "image": "a", "securityContext": restricted}
    patch = {"spec": {"containers": [added], "resources": {"requests": {"cpu": pod_cpu}}}}
    request = urllib.request.Request(
        f"{cluster['server']}/api/v1/namespaces/{namespace}/pods/{name}/dynamic?dryRun=All",
        method="PATCH",
        data=json.dumps(patch).encode(),
        headers={
            "Authorization": f"Bearer {token}",
            "Content-Type": "application/strategic-merge-patch+json",
        },
    )
    try:
        urllib.request.urlopen(request, context=ssl.create_default_context(cadata=authority))
    except urllib.error.HTTPError as error:
        return error.read().decode()
    return "accepted"


def test_queued_ray_job(namespace):
    def get(*args):
        return json.loads(kubectl(namespace, "get", "-ojson", *args))

    def pods():
        return get("pods", "--sort-by=.metadata.name")["items"]

    def identities():
        return [
            (pod["metadata"]["uid"], status["containerID"], "deletionTimestamp" in pod["metadata"])
            for pod in pods()
            for status in pod["status"]["containerStatuses"]
            if status["name"] in ("ray", "broker")
        ]

    def job_status():
        return get("rayjob/job").get("status", {})

    kubectl(namespace, "apply", "-f", INTEGRATION / "../../docs/operations/policies/kueue.yaml")
    kubectl(namespace, "apply", "-f", "-", input=QUEUE)
    kubectl(namespace, "apply", "-f", "-", input=json.dumps(ray_job()))
    eventually(lambda: job_status().get("jobDeploymentStatus"), "Running", seconds=600)
    kubectl(namespace, "wait", "--for=condition=Admitted", "workloads.kueue.x-k8s.io", "--all")
    before = identities()
    head, worker = pods()
    assert head["spec"]["nodeName"] != worker["spec"]["nodeName"]

    path = "/var/run/secrets/kubernetes.io/serviceaccount/token"
    token = kubectl(namespace, "exec", head["metadata"]["name"], "-c", "broker", "--", "cat", path)
    assert try_addition(head, token) == "accepted"
    assert "only the pod that its token was issued for" in try_addition(worker, token)
    assert "requests cannot increase" in try_addition(head, token, pod_cpu="1")

    eventually(lambda: job_status()["jobDeploymentStatus"] == "Running", False, seconds=600)
    assert job_status()["jobStatus"] == "SUCCEEDED", job_status().get("message")
    assert identities() == before
    for pod in pods():
        exits = [s["state"].get("terminated", {}) for s in pod["status"]["containerStatuses"]]
        assert [state.get("reason") for state in exits].count("OOMKilled") == 1
