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

"""Tests that need no cluster."""

import asyncio
import logging
import os
import socket
import subprocess
import sys

import pytest
from ray._private.runtime_env.context import RuntimeEnvContext
from ray._private.utils import update_envs

from ray_worker_container import compatibility, launcher, plugin, worker_container


@pytest.mark.parametrize("memory", ["400Mi", "1.5Gi", "400M", 2**30])
@pytest.mark.parametrize("cpu", [1, 0.5, "500m"])
def test_valid_limits(memory, cpu):
    assert worker_container(memory=memory, cpu=cpu)["worker_container"] == {
        "memory": memory,
        "cpu": cpu,
    }


@pytest.mark.parametrize(
    "field, value",
    [("memory", value) for value in ["400MB", "400m", 400, -1, "", "1Gi\n", True, ["1Gi"]]]
    + [("cpu", value) for value in [0, "1m", "one", "1Gi", float("nan"), float("inf")]]
    + [("image", ""), ("image", 1)],
)
def test_invalid_settings(field, value):
    with pytest.raises(ValueError, match=f"worker_container.{field} is .*: specify"):
        worker_container(**{field: value})


@pytest.mark.parametrize("source", ["variable", "path", "home"])
def test_token_reaches_another_image(source, tmp_path, monkeypatch):
    (tmp_path / ".ray").mkdir()
    (tmp_path / ".ray/auth_token").write_text("home\n")
    (tmp_path / "named").write_text("path\n")
    env = {"HOME": str(tmp_path), launcher.JOB_VARIABLES: "{}"}
    if source != "home":
        env["RAY_AUTH_TOKEN_PATH"] = str(tmp_path / "named")
    if source == "variable":
        env["RAY_AUTH_TOKEN"] = "variable"
    monkeypatch.setattr(os, "environ", env)
    config = {"settings": {"image": "other"}}
    assert launcher.environment(config, {})["RAY_AUTH_TOKEN"] == source


@pytest.mark.parametrize("expand, want", [(True, "/job:/image"), (False, "/job:${PATH}")])
def test_another_image_keeps_its_variables(expand, want, monkeypatch):
    node = {"HOME": "/none", "PATH": "/node", "LD_PRELOAD": "node.so", "PYTHONPATH": "/node"}
    node["CUDA_VISIBLE_DEVICES"] = "2,3"
    monkeypatch.setattr(os, "environ", node)
    job = {"PATH": "/job:${PATH}", "PYTHONPATH": "/job:/node"}
    update_envs({launcher.JOB_VARIABLES: plugin._encode_variables(job)})
    config = {"settings": {"image": "other"}, "expand_variables": expand}
    image = {"PATH": "/image", "PYTHONPATH": "/lib", "A": "image"}
    assert launcher.environment(config, image) == {
        "PATH": want,
        "PYTHONPATH": "/job:/lib",
        "A": "image",
        "CUDA_VISIBLE_DEVICES": "2,3",
    }


@pytest.mark.parametrize("settings", [{}, {"image": "other"}])
def test_reserved_variables_are_dropped(
    settings: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    job = {"DYNAMIC_CONTAINER_TEMPORARY": "attached", "DYNAMIC_CONTAINER_OTHER": "1", "A": "job"}
    node = {"HOME": "/none", launcher.JOB_VARIABLES: plugin._encode_variables(job)}
    monkeypatch.setattr(os, "environ", node | job)
    config = {"settings": settings, "expand_variables": True}
    env = launcher.environment(config, {"DYNAMIC_CONTAINER_TEMPORARY": "logged"})
    assert env["DYNAMIC_CONTAINER_TEMPORARY"] == "logged"
    assert "DYNAMIC_CONTAINER_OTHER" not in env
    assert env["A"] == "job"


@pytest.mark.parametrize(
    "change",
    [
        "del image_uri.ImageURIPlugin",
        "java_jars.JavaJarsPlugin.get_uris = lambda self, request: []",
        "del plugin.RuntimeEnvPlugin.validate",
        "sys.modules['ray._private.runtime_env.uv'] = None",
    ],
)
def test_changed_ray_names_the_supported_versions(change):
    program = f"""
import sys
from ray._private.runtime_env import image_uri, java_jars, plugin
{change}
import ray_worker_container.plugin
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert result.returncode == 1
    assert f"supports Ray {compatibility.SUPPORTED_VERSIONS}" in result.stderr.splitlines()[-1]


@pytest.mark.parametrize(
    "inherited, want",
    [
        ({"image_uri": "b"}, "only one field"),
        ({"container": {"image": "a"}}, "would bypass"),
        ({"py_executable": "uv run python"}, "py_executable applies to the node's image"),
    ],
)
def test_conflicting_fields(inherited, want):
    with pytest.raises(ValueError, match=want):
        plugin._reject_conflicts({**worker_container(image="a"), **inherited})


@pytest.mark.parametrize("code, want", [(137, "^worker was"), (0, "^a subprocess of worker was")])
def test_oom_message_names_the_victim(code, want):
    broker, client = socket.socketpair()
    broker.sendall(b'{"reason": "OOMKilled", "exitCode": %d}\n' % code)
    with pytest.raises(launcher.LaunchError, match=want):
        launcher.wait({"settings": {}}, client, "worker")


def test_shell_does_not_evaluate_settings(tmp_path, monkeypatch):
    async def succeed(config):
        pass

    monkeypatch.setattr(plugin, "_check", succeed)
    monkeypatch.setattr(plugin.sys, "executable", "echo")
    text = "a'; touch pwned; '$(touch pwned) `touch pwned`"
    context = RuntimeEnvContext()
    runtime_env = worker_container(image=text)
    asyncio.run(
        plugin.WorkerContainerPlugin().create(None, runtime_env, context, logging.getLogger())
    )
    output = subprocess.check_output(["bash", "-c", context.py_executable], cwd=tmp_path, text=True)
    assert text in output
    assert not list(tmp_path.iterdir())
