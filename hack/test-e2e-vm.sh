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

# Runs e2e specs on the VM cluster. Accepts the same arguments as hack/test-e2e.sh.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

export LOCAL_UP_CLUSTER=${REPO_ROOT}/hack/vm.sh
if (( $# > 0 )); then
  exec "${REPO_ROOT}/hack/test-e2e.sh" "$@"
fi
cluster::exists "${LOCAL_UP_CLUSTER}" || trap '"${LOCAL_UP_CLUSTER}" down' EXIT
"${LOCAL_UP_CLUSTER}" up
status=0
"${REPO_ROOT}/hack/test-e2e.sh" '\[sig-node\] (Dynamic Containers|Ephemeral Containers|Pod Allocated Endpoint)' '--skip=\[Slow\]' || status=$?
# Upstream's resize specs limit their containers to about 30m of CPU. Without KVM, each spec is then
# throttled for ten minutes, while the node is mostly idle.
# These specs request most of the node's CPU, which would defer the resizes of the others.
large='Pod InPlace Resize Container \((resource-quota|limit-ranger)\)'
E2E_REPORT=e2e-vm-resize "${REPO_ROOT}/hack/test-e2e.sh" '\[sig-node\] Pod InPlace Resize' "--skip=\[Slow\]|${large}" --procs=12 || status=$?
E2E_REPORT=e2e-vm-resize-large "${REPO_ROOT}/hack/test-e2e.sh" "${large}" || status=$?
exit "${status}"
