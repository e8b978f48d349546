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

# Runs e2e specs on a kind cluster. Accepts the same arguments as hack/test-e2e.sh. By default, runs
# the Dynamic Containers specs except [Slow].

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

if (( $# == 0 )); then
  set -- '\[sig-node\] Dynamic Containers' '--skip=\[Slow\]'
fi
# Add a worker for the test pods, because the control plane uses one CPU of a two-CPU host.
export NODES=${NODES:-2}
"${REPO_ROOT}/hack/kind-image.sh"
LOCAL_UP_CLUSTER=${REPO_ROOT}/hack/kind.sh "${REPO_ROOT}/hack/test-e2e.sh" "$@"
