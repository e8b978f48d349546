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

"""Does the work of a coding agent through the MCP server. hack/testing/mcp.sh runs this test.

The arguments are the command of the server.
"""

import asyncio
import os
import subprocess
import sys

from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client

DEVELOPER = "localhost/developer:trixie"
REDIS = "localhost/redis:trixie"

SCRIPT = """#!/bin/sh
exec /workspace/venv/bin/python -m unittest -v "$@"
"""

# The test prints 100 KB before its verdict.
TEST = """
import socket, sys, time, unittest

def connect():
    for _ in range(300):
        try:
            return socket.create_connection(("127.0.0.1", 6379))
        except ConnectionRefusedError:
            time.sleep(0.1)

class Counter(unittest.TestCase):
    def test_increment(self):
        print("noise\\n" * 20000, file=sys.stderr)
        with connect() as redis, redis.makefile("rb") as replies:
            redis.sendall(b"SET counter 1\\r\\nINCR counter\\r\\n")
            replies.readline()
            self.assertEqual(replies.readline(), b":3\\r\\n")
"""


class Agent:
    def __init__(self, session):
        self.session = session
        self.common = {}

    async def call(self, tool, **arguments):
        print(tool, arguments.get("command") or arguments.get("path") or "", flush=True)
        result = await self.session.call_tool(tool, self.common | arguments)
        assert not result.is_error, result.content
        return result.structured_content

    async def run(self, *command, exit_code=0, **options):
        result = await self.call(
            "run_command", command=command, image=DEVELOPER, timeoutSeconds=600, **options
        )
        assert result.get("exitCode") == exit_code, result
        return result["stdout"]["text"] + result["stderr"]["text"]


async def work(agent):
    agent.common = await agent.call("create_workspace")
    await agent.run("git", "config", "--global", "user.name", "Agent")
    await agent.run("git", "config", "--global", "user.email", "agent@example.com")
    await agent.run("git", "init")
    await agent.run("python3", "-m", "venv", "venv", cpu="1", memory="256Mi")
    assert "/workspace/venv" in await agent.run("venv/bin/pip", "--version")

    await agent.call("write_file", path="tests/run", text="#!/bin/sh\nexit 9\n")
    await agent.run("chmod", "+x", "tests/run")
    await agent.call("write_file", path="/workspace/tests/run", text=SCRIPT)
    await agent.call("write_file", path="tests/test_counter.py", text=TEST)

    command = ["redis-server", "--save", "", "--dir", "/tmp"]
    redis = await agent.call("start_process", command=command, image=REDIS, env={"LANG": "C"})
    output = await agent.run("./run", directory="tests", exit_code=1)
    assert output.endswith("FAILED (failures=1)\n") and "bytes omitted" in output, output[-500:]

    test = await agent.call("read_file", path="tests/test_counter.py")
    await agent.call(
        "write_file", path="tests/test_counter.py", text=test["text"].replace(":3", ":2")
    )
    assert (await agent.run("./run", directory="tests")).endswith("OK\n")
    await agent.run("git", "add", "tests/run", "tests/test_counter.py")
    assert "create mode 100755 tests/run" in await agent.run("git", "commit", "-m", "Test")

    state = await agent.call("read_process", **redis)
    assert state["reason"] == "Running" and "Ready to accept" in state["output"]["text"], state
    state = await agent.call("stop_process", **redis)
    assert state["exitCode"] == 0 and "bye bye" in state["output"]["text"], state

    # Deleting the workspace also ends a process that is still running.
    await agent.call("start_process", command=command, image=REDIS, env={"LANG": "C"})
    await agent.call("release_workspace")
    return agent.common["workspace"].split("/")


async def main():
    server = StdioServerParameters(command=sys.argv[1], args=sys.argv[2:], env=dict(os.environ))
    async with stdio_client(server) as streams, ClientSession(*streams) as session:
        await session.initialize()
        name, uid = await work(Agent(session))
    subprocess.run(["kubectl", "wait", "--for=delete", "--timeout=2m", f"pod/{name}"], check=True)
    # The processes of the local cluster are visible here, and their cgroups name the pod.
    search = f"grep -lsE '{uid}|{uid.replace('-', '_')}' /proc/[0-9]*/cgroup"
    left = subprocess.run(search, shell=True, capture_output=True, text=True).stdout
    assert not left, left
    print("PASS")


asyncio.run(main())
