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

"""Runs a worker's command in a container, and exits after that container.

Usage: launcher.py CONFIG [COMMAND...]

The raylet starts the launcher in place of a worker. The launcher asks the broker for a container
that runs entrypoint.py, and passes the command, the environment and the standard streams to that
script over a socket. None of those appear in the Pod spec. Without a command, the launcher only
checks the container.

This file runs before every worker, so it imports as little as possible.
"""

import json
import os
import re
import select
import socket
import struct
import sys
import time
from collections.abc import Mapping
from typing import Any, TypedDict

BROKER_SOCKET = "/run/broker/socket"
# The broker may start after Ray, or restart. Ray tries three times to set up a runtime_env.
BROKER_TIMEOUT_SECONDS = 15
# For another image, this variable has the variables of the runtime_env as JSON.
JOB_VARIABLES = "WORKER_CONTAINER_VARIABLES"

# Prefixes of the node's variables that a worker in another image gets. Ray assigns GPUs from the
# node's CUDA_VISIBLE_DEVICES, if that is set.
INHERITED = ("RAY_", "SPT_", "CUDA_VISIBLE_DEVICES")
# Variables with this prefix describe the container itself, so the node and the job cannot set them.
RESERVED = "DYNAMIC_CONTAINER_"


class Config(TypedDict):
    """What the plugin passes to the launcher."""

    # The image, cpu and memory of the broker's request.
    settings: dict[str, str]
    ray_version: str
    ray_dir: str
    temp_dir: str
    # A directory that the container must have, or "".
    local_dir: str
    expand_variables: bool


class LaunchError(Exception):
    """An error for the user, with a fix."""


def launch(config: Config, command: list[str]) -> int:
    """Runs the command in a container, and returns its exit code."""
    # An abstract socket needs no shared file, and disappears if the launcher is killed.
    address = "ray-worker-" + os.urandom(16).hex()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("\0" + address)
    listener.listen()

    with open(os.path.join(os.path.dirname(__file__), "entrypoint.py")) as file:
        script = "".join(line for line in file if not line.lstrip().startswith("#"))
    python = "python" if "image" in config["settings"] else sys.executable
    request = {**config["settings"], "command": [python, "-c", script, address]}
    broker = connect_to_broker()
    try:
        broker.sendall(json.dumps(request).encode())
    except BrokenPipeError:
        pass  # The broker's result has the reason.

    while broker not in select.select([broker, listener], [], [])[0]:
        connection, _ = listener.accept()
        credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
        pid, uid, _ = struct.unpack("iII", credentials)
        with connection:
            # Any process in the Pod can connect.
            if uid != os.getuid() or not (line := connection.makefile().readline()):
                continue
            container = json.loads(line)
            check(config, container, pid)
            if not command:
                return 0
            worker = {
                "command": [translate(config, container, word) for word in command],
                "env": environment(config, container["env"]),
                "cwd": os.getcwd(),
            }
            socket.send_fds(connection, [b"\0"], [0, 1, 2])
            connection.sendall(json.dumps(worker).encode())
        listener.close()
        return wait(config, broker, f"the worker with pid={pid}")

    code = wait(config, broker, "a new worker")
    raise LaunchError(f"{python} exited with code {code} before the worker started: {fix(config)}")


def connect_to_broker() -> socket.socket:
    deadline = time.monotonic() + BROKER_TIMEOUT_SECONDS
    broker = socket.socket(socket.AF_UNIX)
    while error := broker.connect_ex(BROKER_SOCKET):
        if time.monotonic() > deadline:
            raise LaunchError(
                f"cannot connect to {BROKER_SOCKET}: {os.strerror(error)}: check that the Pod's "
                "broker container is running, and that the Ray container mounts the broker's volume"
            )
        time.sleep(0.1)
    return broker


