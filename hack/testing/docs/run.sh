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

# Tests the alerting rules, then runs the tests in hack/testing/docs on the local cluster. Those
# tests run the documentation's bash code blocks and check that the metrics used by the alerts
# exist. If the cluster is not running, the script starts it and stops it afterward.
#
# Usage: hack/testing/docs/run.sh [go test flag...]
#
# Writes a JUnit report to _output/test/docs.xml.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

deps::built gotestsum
python::venv "${REPO_ROOT}/_output/python"
"${REPO_ROOT}/_output/python/bin/pip" install --quiet --no-compile kubernetes==37.0.3
"${REPO_ROOT}/hack/verify.sh" alerts
cluster::use
export DOCS_KUBECONFIG=${KUBECONFIG} LOCAL_UP_CLUSTER=${CLUSTER}
cd "${REPO_ROOT}"
log::step "running the commands in the documentation"
"${GO_OUT}/gotestsum" --format=testname --junitfile="${TEST_OUT}/docs.xml" -- -count=1 "$@" ./hack/testing/docs
