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
# Usage: hack/testing/e2e/run.sh [focus] [ginkgo flag...]
#
# The focus is a regular expression for spec names. Without a focus, the script skips [Slow] specs,
# and on kind also upstream's. It always skips the specs in known-failures.txt.
#
# Environment:
#   FOCUS              the focus, unless an argument sets it
#   LOCAL_UP_CLUSTER   the script that manages the cluster: hack/local-up-cluster.sh (default),
#                      hack/kind.sh or hack/vm.sh. Specs also use it to stop node components.
#   E2E_REPORT         the name of the JUnit report and the log in _output/test (default: e2e,
#                      e2e-kind or e2e-vm)
#   E2E_KUBECONFIG     the kubeconfig of the specs (default: that of the cluster's administrator)

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

OWN='Dynamic Containers' RESIZE='Pod InPlace Resize' OTHERS='Ephemeral Containers|Pod Allocated Endpoint'
ALL="\[sig-node\] (${OWN}|${RESIZE}|${OTHERS})"
PROCESSES=4 status=0
case "${CLUSTER}" in
  # Add a worker for the test pods, because the control plane uses one CPU of a two-CPU host.
  */kind.sh) TYPE=kind REPORT=e2e-kind; export NODES=${NODES:-2} ;;
  */vm.sh) TYPE=vm REPORT=e2e-vm PROCESSES=2 ;;
  *) TYPE=local REPORT=e2e ;;
esac
REPORT=${E2E_REPORT:-${REPORT}}

# e2e::run runs the specs that match $2. $1 names the report. Remaining arguments go to ginkgo.
e2e::run() {
  local log=${TEST_OUT}/$1.log result=0
  log::step "running e2e specs on the ${TYPE} cluster: $2"
  ginkgo run --procs="${PROCESSES}" --timeout=5h --no-color --silence-skips --fail-on-empty \
    --focus="$2" "${@:3}" "${GINKGO_FLAGS[@]}" "${known[@]/#/--skip=}" \
    --output-dir="${TEST_OUT}" --junit-report="$1.xml" "${GO_OUT}/e2e.test" -- \
    --kubeconfig="${E2E_KUBECONFIG:-${KUBECONFIG}}" --kubectl-path="${GO_OUT}/kubectl" \
    --provider=local --num-nodes="${nodes}" \
    --report-dir="${TEST_OUT}" --allowed-not-ready-nodes=0 --disable-log-dump &>"${log}" || result=$?
  grep -E '^(Ran |FAIL!|SUCCESS!|  \[FAIL\]|\[FAIL\])' "${log}" | sort -u || tail -n 50 "${log}"
  if (( result != 0 )); then
    # Extract the failure messages, which are scattered throughout the log, without the timelines.
    sed -n '/^  \[FAILED\] in \[/d; /^  \[FAILED\]/,/^  In \[/p' "${log}" | cut -c 1-300 | sed -n 1,200p
    log::warn "e2e specs failed; see ${log}"
    status=1
    # The logs of kind's nodes would be deleted with the cluster.
    if [[ ${TYPE} == kind ]]; then
      "${GO_OUT}/kind" export logs --name="${DYNAMIC_CLUSTER_NAME:-dynamic}" "${TEST_OUT}/logs/$1-nodes" || true
    fi
  fi
}

focus=${FOCUS:-}
if [[ $# != 0 && $1 != -* ]]; then
  focus=$1
  shift
fi
GINKGO_FLAGS=("$@")
deps::built e2e.test ginkgo kubectl
cluster::use
nodes=$(cluster::get .nodes)
export LOCAL_UP_CLUSTER=${CLUSTER}
if (( nodes > 1 )) || [[ ${TYPE} == kind && ${EUID} != 0 ]]; then
  log::warn "skipping specs that stop node components: they require root and a single worker node"
  LOCAL_UP_CLUSTER=
fi
mapfile -t known < <(e2e::known_failures "${TYPE}" | cut --fields=1)
log::step "skipping the specs that match these lines of hack/testing/e2e/known-failures.txt:"
e2e::known_failures "${TYPE}" | awk -F '\t' '{ print "  " $1 ": " $4 }'

case "${focus}:${TYPE}" in
  :local) e2e::run "${REPORT}" "${ALL}" '--skip=\[Slow\]' ;;
  :kind) e2e::run "${REPORT}" "\[sig-node\] ${OWN}" '--skip=\[Slow\]' ;;
  :vm)
    e2e::run "${REPORT}" "\[sig-node\] (${OWN}|${OTHERS})" '--skip=\[Slow\]'
    # These specs request most of the node's CPU, which would defer the resizes of the others.
    large="${RESIZE} Container \((resource-quota|limit-ranger)\)"
    # Upstream's resize specs limit their containers to about 30m of CPU. Without KVM, each spec is
    # then throttled for ten minutes while the node is mostly idle, so run many of them
    # concurrently.
    e2e::run "${REPORT}-resize" "\[sig-node\] ${RESIZE}" "--skip=\[Slow\]|${large}" --procs=12
    e2e::run "${REPORT}-resize-large" "${large}" ;;
  *) e2e::run "${REPORT}" "${focus}" ;;
esac
exit "${status}"
