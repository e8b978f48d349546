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

# Runs these groups with Go's race detector, even if one fails:
#   unit     the unit tests of every package that the overlay changes
#   sim      the kubelet simulator, with new seeds
#   e2e      this project's e2e specs, with the detector in the kubelet and the API server
#   client   the tests of client and integrations, on that cluster
#
# A component keeps running after a data race, so the specs can still pass. The last row of the
# summary, reports, therefore fails if any process has reported a race.
#
# Usage: hack/testing/race.sh [group...]
#
# Environment:
#   FOCUS   a regular expression that selects other e2e specs
#
# Writes the detector's reports, the JUnit reports and the logs to _output/test/race.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
cd "${REPO_ROOT}"

ALL_GROUPS=(unit sim e2e client)
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
PLAIN_BINARIES=${GO_OUT}
export KUBE_RACE=-race GO_OUT=${REPO_ROOT}/_output/race TEST_OUT=${TEST_OUT}/race LOCAL_UP_CLUSTER=${CLUSTER}
# Tests capture the output of the processes that they start, so write the reports to files. By
# default, the detector also delays each exit by a second.
export GORACE="log_path='${TEST_OUT}/report' atexit_sleep_ms=0" LOG_DIR=${TEST_OUT}/cluster

# race::build builds the binaries that get the detector, and links to the others.
race::build() {
  local binary
  hack/build.sh kubelet kube-apiserver kubectl-dynamic dynamic_sim
  for binary in "${PLAIN_BINARIES}"/*; do
    [[ -e ${GO_OUT}/${binary##*/} ]] || ln --symbolic --force "${binary}" "${GO_OUT}"
  done
}

race::unit() {
  hack/testing/unit.sh
}

race::sim() {
  hack/testing/sim.sh -duration=5m -seed="${EPOCHSECONDS}000"
}

race::e2e() {
  hack/testing/e2e/run.sh "${FOCUS:-\[sig-node\] Dynamic Containers}" '--skip=\[Slow\]|with node failures'
}

race::client() {
  hack/testing/client.sh -short
}

# race::check_reports fails if a file has a report, and prints the first one of each file.
race::check_reports() {
  local status=0
  grep --recursive --max-count=1 --after-context=40 'WARNING: DATA RACE' "${TEST_OUT}" || status=$?
  # A higher status means that grep could not read a file.
  (( status == 1 ))
}

for group in "$@"; do
  [[ " ${ALL_GROUPS[*]} " == *" ${group} "* ]] || log::die "unknown group '${group}'; valid groups: ${ALL_GROUPS[*]}"
done
if cluster::exists; then
  log::die "this test needs its own cluster; run: make down"
fi
rm -rf "${TEST_OUT}"
mkdir -p "${TEST_OUT}"
race::build
for group in "${@:-${ALL_GROUPS[@]}}"; do
  FAILURE_HINT="  rerun: make test-race WHAT=${group}${FOCUS:+ FOCUS=${FOCUS@Q}}" \
    test::group "${group}" "race::${group}"
done
FAILURE_HINT="  files: ${TEST_OUT}/report.*" test::group reports race::check_reports
test::summary "The results are in ${TEST_OUT}."
