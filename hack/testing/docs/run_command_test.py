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

"""Tests docs/tasks/run_command.py on the Pod web. TestPythonRecipe runs this file."""

import asyncio
import hashlib
import os
import unittest
from collections.abc import Callable
from contextlib import suppress
from subprocess import CompletedProcess
from typing import Any
from urllib.parse import urlsplit

from kubernetes.aio import client, config
from run_command import RunError, run

NAMESPACE = os.environ["NAMESPACE"]
IMAGE = "registry.k8s.io/e2e-test-images/busybox:1.37.0-2"
# This script exits with 0 on a stop signal. The file shows that the trap is set.
STOPPABLE = "trap 'exit 0' TERM USR1; touch /tmp/ready; while true; do sleep 0.1; done"


async def sh(script: str, pod: str = "web", timeout: float = 60) -> CompletedProcess[bytes]:
    return await run(NAMESPACE, pod, IMAGE, ["sh", "-c", script], timeout)


async def kubectl(*args: str) -> None:
    process = await asyncio.create_subprocess_exec("kubectl", *args)
    assert await process.wait() == 0, args


async def wait_for_pod(name: str, predicate: Callable[[Any], object]) -> Any:
    async with asyncio.timeout(60), client.ApiClient() as api:
        read = client.CoreV1Api(api).read_namespaced_pod
        while not predicate(pod := await read(name, NAMESPACE)):
            await asyncio.sleep(0.1)
        return pod


def added(pod: Any) -> list[str]:
    """Returns the names of the containers, statuses and annotations that the recipe has added."""
    names = [c.name for c in pod.spec.containers + pod.status.container_statuses]
    # The API server drops a discard annotation with the next update.
    names += [key for key in pod.metadata.annotations or {} if not key.startswith("discard.")]
    return [name for name in names if "run-" in name]


async def start_stoppable(pod: str) -> tuple[asyncio.Task[CompletedProcess[bytes]], str]:
    """Starts STOPPABLE, and returns its task and its container after the trap is set."""
    task = asyncio.create_task(sh(STOPPABLE, pod))
    running = await wait_for_pod(
        pod, lambda p: any(s.name in added(p) and s.ready for s in p.status.container_statuses)
    )
    name = added(running)[0]
    wait = "until test -e /tmp/ready; do sleep 0.1; done"
    await kubectl("exec", pod, "--container", name, "--", "sh", "-c", wait)
    return task, name


class RunTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        await config.load_kube_config()

    async def asyncTearDown(self) -> None:
        """Validates that every path removes and discards the container."""
        await wait_for_pod("web", lambda pod: not added(pod))

    async def test_large_binary_output(self) -> None:
        result = await sh("head -c 20000000 /dev/urandom >/f; cat /f; sha256sum /f >&2")
        self.assertEqual((result.returncode, len(result.stdout)), (0, 20_000_000))
        checksum = hashlib.sha256(result.stdout).hexdigest()
        self.assertEqual(result.stderr.decode(), f"{checksum}  /f\n")

    async def test_protocol_bytes_and_nonzero_code(self) -> None:
        result = await sh(r"f() { printf '\6\2\n\0\377$$\3'; }; f; f >&2; exit 3")
        want = b"\x06\x02\n\x00\xff$$\x03"
        self.assertEqual((result.returncode, result.stdout, result.stderr), (3, want, want))

    async def test_missing_command(self) -> None:
        result = await run(NAMESPACE, "web", IMAGE, ["missing"])
        self.assertEqual((result.returncode, result.stdout), (127, b""))
        self.assertIn(b"missing", result.stderr)

    async def test_killed_command(self) -> None:
        result = await sh("echo before; kill -KILL $$")
        self.assertEqual((result.returncode, result.stdout), (137, b"before\n"))

    async def test_failed_pull(self) -> None:
        with self.assertRaisesRegex(RunError, "did not start.*ImagePull"):
            await run(NAMESPACE, "web", "127.0.0.1:1/missing:1", ["true"], 60)

    async def test_cut_output(self) -> None:
        with self.assertRaisesRegex(RunError, "background processes were killed"):
            await sh("sleep 3600 &")

    async def test_timeout(self) -> None:
        with self.assertRaises(TimeoutError):
            await sh("sleep 3600", timeout=2)

    async def test_cancellation(self) -> None:
        task, _ = await start_stoppable("web")
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def test_stop_signals(self) -> None:
        # kubelet-hold reports only the first of these, but either can be an image's stop signal.
        for signal in "TERM", "USR1":
            with self.subTest(signal), self.assertRaisesRegex(RunError, "stopped by a signal"):
                await sh(
                    f"trap 'exit 0' {signal}; kill -{signal} 1; while true; do sleep 0.1; done"
                )

    async def test_removal(self) -> None:
        task, name = await start_stoppable("web")
        await kubectl("dynamic", "remove", "web", name)
        with self.assertRaisesRegex(RunError, "stopped by a signal"):
            await task

    async def test_pod_deletion(self) -> None:
        await kubectl("run", "deleted", "--image=registry.k8s.io/pause:3.10.2")
        await kubectl("wait", "--for=condition=Ready", "pod/deleted", "--timeout=2m")
        task, _ = await start_stoppable("deleted")
        await kubectl("delete", "pod/deleted", "--wait=false")
        with self.assertRaisesRegex(RunError, "stopped by a signal"):
            await task

    async def test_lost_connection(self) -> None:
        configuration = client.Configuration.get_default_copy()
        server = urlsplit(configuration.host)

        async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            """Closes the connection after a megabyte."""
            remaining = 1_000_000
            with suppress(ConnectionError):
                while remaining > 0 and (data := await reader.read(65536)):
                    remaining -= len(data)
                    writer.write(data)
            writer.close()

        async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            responses, requests = await asyncio.open_connection(server.hostname, server.port)
            await asyncio.gather(copy(reader, requests), copy(responses, writer))

        async with await asyncio.start_server(forward, "127.0.0.1", 0) as proxy:
            configuration.host = f"https://127.0.0.1:{proxy.sockets[0].getsockname()[1]}"
            client.Configuration.set_default(configuration)
            try:
                with self.assertRaisesRegex(RunError, "connection was lost"):
                    await sh("head -c 20000000 /dev/zero")
            finally:
                await config.load_kube_config()


if __name__ == "__main__":
    unittest.main(verbosity=2)
