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

"""Runs a command in a running Pod, with only the Kubernetes Python client 37 or later.

Copy this file, and add what your containers need, such as resources and volume mounts.
cmd/kubelet-hold/doc.go specifies the protocol.
"""

import asyncio
import logging
import re
import secrets
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from subprocess import CompletedProcess
from typing import Any

from aiohttp import ClientError, ClientWebSocketResponse, WSMsgType
from kubernetes.aio.client import ApiClient, ApiException
from kubernetes.aio.client.exceptions import NotFoundException
from kubernetes.aio.stream import WsApiClient

type Object = dict[str, Any]

# Each WebSocket message begins with the number of its stream.
STDIN, STDOUT, STDERR = b"\x00", b"\x01", b"\x02"
# Any other waiting reason is a failure.
STARTING = {"Unallocated", "WaitingForResources", "PullingImage", "ContainerCreating"}


class RunError(Exception):
    """The command has not started, was stopped, or has incomplete output."""


async def run(
    namespace: str, pod: str, image: str, command: list[str], timeout: float = 300
) -> CompletedProcess[bytes]:
    """Returns the command's exit code and complete output, or raises an exception."""
    async with ApiClient() as api, WsApiClient(heartbeat=20) as streams:
        container = Container(api, namespace, pod)
        try:
            async with asyncio.timeout(timeout):
                spec = (await container.add(image, command, timeout))["spec"]
                await container.wait_for_start()
                async with await container.attach(streams) as ws:
                    code, out, err = await communicate(ws, spec["terminationGracePeriodSeconds"])
                if code is None:
                    code = await container.wait_for_failure()
                return CompletedProcess(command, code, out, err)
        finally:
            # An addition can take effect although its request has failed.
            await container.remove()


async def communicate(ws: ClientWebSocketResponse, grace: int) -> tuple[int | None, bytes, bytes]:
    """Releases the command. Returns its exit code, if kubelet-hold sends it, stdout and stderr."""
    outputs = {STDOUT: bytearray(), STDERR: bytearray()}

    async def read_until(suffix: bytes) -> None:
        while not all(output.endswith(suffix) for output in outputs.values()):
            message = await ws.receive()
            if message.type != WSMsgType.BINARY:
                raise RunError("the connection was lost, or the container was killed")
            if message.data[:1] in outputs:
                outputs[message.data[:1]] += message.data[1:]

    # The runtime drops output until it has attached both streams, so wait for an ACK on each.
    while not all(outputs.values()):
        await ws.send_bytes(STDIN + b"\n")
        with suppress(TimeoutError):
            await asyncio.wait_for(read_until(b"\x06"), 0.1)

    key = secrets.token_hex(16)
    release = f"marker={key} confirm=true exit=true report=true grace={grace}\n"
    await ws.send_bytes(STDIN + release.encode())
    # A lost connection can look like a clean end, so only the end markers prove completeness.
    prefix = b"\x03" + key.encode()
    await read_until(prefix + b"end")

    marker = re.compile(prefix + b"(...)")
    values = marker.findall(outputs[STDERR])
    if b"sig" in values:
        raise RunError("the command was stopped by a signal to its container")
    if b"cut" in values:
        raise RunError("background processes were killed; wait for them, or redirect their output")
    out, err = (marker.sub(b"", output.partition(b"\x02\n")[2]) for output in outputs.values())
    return next((int(value) for value in values if value.isdigit()), None), out, err


