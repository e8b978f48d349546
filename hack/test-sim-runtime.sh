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

# Runs the contract tests of the simulator's fake runtime against the local cluster's containerd.
# If the cluster is not running, the script starts it and stops it afterward.
#
# Usage: hack/test-sim-runtime.sh
#
# Writes a JUnit report to _output/test/sim-runtime.xml.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/gotest.sh
source "${REPO_ROOT}/hack/lib/gotest.sh"

cluster=${REPO_ROOT}/hack/local-up-cluster.sh
if cluster::exists "${cluster}"; then
  trap '"${cluster}" start kubelet' EXIT
else
  trap '"${cluster}" down' EXIT
fi
"${cluster}" up
status=$("${cluster}" status -o json)
# The kubelet would delete the sandboxes of the tests.
"${cluster}" stop kubelet
log::step "running the runtime contract against containerd"
gotest::run_binary sim-runtime dynamic_sim -test.run=TestRuntimeContract \
  -runtime-endpoint="$(jq --raw-output .runtimeEndpoint <<<"${status}")" \
  -cgroup-parent="$(jq --raw-output .cgroupRoot <<<"${status}")"
