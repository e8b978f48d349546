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

# Builds everything, runs the following groups, even if one fails, and prints a summary:
#   network             how the test clusters change and isolate the network
#   model               the spec fuzzer with a fixed seed, on the local cluster
#   sim-runtime         the contract of the simulator's runtime, against containerd
#   e2e                 e2e specs on the local cluster
#   client              the tests of client and integrations, on the local cluster
#   docs                the commands in the documentation, on the local cluster
#   verify              the checks of 'make verify'
#   e2e-disk            e2e specs for disk pressure, on the local cluster
#   unit, integration   Go tests
#   e2e-kind            e2e specs on a kind cluster
#   sim                 the kubelet simulator, with fixed seeds
#
# The script must finish within 70 minutes on 2 cores with cold caches. By default, each spec
# therefore runs on only one cluster. The groups on a cluster mostly wait, so the checks, the
# simulator and the builds for later groups run in the background meanwhile. For verify and sim, the
# summary shows only the seconds that the script had to wait for them.
#
# Environment:
#   TEST_SKIP   space-separated groups to skip
#   TEST_LONG   true runs this project's specs on both clusters, and all of upstream's specs for
#               related features

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
cd "${REPO_ROOT}"

export TEST_OUT
CLUSTER=hack/local-up-cluster.sh
ALL_GROUPS=(network model sim-runtime e2e client docs verify e2e-disk unit integration e2e-kind sim)
FEATURE_SPECS='\[sig-node\] Dynamic Containers'
DISK_SPECS='Dynamic Containers under disk pressure'
background='' background_log=''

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
    COMPILE_ONLY=true hack/test-unit.sh || true
  fi
  if test::enabled integration; then
    COMPILE_ONLY=true hack/test-integration.sh || true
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
  if (( EUID == 0 )) && ! cluster::exists; then
    run=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh)
  fi
  "${run[@]}" hack/test-model.sh -seed=1 -duration=1m
}

# test::on_cluster runs a command on the local cluster, and leaves the cluster running for the next
# group.
test::on_cluster() {
  "${CLUSTER}" up && "$@"
}

test::e2e() {
  local specs=${FEATURE_SPECS} skip="--skip=\[Slow\]|${DISK_SPECS}"
  if [[ ${TEST_LONG:-} == true ]]; then
    hack/test-e2e.sh '' "${skip}"
    return
  fi
  if test::enabled e2e-kind; then
    specs+=".*\[Disruptive\]|$(e2e::known_failures kind | cut --fields=1 | paste --serial --delimiters='|')"
  fi
  # Skip the node failure specs explicitly. Outside the VM, they take a minute to skip themselves.
  hack/test-e2e.sh "${specs}|(Pod InPlace Resize|Ephemeral Containers).*\[Conformance\]" \
    "${skip}|Dynamic Containers with node failures"
}

test::e2e_kind() {
  local skip='--skip=\[Slow\]'
  if [[ ${TEST_LONG:-} != true ]]; then
    skip+='|\[Disruptive\]'
  fi
  hack/kind-image.sh && LOCAL_UP_CLUSTER=hack/kind.sh hack/test-e2e.sh "${FEATURE_SPECS}" "${skip}"
}

test::clean_up() {
  if test::is_background_running; then
    kill -- "-${background}" 2>/dev/null || true
  fi
  cluster::release
}

for group in ${TEST_SKIP:-}; do
  [[ " ${ALL_GROUPS[*]} " == *" ${group} "* ]] ||
    log::die "TEST_SKIP has the unknown group '${group}'; valid groups: ${ALL_GROUPS[*]}"
done
preflight::run summary verify test-docs test-e2e-kind
go run ./hack/tree compose
# Preserve subdirectories: conformance/ holds hours of results, and model/ and sim/ hold traces.
rm -f "${TEST_OUT}"/*.{xml,log}
trap test::clean_up EXIT

test::group build hack/build.sh cluster e2e haproxy gotestsum metrics-server dra-test-driver dynamic_{model,sim}
if [[ -n ${FAILURES} ]]; then
  log::die "the build failed"
fi

test::start_background verify test::prepare_and_verify
test::group network hack/lib/cluster/host_test.sh network
test::group model test::model
cluster::acquire
test::group sim-runtime test::on_cluster hack/test-sim.sh -runtime
test::group e2e test::on_cluster test::e2e
test::group client test::on_cluster hack/test-client.sh -short
test::group docs test::on_cluster hack/test-docs.sh
test::group verify test::finish_background
# The specs for disk pressure depend on the host's free space, which builds change.
test::finish_background
test::group e2e-disk test::on_cluster env E2E_REPORT=e2e-disk hack/test-e2e.sh "${DISK_SPECS}"
cluster::release || FAILURES+=$'\n'"cleaning up the local cluster"
test::group unit hack/test-unit.sh
test::group integration hack/test-integration.sh
if test::enabled sim; then
  test::start_background sim hack/test-sim.sh
fi
test::group e2e-kind test::e2e_kind
test::group sim test::finish_background
test::summary "The results are in ${TEST_OUT}." \
  "For the suites that did not run, see docs/development/contributing.md#slow-suites."
