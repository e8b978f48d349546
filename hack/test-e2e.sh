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

# Runs the Dynamic Containers e2e specs and upstream's specs for related features. If the cluster is
# not running, the script starts it and stops it afterward.
#
# Usage: hack/test-e2e.sh [focus [ginkgo flag...]]
#
# The focus is a regular expression for spec names; '' selects the default focus. Without arguments,
# the script skips [Slow] specs. It always skips the specs in hack/e2e-known-failures.txt and lists
# them at the end.
#
# Environment:
#   LOCAL_UP_CLUSTER   the script that manages the cluster: hack/local-up-cluster.sh (default),
#                      hack/kind.sh or hack/vm.sh. Specs also use it to stop node components.
#   E2E_REPORT         the name of the JUnit report and the log in _output/test (default: e2e,
#                      e2e-kind or e2e-vm)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
TEST_OUT=${TEST_OUT:-${REPO_ROOT}/_output/test}
# Use an absolute path because the specs run in another directory.
SCRIPT=$(realpath "${LOCAL_UP_CLUSTER:-${REPO_ROOT}/hack/local-up-cluster.sh}")
export LOCAL_UP_CLUSTER=${SCRIPT}
PROCESSES=4 TIMEOUT=3h
case "${SCRIPT}" in
  */kind.sh) CLUSTER=kind REPORT=e2e-kind ;;
  */vm.sh) CLUSTER=vm REPORT=e2e-vm PROCESSES=2 TIMEOUT=5h ;;
  *) CLUSTER=local REPORT=e2e ;;
esac
REPORT=${E2E_REPORT:-${REPORT}}
FOCUS=${1:-'\[sig-node\] (Dynamic Containers|Pod InPlace Resize|Ephemeral Containers|Pod Allocated Endpoint)'}

for binary in e2e.test ginkgo kubectl; do
  if [[ ! -x ${GO_OUT}/${binary} ]]; then
    log::die "${binary} not found in ${GO_OUT}; run: make build"
  fi
done

cluster::exists "${SCRIPT}" || trap '"${SCRIPT}" down' EXIT
# If the cluster is already running, this restarts components that were rebuilt.
"${SCRIPT}" up

status=$("${SCRIPT}" status -o json)
# Ignore the user's KUBECONFIG, which may point to another cluster.
KUBECONFIG=$(jq --raw-output .kubeconfig <<<"${status}")
NODES=$(jq .nodes <<<"${status}")
if (( NODES > 1 )); then
  log::warn "skipping specs that stop node components: they require a single worker node, but the cluster has ${NODES}"
  export LOCAL_UP_CLUSTER=
elif [[ ${CLUSTER} == kind ]] && (( EUID != 0 )); then
  log::warn "skipping specs that stop node components: they require root to access the node's processes and files"
  export LOCAL_UP_CLUSTER=
fi
mkdir -p "${TEST_OUT}"
skips=("${@:2}")
if (( $# == 0 )); then
  skips+=('--skip=\[Slow\]')
fi
known=$(e2e::known_failures "${CLUSTER}")
while IFS=$'\t' read -r spec _; do
  # An empty pattern would skip every spec.
  [[ -z ${spec} ]] || skips+=("--skip=${spec}")
done <<<"${known}"

log::step "running e2e specs on the ${CLUSTER} cluster: ${FOCUS}"
status=0
"${GO_OUT}/ginkgo" run --procs="${PROCESSES}" --timeout="${TIMEOUT}" --no-color --silence-skips --fail-on-empty --focus="${FOCUS}" "${skips[@]}" \
  --output-dir="${TEST_OUT}" --junit-report="${REPORT}.xml" "${GO_OUT}/e2e.test" -- \
  --kubeconfig="${KUBECONFIG}" --kubectl-path="${GO_OUT}/kubectl" --provider=local --num-nodes="${NODES}" \
  --report-dir="${TEST_OUT}" --allowed-not-ready-nodes=0 --disable-log-dump >"${TEST_OUT}/${REPORT}.log" 2>&1 || status=$?
grep -E '^(Ran |FAIL!|SUCCESS!|  \[FAIL\]|\[FAIL\])' "${TEST_OUT}/${REPORT}.log" | sort -u || tail -n 50 "${TEST_OUT}/${REPORT}.log"

if [[ -n ${known} ]]; then
  echo "Skipped known failures (hack/e2e-known-failures.txt):"
  sed 's/\t[^\t]*\t/\n      /; s/^/  /' <<<"${known}"
fi
if (( status != 0 )); then
  # Extract the failure messages, which are scattered throughout the log.
  sed -n '/^  \[FAILED\]/,/^  In \[/p' "${TEST_OUT}/${REPORT}.log" | cut -c 1-300 | head -n 200
  log::die "e2e specs failed; see ${TEST_OUT}/${REPORT}.log"
fi
