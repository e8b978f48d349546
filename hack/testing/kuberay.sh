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

# Tests the Ray plugin with KubeRay and Kueue on a temporary kind cluster, whose nodes have no route
# out.
#
# Usage: hack/testing/kuberay.sh [pytest flag...]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/controllers.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/lib/ray.sh"

"${REPO_ROOT}/hack/kind-image.sh"
ray::build
export DYNAMIC_CLUSTER_NAME=kuberay KIND_DIR=${REPO_ROOT}/_output/kind-kuberay NODES=3 ISOLATED=true
export KUBECONFIG=${KIND_DIR}/kubeconfig PATH=${OUT}/venv/bin:${GO_OUT}:${PATH} KUBERAY=true PYTHONDONTWRITEBYTECODE=1
controllers::build kuberay kueue
trap '"${REPO_ROOT}/hack/kind.sh" down' EXIT
"${REPO_ROOT}/hack/kind.sh" up
kind::enable_create_equivalent_admission
log::step "importing the images"
for archive in "${OUT}"/image-{node,humanize}.tar "${CONTROLLERS_OUT}"/{kuberay,kueue}.tar; do
  kind::run load image-archive --name=kuberay --nodes=kuberay-worker,kuberay-worker2 "${archive}"
done
# Kueue looks for KubeRay's CRDs when it starts.
controllers::install kuberay kueue
pytest -p no:cacheprovider --verbose --durations=0 "${INTEGRATION}/tests/test_kuberay.py" "$@"