def check(config: Config, container: dict[str, Any], pid: int) -> None:
    """Raises LaunchError if a worker would not work in the container."""
    # Ray itself only warns about different versions.
    if container["python"] != list(sys.version_info[:2]):
        version = ".".join(map(str, container["python"]))
        raise LaunchError(f"the image has Python {version}: {fix(config)}")
    if container["ray_version"] != config["ray_version"]:
        found = f"Ray {container['ray_version']}" if container["ray_version"] else "no Ray"
        raise LaunchError(f"the image has {found}: {fix(config)}")
    if pid == 0:
        raise LaunchError("the raylet cannot see the worker: set shareProcessNamespace in the Pod")
    temp_dir = config["temp_dir"]
    in_container = f"/proc/{pid}/root{temp_dir}"
    if not os.path.exists(in_container) or not os.path.samefile(in_container, temp_dir):
        raise LaunchError(
            f"the worker cannot see {temp_dir}: mount a volume there in the Ray container, and add "
            "that volume to the broker's --volume-mount flags"
        )
    if not os.path.isdir(f"/proc/{pid}/root/{config['local_dir']}"):
        raise LaunchError(
            f"the worker cannot see its working_dir {config['local_dir']}: put that directory into "
            "the worker's image, or into a volume in the broker's --volume-mount flags"
        )


def fix(config: Config) -> str:
    return (
        "use an image that the node can pull, and whose PATH has `python` "
        f"{sys.version_info.major}.{sys.version_info.minor} with Ray {config['ray_version']}"
    )


def translate(config: Config, container: dict[str, Any], word: str) -> str:
    """Replaces the node's paths of Python and Ray with the image's."""
    if word == sys.executable:
        return str(container["executable"])
    if word.startswith(config["ray_dir"] + "/"):
        return str(container["ray_dir"]) + word.removeprefix(config["ray_dir"])
    return word


def environment(config: Config, image: dict[str, str]) -> dict[str, str]:
    """Returns the worker's variables. image has the variables of the new container."""
    # A device's driver can set variables in the new container.
    env = image | without_reserved(os.environ)
    if "image" in config["settings"]:
        # Variables such as PATH describe the node's image, so pass only Ray's and the job's.
        variables = without_reserved(json.loads(env[JOB_VARIABLES]))
        env = image | {key: value for key, value in os.environ.items() if key.startswith(INHERITED)}
        for name, value in variables.items():
            env[name] = expand(value, env) if config["expand_variables"] else value
        # working_dir and py_modules set this variable.
        if "PYTHONPATH" in image and "PYTHONPATH" in variables:
            env["PYTHONPATH"] += os.pathsep + image["PYTHONPATH"]
    # The container does not have the file with the authentication token.
    token_path = env.get("RAY_AUTH_TOKEN_PATH") or os.path.expanduser("~/.ray/auth_token")
    if not env.get("RAY_AUTH_TOKEN") and os.access(token_path, os.R_OK):
        with open(token_path) as file:
            env["RAY_AUTH_TOKEN"] = file.read().strip()
    return env


def without_reserved(variables: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in variables.items() if not name.startswith(RESERVED)}


def expand(value: str, env: dict[str, str]) -> str:
    """Replaces $NAME and ${NAME} as Ray does for a plain worker, but with the values in env."""
    value = re.sub(
        r"\$(\w+)|\$\{([^}]*)\}", lambda m: env.get(m[1] or m[2], m[0]), value, flags=re.ASCII
    )
    return re.sub(r"\$\{[A-Z0-9_]+\}", "", value)


def wait(config: Config, broker: socket.socket, worker: str) -> int:
    """Returns the container's exit code."""
    try:
        result = json.loads(broker.makefile().readline())
    except (ValueError, ConnectionError):
        raise LaunchError(f"the broker exited; when it restarts, it removes {worker}") from None
    if result.get("reason") == "OOMKilled":
        limit = config["settings"].get("memory", "the Pod's")
        # With cgroup v1, the kernel kills only one process of the container.
        victim = worker if result["exitCode"] == 137 else f"a subprocess of {worker}"
        raise LaunchError(
            f"{victim} was OOMKilled; its memory limit is {limit}: use less memory, or increase "
            "the limit of the worker or of the Pod"
        )
    if result.get("reason") == "NotStarted":
        raise LaunchError(f"{result['error']}: {fix(config)}")
    if "error" in result:
        raise LaunchError(result["error"])
    return int(result["exitCode"])


if __name__ == "__main__":
    try:
        sys.exit(launch(json.loads(sys.argv[1]), sys.argv[2:]))
    except LaunchError as error:
        # Ray shows the raylet's stderr to the drivers.
        sys.exit(f"worker_container: {error}")
