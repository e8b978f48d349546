#!/usr/bin/env bash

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

# Tests the Ray plugin and its task page on a temporary local cluster, which has no route out.
#
# Usage: hack/testing/ray.sh [pytest flag...]
#        hack/testing/ray.sh tests/benchmark.py   Runs the benchmark instead of the tests.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/ray.sh"

# Each worker is a container, and crun starts one with less CPU time than runc.
export RUNTIME=${RUNTIME:-crun}
ray::use_cluster "$@"
export PATH=${OUT}/venv/bin:${PATH} PYTHONDONTWRITEBYTECODE=1
cd "${INTEGRATION}"
pytest -p no:cacheprovider --verbose -rP --durations=0 --ignore=tests/test_kuberay.py "$@"
