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

# Runs the tests of the modules client and integrations. By default, their e2e tests use the local
# cluster. If it is not running, the script starts it and stops it afterward.
#
# Usage: hack/testing/client.sh [go test flag...]
#
# Pass -short to skip the slow tests. Writes a JUnit report to _output/test/client.xml.
#
# Environment:
#   CLIENT_KUBECONFIG   use this cluster instead of the local cluster
#   CLIENT_TESTS        all (default), e2e, or unit; the unit tests need no cluster, and their
#                       report is client-unit.xml

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

report=client
case "${CLIENT_TESTS:-all}" in
  all) filter=(cat) ;;
  e2e) filter=(grep '/e2e$') ;;
  unit) filter=(grep --invert-match '/e2e$') report=client-unit ;;
  *) log::die "CLIENT_TESTS must be all, e2e or unit, not '${CLIENT_TESTS}'" ;;
esac
deps::built gotestsum
if [[ ${CLIENT_TESTS:-} != unit ]]; then
  deps::built kubectl kubectl-dynamic
  if [[ -z ${CLIENT_KUBECONFIG:-} ]]; then
    cluster::use
    CLIENT_KUBECONFIG=${KUBECONFIG}
    deps::built crictl
    CLIENT_RUNTIME_ENDPOINT=$(cluster::get .runtimeEndpoint)
    export CLIENT_RUNTIME_ENDPOINT
  fi
  # The tests run in another directory.
  CLIENT_KUBECONFIG=$(realpath "${CLIENT_KUBECONFIG}")
fi
GOWORK=$(go::workspace)
export CLIENT_KUBECONFIG GO_OUT GOWORK IMAGES_OUT
go::apply_race
cd "${REPO_ROOT}"
packages=$(go list ./{client,integrations}/... | "${filter[@]}")
log::step "running the client tests"
# Skip vet, which is slow with a cold cache. 'make verify' runs it. The e2e tests mostly wait, so
# run more of them concurrently than there are cores.
GOGC=${COMPILER_GOGC} "${GO_OUT}/gotestsum" --format=pkgname --format-hide-empty-pkg \
  --junitfile="${TEST_OUT}/${report}.xml" --packages="${packages}" -- \
  -count=1 -vet=off -parallel=4 -timeout=2h "$@"
