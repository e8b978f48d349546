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

# The first process of a worker's container. The script describes the container to launcher.py, and
# then executes the worker. The launcher passes this text to "python -c", so the image does not need
# this package. The first half must also run on older versions of Python.

import importlib.util
import json
import os
import socket
import sys

# Importing Ray would take half a second.
spec = importlib.util.find_spec("ray")
ray_dir = os.path.dirname(spec.origin) if spec and spec.origin else ""
ray = {"__name__": "version", "version": ""}
if os.path.exists(ray_dir + "/_version.py"):
    with open(ray_dir + "/_version.py") as file:
        exec(file.read(), ray)

launcher = socket.socket(socket.AF_UNIX)
launcher.connect("\0" + sys.argv[1])
container = {
    "python": sys.version_info[:2],
    "executable": sys.executable,
    "ray_version": ray["version"],
    "ray_dir": ray_dir,
    "env": dict(os.environ),
}
launcher.sendall(json.dumps(container).encode() + b"\n")
if not launcher.recv(1, socket.MSG_PEEK):
    sys.exit()

for stream, fd in enumerate(socket.recv_fds(launcher, 1, 3)[1]):
    os.dup2(fd, stream)
    os.close(fd)
worker = json.load(launcher.makefile())
# The raylet's own working directory may not exist in another image.
if os.path.isdir(worker["cwd"]):
    os.chdir(worker["cwd"])
os.execvpe(worker["command"][0], worker["command"], worker["env"])
