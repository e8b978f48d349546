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

"""The runtime_env plugin, which runs in the runtime_env agent of each Ray node."""

# mypy: disable-error-code="assignment, method-assign"
# ruff: noqa: E402

import argparse
import asyncio
import json
import logging
import os
import shlex
import sys
from typing import Any

import ray

from . import FIELD, GUARD, compatibility, launcher, validate

# Verify first, because an ImportError would not name the supported versions.
compatibility.verify()

from ray._private.runtime_env.conda import CondaPlugin
from ray._private.runtime_env.context import RuntimeEnvContext
from ray._private.runtime_env.image_uri import ImageURIPlugin
from ray._private.runtime_env.java_jars import JavaJarsPlugin
from ray._private.runtime_env.pip import PipPlugin
from ray._private.runtime_env.plugin import RuntimeEnvPlugin
from ray._private.runtime_env.uv import UvPlugin


class WorkerContainerPlugin(RuntimeEnvPlugin):
    """Starts workers through the broker. Also replaces podman in Ray's image_uri plugin."""

    name = FIELD
    # Run last, to wrap the interpreter that plugins such as pip have chosen.
    priority = 100

    def __init__(self) -> None:
        self._checked: set[str] = set()

        async def create_for_image_uri(
            _: ImageURIPlugin, uri: str | None, runtime_env: Any, context: Any, logger: Any
        ) -> float:
            if runtime_env.get(FIELD) is not None or not runtime_env.get("image_uri"):
                return 0
            return await self.create(uri, runtime_env, context, logger)

        # Ray has no way to replace a built-in plugin.
        ImageURIPlugin.create = create_for_image_uri
        ImageURIPlugin.priority = self.priority
        ImageURIPlugin.modify_context = lambda *_: None
        # These plugins run first, and must not install packages for a request that will fail.
        for installer in PipPlugin, UvPlugin, CondaPlugin:
            installer.validate = staticmethod(_reject_conflicts)
        JavaJarsPlugin.get_uris = lambda _, runtime_env: [
            uri for uri in runtime_env.get("java_jars") or [] if uri != GUARD
        ]

    @staticmethod
    def validate(runtime_env_dict: dict[str, Any]) -> None:
        """Raises ValueError if the field is malformed."""
        validate(runtime_env_dict[FIELD])
        if GUARD not in (runtime_env_dict.get("java_jars") or []):
            raise ValueError(
                f"a node without the plugin would ignore {FIELD}: create the runtime_env with "
                f"ray_worker_container.worker_container(), or add {GUARD!r} to its java_jars"
            )

    async def create(
        self, uri: str | None, runtime_env: Any, context: RuntimeEnvContext, logger: logging.Logger
    ) -> float:
        """Checks that a worker can start, and makes Ray start workers through the launcher.

        Only an error from this method reaches the user. If a worker fails later, Ray retries it for
        minutes. The check also pulls the image.
        """
        _reject_conflicts(runtime_env)
        settings = {name: str(value) for name, value in (runtime_env.get(FIELD) or {}).items()}
        if image := _image(runtime_env):
            settings["image"] = image
        config = launcher.Config(
            settings=settings,
            ray_version=ray.__version__,
            ray_dir=os.path.dirname(ray.__file__),
            temp_dir=_temp_dir(),
            local_dir=_local_working_dir(runtime_env, context),
            # With podman, Ray passes variables as they are written.
            expand_variables=runtime_env.get(FIELD) is not None,
        )
        if (key := json.dumps(config, sort_keys=True)) not in self._checked:
            await _check(config)
            self._checked.add(key)
        if image:
            context.env_vars = {launcher.JOB_VARIABLES: _encode_variables(context.env_vars)}
        # Ray passes py_executable to a shell.
        context.py_executable = f"{shlex.join(_command(config))} {context.py_executable}"
        return 0


def _image(runtime_env: Any) -> str | None:
    image: str | None = (runtime_env.get(FIELD) or {}).get("image") or runtime_env.get("image_uri")
    return image


def _reject_conflicts(runtime_env: Any) -> None:
    """Raises ValueError for fields that would not take effect. A task also inherits its job's."""
    image = _image(runtime_env)
    if runtime_env.get("image_uri") not in (None, "", image):
        raise ValueError(f"image_uri differs from {FIELD}.image: set the image in only one field")
    if runtime_env.get("container") and (image or runtime_env.get(FIELD) is not None):
        raise ValueError(f"container would bypass {FIELD}: remove container from the runtime_env")
    # "uv run" sets py_executable.
    for field in ("pip", "uv", "conda", "py_executable", "_nsight", "_rocprof_sys"):
        if image and runtime_env.get(field):
            raise ValueError(
                f"{field} applies to the node's image, not to {image}: install the software in "
                f"that image and remove {field} from the runtime_env, or use the node's image"
            )


def _local_working_dir(runtime_env: Any, context: RuntimeEnvContext) -> str:
    """Returns the working directory if Ray expects it on the node instead of downloading it."""
    if not str(runtime_env.get("working_dir")).startswith("local://"):
        return ""
    return shlex.split(context.command_prefix[context.command_prefix.index("cd") + 1])[0]


def _encode_variables(variables: dict[str, str]) -> str:
    """Packs the variables for another image, so that one such as PATH cannot affect the node."""
    # For working_dir and py_modules, Ray appends the node's own PYTHONPATH.
    if "PYTHONPATH" in variables:
        path = variables["PYTHONPATH"].removesuffix(os.pathsep + os.environ.get("PYTHONPATH", ""))
        variables = {**variables, "PYTHONPATH": path}
    # Ray would expand a dollar sign.
    return json.dumps(variables).replace("$", r"\u0024")


def _command(config: launcher.Config) -> list[str]:
    # These flags keep the job's PYTHONPATH and working directory from affecting the launcher.
    return [sys.executable, "-I", "-S", launcher.__file__, json.dumps(config)]


async def _check(config: launcher.Config) -> None:
    process = await asyncio.create_subprocess_exec(
        *_command(config), stderr=asyncio.subprocess.PIPE
    )
    try:
        _, message = await process.communicate()
    finally:
        # After setup_timeout_seconds, Ray cancels this coroutine.
        if process.returncode is None:
            process.kill()
    if process.returncode != 0:
        raise RuntimeError(message.decode(errors="replace").strip())


def _temp_dir() -> str:
    """Returns Ray's temporary directory, which Ray passes to the agent but not to its plugins."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--temp-dir", default="/tmp/ray")
    return str(parser.parse_known_args()[0].temp_dir)
