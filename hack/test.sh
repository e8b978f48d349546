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

# Runs the following groups, even if one fails, and prints a summary. Any user can run these:
#   verify              the checks of 'make verify', including the linters
#   unit, integration   Go tests of the patched Kubernetes
#   client-unit         the unit tests of client and integrations
#   sim                 the kubelet simulator, with fixed seeds
#   control-plane       the comparison of the control plane with unpatched Kubernetes
#
# These groups require root. Except for the first, they use the local cluster:
#   network             how the test clusters change and isolate the network
#   fuzz                the spec fuzzer with a fixed seed
#   sim-runtime         the contract of the simulator's runtime, against containerd
#   e2e, e2e-disk       e2e specs, and those for disk pressure
#   client              the e2e tests of client and integrations
#   docs                the commands in the documentation
#
# This group requires Docker:
#   e2e-kind            e2e specs on a kind cluster
#
# If the machine lacks root or Docker, the other groups still run, and the result is "partial".
#
# The script must finish within 70 minutes on 2 cores with cold caches. By default, each spec
# therefore runs on only one cluster. The groups on a cluster mostly wait, so the checks, the
# simulator and the builds for later groups run in the background meanwhile. For verify and sim, the
# summary shows only the seconds that the script had to wait for them.
#
# Usage: hack/test.sh [--list]
#
# Environment:
#   TEST_GROUPS        space-separated groups to run (default: all)
#   TEST_REQUIRE_ALL   true fails before the build unless each of those groups can run
#   TEST_LONG          true runs this project's specs on both clusters, including those with 100
#                      containers, and all of upstream's specs for related features
#
# Writes the JUnit reports to _output/test, and each group's output to _output/test/logs.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
cd "${REPO_ROOT}"

export TEST_OUT
CLUSTER=hack/local-up-cluster.sh
# For each group, its row in hack/lib/requirements.sh, followed by its targets for hack/build.sh.
declare -A INPUTS=(
  [verify]='verify'
  [client-unit]='client-unit'
  [network]='cluster-host'
  [sim-runtime]='up cluster dynamic_sim'
  [e2e-disk]='test-e2e cluster e2e'
)
for group in unit integration sim control-plane fuzz e2e client docs e2e-kind; do
  INPUTS[${group}]="test-${group} ${SUITE_BUILDS[${group}]}"
done
ROOT_GROUPS=(network fuzz sim-runtime e2e e2e-disk client docs)
FEATURE_SPECS='\[sig-node\] Dynamic Containers'
DISK_SPECS='Dynamic Containers under disk pressure'
LOGS=${TEST_OUT}/logs
background='' background_log='' kind_problem=''

# test::is_selected succeeds if TEST_GROUPS selects the group $1.
test::is_selected() {
  [[ " ${SELECTED[*]} " == *" $1 "* ]]
}

# test::enabled succeeds if the group $1 is selected, and can run on this machine.
test::enabled() {
  test::is_selected "$1" && [[ ! -v NOT_RUN[$1] ]]
}

