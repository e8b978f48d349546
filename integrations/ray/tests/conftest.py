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

"""Fixtures for the tests on a cluster. hack/testing/ray.sh starts that cluster."""

import json
import os
import secrets
import subprocess
import textwrap
import time
from pathlib import Path

import pytest
import yaml

INTEGRATION = Path(__file__).parent.parent
EXPIRY_PREFIX = "expiry.dynamic-containers/"
PRELUDE = """
import os, sys, time, ray
from ray_worker_container import worker_container
LIMITED = worker_container(memory="300Mi", cpu=1)
OTHER_IMAGE = worker_container(image="localhost/ray:humanize", memory="300Mi")
"""


def eventually(get, want, seconds=90):
    """Polls get until it returns want."""
    deadline = time.monotonic() + seconds
    while (got := get()) != want:
        assert time.monotonic() < deadline, f"got {got!r}, want {want!r}"
        time.sleep(0.5)


def kubectl(namespace, *args, input=None):
    """Runs a command that must succeed, and returns its stdout followed by its stderr."""
    # In one pipe, a line of stdout could begin in the middle of a line of stderr.
    result = subprocess.run(
        ["kubectl", f"--namespace={namespace}", *args],
        input=input,
        capture_output=True,
        text=True,
        timeout=400,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout + result.stderr


class Node:
    """A Pod from ray.yaml. change can edit the Pod's spec."""

    def __init__(self, namespace, name, change=lambda spec: None):
        self.namespace, self.name = namespace, name
        self.second = None
        pod = yaml.safe_load((INTEGRATION / "ray.yaml").read_text())
        pod["metadata"]["name"] = name
        change(pod["spec"])
        self.kubectl("apply", "-f", "-", input=yaml.safe_dump(pod))
        self.wait_until_ready()

    def kubectl(self, *args, input=None):
        return kubectl(self.namespace, *args, input=input)

    def wait_until_ready(self):
        self.kubectl("wait", "--for=condition=Ready", f"pod/{self.name}", "--timeout=5m")

    def delete(self):
        self.kubectl("delete", "pod", self.name)

    def pod(self):
        return json.loads(self.kubectl("get", "pod", self.name, "-ojson"))

    def shell(self, script, container="ray"):
        return self.kubectl("exec", self.name, "-c", container, "--", "bash", "-ec", script)

    def prelude(self):
        return f"{PRELUDE}SECOND = {{{self.second!r}: 1}}\n"

    def run(self, program, init="ray.init()"):
        """Runs a driver that must succeed, and returns its output."""
        program = f"{self.prelude()}{init}\n{textwrap.dedent(program)}"
        return self.kubectl("exec", "-i", self.name, "--", "python", "-u", "-", input=program)

    def run_until(self, program: str, *texts: str) -> str:
        """Is like run, but the driver stays until its output has all texts, or for 90 seconds.

        Ray forwards the output of workers asynchronously, and only to a running driver.
        """
        wait = "import select; select.select([sys.stdin], [], [], 90)"
        program = f"{self.prelude()}ray.init()\n{textwrap.dedent(program)}\n{wait}"
        command = ["kubectl", f"--namespace={self.namespace}", "exec", "-i", self.name, "--"]
        output = ""
        with subprocess.Popen(
            [*command, "timeout", "400", "python", "-uc", program],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as driver:
            for line in driver.stdout:
                output += line
                if all(text in output for text in texts):
                    driver.stdin.close()
        assert driver.returncode == 0 and all(text in output for text in texts), output
        return output

    def start(self, program):
        """Starts a driver, and returns it with its process ID after the program has run."""
        command = ["kubectl", f"--namespace={self.namespace}", "exec", self.name, "--", "python"]
        program = (
            f"{self.prelude()}ray.init()\n{textwrap.dedent(program)}\nprint('pid', os.getpid())"
        )
        driver = subprocess.Popen(
            [*command, "-uc", program + "\ntime.sleep(600)"], stdout=subprocess.PIPE, text=True
        )
        line = next(line for line in driver.stdout if line.startswith("pid "))
        return driver, int(line.split()[1])

    def workers(self):
        """Lists the traces of workers in the API and in the container runtime."""
        pod = self.pod()
        endpoint = os.environ["RAY_RUNTIME_ENDPOINT"]
        running = subprocess.check_output(
            ["crictl", "--config=/dev/null", f"--runtime-endpoint={endpoint}", "ps", "--quiet"]
            + ["--name=^worker-", f"--label=io.kubernetes.pod.uid={pod['metadata']['uid']}"],
            text=True,
        )
        names = [container["name"] for container in pod["spec"]["containers"]]
        # KubeRay takes the first container to be Ray.
        assert names[:2] == ["ray", "broker"]
        expiries = [
            key.removeprefix(EXPIRY_PREFIX)
            for key in pod["metadata"].get("annotations", {})
            if key.startswith(EXPIRY_PREFIX)
        ]
        return names[2:] + running.split() + expiries

    def ready_condition(self):
        condition = next(c for c in self.pod()["status"]["conditions"] if c["type"] == "Ready")
        return condition["status"], condition["lastTransitionTime"]


@pytest.fixture(scope="session")
def namespace():
    if "RAY_RUNTIME_ENDPOINT" not in os.environ and "KUBERAY" not in os.environ:
        pytest.skip("requires a cluster without a route out; run make test-ray")
    name = "ray-" + secrets.token_hex(3)
    for args in (
        ["create", "namespace", name],
        ["label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted"],
        ["apply", "-n", name, "-f", INTEGRATION / "../broker/rbac.yaml"],
        [
            "create",
            "secret",
            "generic",
            "ray-token",
            "-n",
            name,
            f"--from-literal=token={secrets.token_hex()}",
        ],
    ):
        subprocess.run(["kubectl", *args], check=True)
    yield name
    subprocess.run(["kubectl", "delete", "namespace", name, "--wait=false"], check=True)


@pytest.fixture(scope="session")
def head(namespace):
    return Node(namespace, "ray")


@pytest.fixture
def node(head):
    """The head node, which must stay Ready during the test and have no workers afterward."""
    before = head.ready_condition()
    yield head
    eventually(head.workers, [])
    assert head.ready_condition() == before == ("True", before[1])


@pytest.fixture
def join(head):
    """Returns a function that adds a Ray node. Drivers select it with the resources SECOND."""
    nodes = []
    # Ray can still schedule on an earlier test's node after its Pod is gone, so use a new name.
    head.second = "second-" + secrets.token_hex(3)

    def add(change=lambda spec: None):
        def as_second_node(spec):
            ray = spec["containers"][0]
            ray["command"].remove("--head")
            address = head.pod()["status"]["podIP"] + ":6379"
            ray["command"] += [f"--address={address}", f'--resources={{"{head.second}": 100}}']
            # This node has the token in a variable.
            source = {"secretKeyRef": {"name": "ray-token", "key": "token"}}
            ray["env"][-1] = {"name": "RAY_AUTH_TOKEN", "valueFrom": source}
            change(spec)

        nodes.append(Node(head.namespace, "ray-" + secrets.token_hex(3), as_second_node))
        return nodes[-1]

    yield add
    for added in nodes:
        added.delete()