class Container:
    """A held, temporary container with a random name."""

    def __init__(self, api: ApiClient, namespace: str, pod: str) -> None:
        self.api = api
        self.path = f"/api/v1/namespaces/{namespace}/pods/{pod}"
        self.name = f"run-{secrets.token_hex(5)}"
        self.exemption = f"readiness-exempt.dynamic-containers/{self.name}"
        self.expiry = f"expiry.dynamic-containers/{self.name}"

    async def add(self, image: str, command: list[str], timeout: float) -> Object:
        container = {
            "name": self.name,
            "image": image,
            # The kubelet expands $(NAME), and replaces $$ with $.
            "command": ["/dev/kubelet-hold", *(word.replace("$", "$$") for word in command)],
            "stdin": True,
            "stdinOnce": True,
            "restartPolicy": "Never",
            "env": [
                {"name": "DYNAMIC_CONTAINER_TEMPORARY", "value": "attached"},
                {"name": "DYNAMIC_CONTAINER_EXPIRES", "value": "true"},
            ],
        }
        # If this process is killed, the expiry lets "kubectl dynamic prune" remove the container.
        expiry = datetime.now(UTC) + timedelta(seconds=timeout, minutes=2)
        return await self.patch(container, {self.exemption: "true", self.expiry: expiry})

    async def wait_for_start(self) -> None:
        while "running" not in (state := await self.read_state()):
            waiting = state.get("waiting")
            if "terminated" in state or (waiting and waiting.get("reason") not in STARTING):
                raise RunError(f"container {self.name} did not start: {state}")
            await asyncio.sleep(0.1)

    async def attach(self, streams: WsApiClient) -> Any:
        path = f"{self.path}/attach?container={self.name}&stdin=true&stdout=true&stderr=true"
        request = await streams.param_serialize("GET", path, auth_settings=["BearerToken"])
        return (await streams.call_api(*request, _preload_content=False)).response

    async def wait_for_failure(self) -> int:
        """Returns an exit code that kubelet-hold leaves to the status, such as 137."""
        while not (terminated := (await self.read_state()).get("terminated")):
            await asyncio.sleep(0.1)
        # kubelet-hold omits the code 0 only if it has received a signal.
        if terminated["exitCode"] == 0 or terminated.get("reason") == "Interrupted":
            raise RunError("the command was stopped by a signal to its container")
        return int(terminated["exitCode"])

    async def remove(self) -> None:
        """Removes and discards the container, and retries in case the API server is restarting."""
        discard = f"discard.dynamic-containers/{self.name}"
        annotations = {self.exemption: None, self.expiry: None, discard: "true"}
        for delay in 0, 1, 2, 4, 8, 15:
            await asyncio.sleep(delay)
            try:
                if await self.read_pod():
                    await self.patch({"name": self.name, "$patch": "delete"}, annotations)
                return
            except (ApiException, ClientError, TimeoutError) as error:
                # An exception would replace the command's result.
                logging.warning("Failed to remove container %s", self.name, exc_info=error)

    async def read_state(self) -> Object:
        pod = await self.read_pod()
        if not pod or all(c["name"] != self.name for c in pod["spec"]["containers"]):
            raise RunError(f"container {self.name} was removed, or its Pod was terminated")
        statuses = pod["status"].get("containerStatuses", [])
        state: Object = next((s["state"] for s in statuses if s["name"] == self.name), {})
        if state.get("waiting", {}).get("reason") == "Unallocated":
            for condition in pod["status"]["conditions"]:
                if condition.get("reason") == "Infeasible":
                    raise RunError(f"container {self.name} did not start: {condition}")
        return state

    async def read_pod(self) -> Object | None:
        """Returns None if the Pod has terminated, or has neither the container nor its status."""
        try:
            pod = await self.request("GET", self.path)
        except NotFoundException:
            return None
        has_completed = pod["status"]["phase"] in ("Succeeded", "Failed")
        if has_completed or "deletionTimestamp" in pod["metadata"]:
            return None
        containers = pod["spec"]["containers"] + pod["status"].get("containerStatuses", [])
        return pod if any(c["name"] == self.name for c in containers) else None

    async def patch(self, container: Object, annotations: Object) -> Object:
        body = {"metadata": {"annotations": annotations}, "spec": {"containers": [container]}}
        return await self.request("PATCH", f"{self.path}/dynamic", body)

    async def request(self, method: str, path: str, body: Object | None = None) -> Object:
        # The client has no method for pods/dynamic.
        headers = {"Content-Type": "application/strategic-merge-patch+json"}
        request = await self.api.param_serialize(
            method, path, header_params=headers, body=body, auth_settings=["BearerToken"]
        )
        response = await self.api.call_api(*request, _request_timeout=30)
        await response.read()
        pod: Any = self.api.response_deserialize(response, {"default": "object"}).data
        return dict(pod)