# test::skip_groups records the first line of the problem $1, if any, as the reason why the groups
# $2... do not run.
test::skip_groups() {
  local problem=$1 group skipped=()
  [[ -n ${problem} ]] || return 0
  for group in "${@:2}"; do
    if test::is_selected "${group}"; then
      skipped+=("${group}")
      NOT_RUN[${group}]=${problem%%$'\n'*}
    fi
  done
  (( ${#skipped[@]} > 0 )) || return 0
  if [[ ${TEST_REQUIRE_ALL:-false} != false ]] || (( ${#NOT_RUN[@]} == ${#SELECTED[@]} )); then
    log::die "these groups cannot run: ${skipped[*]}"$'\n'"${problem}"
  fi
  log::warn "skipping ${skipped[*]}:"$'\n'"$(preflight::as_item <<<"${problem}")"
}

test::select_groups() {
  local group
  read -ra SELECTED <<<"${TEST_GROUPS:-}"
  (( ${#SELECTED[@]} > 0 )) || SELECTED=("${!INPUTS[@]}")
  for group in "${SELECTED[@]}"; do
    [[ -v INPUTS[${group}] ]] || log::die "TEST_GROUPS has the unknown group '${group}'; valid groups: ${!INPUTS[*]}"
  done
  test::skip_groups "$(check::root)" "${ROOT_GROUPS[@]}"
  if test::enabled e2e || test::enabled e2e-kind; then
    kind_problem=$(check::static; check::docker; check::kind_base)
    test::skip_groups "${kind_problem}" e2e-kind
  fi
}

# test::report runs a command as the group $1, if that group is selected.
test::report() {
  test::is_selected "$1" || return 0
  local name rerun="make test TEST_GROUPS=$1"
  for name in TEST_LONG KUBE_RACE RUNTIME KIND_BASE; do
    rerun+=${!name:+ ${name}=${!name}}
  done
  FAILURE_HINT="  log:   ${LOGS}/$1.log"$'\n'"  rerun: ${rerun}" test::group "$@"
}

# test::tee runs a command, and copies its output to the log named $1.
test::tee() {
  # After a signal or a hangup, the command still writes while it cleans up.
  "${@:2}" 2>&1 | (trap '' INT TERM HUP; exec tee --output-error=warn "${LOGS}/$1.log")
}

# test::run is test::report for a command that does not write the group's log itself.
test::run() {
  test::report "$1" test::tee "$@"
}

# test::run_on_cluster is test::run on the local cluster, which keeps running for the next group.
test::run_on_cluster() {
  if test::enabled "$1"; then
    cluster::acquire
  fi
  test::run "$1" test::after_cluster_up "${@:2}"
}

test::after_cluster_up() {
  "${CLUSTER}" up && "$@"
}

# test::inputs prints the fields $1 of INPUTS for the enabled groups, one per line.
test::inputs() {
  local group
  for group in "${!INPUTS[@]}"; do
    if test::enabled "${group}"; then
      cut --delimiter=' ' --fields="$1" <<<"${INPUTS[${group}]} "
    fi
  done | xargs --no-run-if-empty --max-args=1
}

# test::start_background runs a command that needs CPU time but has no deadline, at the lowest
# priority. $1 names its log.
test::start_background() {
  background_log=${LOGS}/$1.log
  : >"${background_log}"
  # Job control gives the command its own process group, which test::clean_up can terminate.
  set -o monitor
  { renice -n 19 -p "${BASHPID}" >/dev/null && "${@:2}"; } </dev/null >>"${background_log}" 2>&1 &
  background=$!
  set +o monitor
}

# test::prepare_and_verify builds for the later groups, and then runs the checks. If a build fails
# here, the group that needs it repeats the build, and fails.
test::prepare_and_verify() {
  if test::enabled docs; then
    hack/build.sh promtool || true
  fi
  if test::enabled e2e-kind; then
    hack/kind-image.sh || true
  fi
  if test::enabled unit; then
    COMPILE_ONLY=true hack/testing/unit.sh || true
  fi
  if test::enabled integration; then
    COMPILE_ONLY=true hack/testing/integration.sh || true
  fi
  if test::enabled verify; then
    test::tee verify hack/verify.sh
  fi
}

# test::is_background_running asks the shell, because another process may have reused the ID.
test::is_background_running() {
  [[ -n ${background} ]] && grep --quiet --line-regexp "${background}" <<<"$(jobs -pr)"
}

# test::finish_background prints the output of the background command as it arrives, and returns
# its exit code.
test::finish_background() {
  local pid=${background}
  [[ -n ${pid} ]] || return 0
  if test::is_background_running; then
    tail --lines=+1 --follow --pid="${pid}" "${background_log}"
  else
    cat "${background_log}"
  fi
  background=
  wait "${pid}"
}

# test::fuzz runs the fuzzer. Its first pod also restarts each component once.
test::fuzz() {
  local run=()
  # Run in an empty network namespace to simulate an offline host.
  if ! cluster::exists; then
    run=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
  fi
  "${run[@]}" hack/testing/fuzz.sh -seed=1 -duration=1m
}

test::e2e() {
  local specs=${FEATURE_SPECS} skip="--skip=\[Slow\]|${DISK_SPECS}"
  if [[ ${TEST_LONG:-} == true ]]; then
    hack/testing/e2e/run.sh '' "${skip}"
    return
  fi
  # Leave most specs to e2e-kind even if that group is not selected, so that a group always has the
  # same tests on one machine.
  if [[ -z ${kind_problem} ]]; then
    log::step "the group e2e-kind has this project's other specs; 'make test-e2e' runs all of them here"
    specs+=".*\[Disruptive\]|$(e2e::known_failures kind | cut --fields=1 | paste --serial --delimiters='|')"
  fi
  # Skip the node failure specs explicitly. Outside the VM, they take a minute to skip themselves.
  hack/testing/e2e/run.sh "${specs}|(Pod InPlace Resize|Ephemeral Containers).*\[Conformance\]" \
    "${skip}|Dynamic Containers with node failures"
}

test::e2e_kind() {
  local skip='--skip=\[Slow\]'
  if [[ ${TEST_LONG:-} != true ]]; then
    # The specs with 100 containers are serial, and take over four minutes. Those with 50 still run.
    skip+='|\[Disruptive\]|Dynamic Containers with many terminating containers.*100 containers'
  fi
  hack/testing/e2e-kind.sh "${FEATURE_SPECS}" "${skip}"
}

test::clean_up() {
  if test::is_background_running; then
    kill -- "-${background}" 2>/dev/null || true
  fi
  cluster::release
}

if [[ $* == --list ]]; then
  printf '%s\n' "${!INPUTS[@]}" | sort
  exit
fi
(( $# == 0 )) || log::die "unexpected argument '$1'; to select tests, set TEST_GROUPS to groups from: $0 --list"
test::select_groups
mapfile -t rows < <(test::inputs 1)
mapfile -t targets < <({ echo gotestsum; test::inputs 2-; } | sort --unique)
preflight::run test summary "${rows[@]}"
go run ./hack/tree compose
mkdir -p "${LOGS}"
for group in "${SELECTED[@]}"; do
  rm -f "${TEST_OUT}/${group}"{,-controllers}.xml "${LOGS}/${group}.log"
done
trap test::clean_up EXIT

test::group build test::tee build hack/build.sh "${targets[@]}"
if [[ -n ${FAILURES} ]]; then
  log::die "the build failed; see ${LOGS}/build.log"
fi

test::start_background background test::prepare_and_verify
test::run network hack/lib/cluster/host_test.sh network
test::run fuzz test::fuzz
test::run_on_cluster sim-runtime hack/testing/sim.sh -runtime
test::run_on_cluster e2e test::e2e
test::run_on_cluster client env CLIENT_TESTS=e2e hack/testing/client.sh -short -timeout=45m
test::report verify test::finish_background
# Without the group verify, the builds can still be running.
test::finish_background
if test::enabled sim; then
  test::start_background sim hack/testing/sim.sh
fi
test::run_on_cluster docs hack/testing/docs/run.sh
test::report sim test::finish_background
# The specs for disk pressure depend on the host's free space, which background commands change.
test::run_on_cluster e2e-disk env E2E_REPORT=e2e-disk hack/testing/e2e/run.sh "${DISK_SPECS}"
cluster::release || FAILURES+=$'\n'"cleaning up the local cluster"
test::run unit hack/testing/unit.sh
test::run client-unit env CLIENT_TESTS=unit hack/testing/client.sh -short -timeout=45m
test::run control-plane hack/testing/control-plane.sh
test::run integration hack/testing/integration.sh
test::run e2e-kind test::e2e_kind
test::summary "The results are in ${TEST_OUT}." \
  "For the suites that did not run, see docs/development/testing.md#slow-suites."
