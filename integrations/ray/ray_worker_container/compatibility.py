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

"""Verifies the private parts of Ray that the plugin overrides or uses."""

import importlib
import inspect

import ray

SUPPORTED_VERSIONS = "2.60 and 2.61"

# The first parameters of each function in ray._private.runtime_env.
_SIGNATURES = {
    "conda.CondaPlugin.validate": "runtime_env_dict",
    "context.RuntimeEnvContext.__init__": "self command_prefix env_vars py_executable",
    "image_uri.ImageURIPlugin.create": "self uri runtime_env context logger",
    "image_uri.ImageURIPlugin.modify_context": "self uris runtime_env context logger",
    "java_jars.JavaJarsPlugin.get_uris": "self runtime_env",
    "pip.PipPlugin.validate": "runtime_env_dict",
    "plugin.RuntimeEnvPlugin.create": "self uri runtime_env context logger",
    "uv.UvPlugin.validate": "runtime_env_dict",
}


def verify() -> None:
    """Raises RuntimeError if one of those parts is missing or has other parameters.

    Python lets the plugin override a method that Ray no longer calls. Without this check, such a
    change could make Ray run workers without their limits.
    """
    for path, parameters in _SIGNATURES.items():
        module, owner, method = path.split(".")
        try:
            cls = getattr(importlib.import_module(f"ray._private.runtime_env.{module}"), owner)
            found = " ".join(inspect.signature(getattr(cls, method)).parameters)
        except (ImportError, AttributeError):
            found = ""
        if not f"{found} ".startswith(f"{parameters} "):
            raise RuntimeError(
                f"ray-worker-container supports Ray {SUPPORTED_VERSIONS}, and Ray "
                f"{ray.__version__} has changed {owner}.{method}: install a supported version of "
                "Ray, or remove the plugin from RAY_RUNTIME_ENV_PLUGINS"
            )
