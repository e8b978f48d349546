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

"""Runs Ray workers as containers in the Pod of their Ray node. See integrations/ray/README.md."""

import re
from typing import Any

__all__ = ["worker_container"]

FIELD = "worker_container"

# Ray ignores a runtime_env field whose plugin is missing, and would run the task without limits.
# Each request therefore also lists this invalid JAR. The plugin hides the JAR from Ray, so only a
# node without the plugin fails, with this text in its error.
GUARD = "this-node-lacks-the-ray-worker-container-plugin"

# A worker that cannot import Ray never registers, and Ray retries it for minutes.
_MIN_MEMORY_MIB = 128

_MEMORY_UNITS = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30}


def worker_container(
    *, image: str | None = None, cpu: float | str | None = None, memory: int | str | None = None
) -> dict[str, Any]:
    """Returns a runtime_env whose workers each run in their own container.

    Args:
        image: An image with the node's versions of Python and Ray, and `python` in its PATH.
            Defaults to the image of the Ray node.
        cpu: The CPU limit of each worker in cores, such as 1.5 or "500m".
        memory: The memory limit of each worker in bytes, such as 2**30 or "400Mi".

    Raises:
        ValueError: An argument is malformed.
    """
    arguments = {"image": image, "cpu": cpu, "memory": memory}
    settings = {name: value for name, value in arguments.items() if value is not None}
    validate(settings)
    return {FIELD: settings, "java_jars": [GUARD]}


def validate(settings: object) -> None:
    """Raises ValueError unless settings is a valid value of the runtime_env field."""
    if not isinstance(settings, dict) or not settings.keys() <= {"image", "cpu", "memory"}:
        raise ValueError(f"{FIELD} is {settings!r}: use a dict with the keys image, cpu or memory")
    if "image" in settings and not (isinstance(settings["image"], str) and settings["image"]):
        raise ValueError(f"{FIELD}.image is {settings['image']!r}: specify the name of an image")
    # The kernel does not accept a lower CPU limit.
    if "cpu" in settings and _parse(settings["cpu"], {"": 1, "m": 0.001}) < 0.01:
        raise ValueError(
            f"{FIELD}.cpu is {settings['cpu']!r}: specify at least 0.01 cores, such as 2 or '500m'"
        )
    if "memory" in settings and _parse(settings["memory"], _MEMORY_UNITS) < _MIN_MEMORY_MIB << 20:
        raise ValueError(
            f"{FIELD}.memory is {settings['memory']!r}: specify at least {_MIN_MEMORY_MIB}Mi, "
            "as a number of bytes or with a suffix such as Mi or Gi"
        )


def _parse(quantity: object, units: dict[str, Any]) -> float:
    """Returns the value of a Kubernetes quantity, or 0 if the quantity is malformed."""
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?)([A-Za-z]*)", str(quantity))
    return float(match[1]) * float(units.get(match[2], 0)) if match else 0
