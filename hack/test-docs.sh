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

# Runs the commands of the documentation on the local cluster: those in code blocks that are marked as
# bash (hack/docs). Before that, it tests the alerts, whose metrics are looked for in that cluster, too.
# Starts the cluster if it does not run, and ends it then.
#
# Usage: hack/test-docs.sh [flag of 'go test'...]
#
# The results go to _output/test/docs.xml (JUnit).

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/gotest.sh
source "${REPO_ROOT}/hack/lib/gotest.sh"

LOCAL_UP_CLUSTER=$(realpath "${LOCAL_UP_CLUSTER:-${REPO_ROOT}/hack/local-up-cluster.sh}")
[[ -x ${GO_OUT}/gotestsum ]] || log::die "there is no gotestsum in ${GO_OUT}; run: make build"
"${REPO_ROOT}/hack/verify-alerts.sh"
cluster::exists "${LOCAL_UP_CLUSTER}" || trap '"${LOCAL_UP_CLUSTER}" down' EXIT
# Also if it runs: with what was built since.
"${LOCAL_UP_CLUSTER}" up
DOCS_KUBECONFIG=$("${LOCAL_UP_CLUSTER}" status -o json | jq --raw-output .kubeconfig)
export DOCS_KUBECONFIG LOCAL_UP_CLUSTER PATH="${GO_OUT}:${PATH}"
mkdir -p "${TEST_OUT}"
cd "${REPO_ROOT}"
log::step "the commands of the documentation"
"${GO_OUT}/gotestsum" --format=testname --junitfile="${TEST_OUT}/docs.xml" -- -count=1 "$@" ./hack/docs
