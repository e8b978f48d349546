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
#   verify              the checks of 'make verify'
#   unit, integration   Go tests of the patched Kubernetes
#   client-unit         the unit tests of client and integrations
#   sim                 the kubelet simulator, with fixed seeds
#   control-plane       the comparison of the control plane with unpatched Kubernetes
#
# These groups require root. Except for the first, they use the local cluster:
#   network             how the test clusters change and isolate the network
#   model               the spec fuzzer with a fixed seed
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
# Environment:
#   TEST_REQUIRE_ALL   true fails before the build unless every group can run
#   TEST_SKIP          space-separated groups to skip, which also makes the result partial
#   TEST_LONG          true runs this project's specs on both clusters, and all of upstream's specs
#                      for related features

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
cd "${REPO_ROOT}"

export TEST_OUT
CLUSTER=hack/local-up-cluster.sh
# For each group, its row in hack/lib/requirements.sh, followed by its targets for hack/build.sh.
declare -A INPUTS=(
  [verify]='verify'
  [unit]='test-unit'
  [integration]='test-integration etcd'
  [client-unit]='client-unit'
  [sim]='test-sim dynamic_sim dynamic_sim_upstream'
  [control-plane]='test-control-plane dynamic_controlplane dynamic_controlplane_upstream'
  [network]='cluster-host'
  [model]='test-fuzz cluster dynamic_fuzz'
  [sim-runtime]='up cluster dynamic_sim'
  [e2e]='test-e2e cluster e2e metrics-server'
  [e2e-disk]='test-e2e cluster e2e'
  [client]='test-client cluster haproxy'
  [docs]='test-docs cluster haproxy dra-test-driver'
  [e2e-kind]='test-e2e-kind e2e'
)
ROOT_GROUPS=(network model sim-runtime e2e e2e-disk client docs)
FEATURE_SPECS='\[sig-node\] Dynamic Containers'
DISK_SPECS='Dynamic Containers under disk pressure'
background='' background_log=''

# test::skip_groups records the first line of the problem $1, if any, as the reason why the groups
# $2... do not run.
test::skip_groups() {
  local problem=$1 group
  [[ -n ${problem} ]] || return 0
  if [[ ${TEST_REQUIRE_ALL:-false} != false ]]; then
    log::die "TEST_REQUIRE_ALL is set, but these groups cannot run: ${*:2}"$'\n'"${problem}"
  fi
  for group in "${@:2}"; do
    NOT_RUN[${group}]=${problem%%$'\n'*}
  done
  log::warn "skipping ${*:2}:"$'\n'"$(preflight::as_item <<<"${problem}")"
}

test::select_groups() {
  local group
  for group in ${TEST_SKIP:-}; do
    [[ -v INPUTS[${group}] ]] || log::die "TEST_SKIP has the unknown group '${group}'; valid groups: ${!INPUTS[*]}"
    test::skip_groups 'TEST_SKIP lists this group.' "${group}"
  done
  test::skip_groups "$(check::root)" "${ROOT_GROUPS[@]}"
  if test::enabled e2e-kind; then
    test::skip_groups "$(check::docker; check::kind_base)" e2e-kind
  fi
}

# test::inputs prints the fields $1 of INPUTS for the enabled groups, one per line.
test::inputs() {
  local group
  for group in "${!INPUTS[@]}"; do
    if test::enabled "${group}"; then
      cut --delimiter=' ' --fields="$1" <<<"${INPUTS[${group}]} "
    fi
  done | xargs --no-run-if-empty --max-args=1 | sort --unique
}

# test::start_background runs a command that needs CPU time but has no deadline, at the lowest
# priority. $1 names its log.
test::start_background() {
  background_log=${TEST_OUT}/$1.log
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
    hack/verify.sh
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

# test::model runs the fuzzer. Its first pod also restarts each component once.
test::model() {
  local run=()
  # Run in an empty network namespace to simulate an offline host.
  if ! cluster::exists; then
    run=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
  fi
  "${run[@]}" hack/testing/fuzz.sh -seed=1 -duration=1m
}

# test::on_cluster runs a command on the local cluster, and leaves the cluster running for the next
# group.
test::on_cluster() {
  cluster::acquire
  "${CLUSTER}" up && "$@"
}

test::e2e() {
  local specs=${FEATURE_SPECS} skip="--skip=\[Slow\]|${DISK_SPECS}"
  if [[ ${TEST_LONG:-} == true ]]; then
    hack/testing/e2e/run.sh '' "${skip}"
    return
  fi
  if test::enabled e2e-kind; then
    specs+=".*\[Disruptive\]|$(e2e::known_failures kind | cut --fields=1 | paste --serial --delimiters='|')"
  fi
  # Skip the node failure specs explicitly. Outside the VM, they take a minute to skip themselves.
  hack/testing/e2e/run.sh "${specs}|(Pod InPlace Resize|Ephemeral Containers).*\[Conformance\]" \
    "${skip}|Dynamic Containers with node failures"
}

test::e2e_kind() {
  local skip='--skip=\[Slow\]'
  if [[ ${TEST_LONG:-} != true ]]; then
    skip+='|\[Disruptive\]'
  fi
  hack/kind-image.sh && LOCAL_UP_CLUSTER=hack/kind.sh hack/testing/e2e/run.sh "${FEATURE_SPECS}" "${skip}"
}

test::clean_up() {
  if test::is_background_running; then
    kill -- "-${background}" 2>/dev/null || true
  fi
  cluster::release
}

test::select_groups
mapfile -t rows < <(test::inputs 1)
mapfile -t targets < <(test::inputs 2-)
preflight::run test summary "${rows[@]}"
go run ./hack/tree compose
# Preserve subdirectories: conformance/ holds hours of results, and model/ and sim/ hold traces.
rm -f "${TEST_OUT}"/*.{xml,log}
trap test::clean_up EXIT

test::group build hack/build.sh gotestsum "${targets[@]}"
if [[ -n ${FAILURES} ]]; then
  log::die "the build failed"
fi

test::start_background verify test::prepare_and_verify
test::group network hack/lib/cluster/host_test.sh network
test::group model test::model
test::group sim-runtime test::on_cluster hack/testing/sim.sh -runtime
test::group e2e test::on_cluster test::e2e
test::group client test::on_cluster env CLIENT_TESTS=e2e hack/testing/client.sh -short
test::group docs test::on_cluster hack/testing/docs/run.sh
test::group verify test::finish_background
# The specs for disk pressure depend on the host's free space, which builds change.
test::finish_background
test::group e2e-disk test::on_cluster env E2E_REPORT=e2e-disk hack/testing/e2e/run.sh "${DISK_SPECS}"
cluster::release || FAILURES+=$'\n'"cleaning up the local cluster"
test::group unit hack/testing/unit.sh
test::group client-unit env CLIENT_TESTS=unit hack/testing/client.sh -short
test::group control-plane hack/testing/control-plane.sh
test::group integration hack/testing/integration.sh
if test::enabled sim; then
  test::start_background sim hack/testing/sim.sh
fi
test::group e2e-kind test::e2e_kind
test::group sim test::finish_background
test::summary "The results are in ${TEST_OUT}." \
  "For the suites that did not run, see docs/development/contributing.md#slow-suites."
