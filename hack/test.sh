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

# Runs the following test groups in order, even if one fails, and prints a summary:
#   unit, integration   Go tests
#   sim                 the kubelet simulator, with fixed seeds
#   sim-runtime         the contract of the simulator's runtime, against containerd
#   e2e                 e2e specs on the local cluster
#   client              the client module's tests, on the local cluster
#   docs                the commands in the documentation, on the local cluster
#   model               model-based tests with a fixed seed, on the local cluster
#   e2e-kind            e2e specs on a kind cluster, if Docker is available
#
# 'make test', including its checks and build, must finish within 70 minutes on 2 cores with cold
# caches. By default, each spec therefore runs on only one cluster.
#
# Environment:
#   TEST_LONG   true runs this project's specs on both clusters, and all of upstream's specs for
#               related features
#   TEST_VM     true also runs the specs on the VM cluster (e2e-vm), which takes an hour or more

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TEST_OUT=${TEST_OUT:-${REPO_ROOT}/_output/test}
mkdir -p "${TEST_OUT}"
# Preserve subdirectories: conformance/ holds hours of results, and model/ and sim/ hold traces.
rm -f "${TEST_OUT}"/*.{xml,log}

# Tests handle Ctrl-C themselves, so the loop would otherwise continue with the next group.
trap 'exit 130' INT
failed=()
table=$(printf '%-12s %7s %7s %8s %8s %7s' group tests passed failed skipped seconds)
passed_total=0 failed_total=0 skipped_total=0

deps::require libxml2-utils
groups=(unit integration sim sim-runtime e2e client docs model)
not_run=()
feature_specs='\[sig-node\] Dynamic Containers'
feature_specs_on_local=${feature_specs}
if docker version >/dev/null 2>&1; then
  groups+=(e2e-kind)
  feature_specs_on_local="${feature_specs}.*\[Disruptive\]|$(e2e::known_failures kind | cut --fields=1 | paste --serial --delimiters='|')"
  [[ ${TEST_LONG:-} == true ]] || not_run+=("disruptive specs on kind, and the other specs on the local cluster: TEST_LONG=true")
else
  not_run+=("e2e-kind: Docker is not available")
fi
on_local=() on_kind=()
if [[ ${TEST_LONG:-} != true ]]; then
  # Skip the node failure specs explicitly. Outside the VM, they take a minute to skip themselves.
  on_local=("${feature_specs_on_local}|(Pod InPlace Resize|Ephemeral Containers).*\[Conformance\]" '--skip=\[Slow\]|Dynamic Containers with node failures')
  on_kind=("${feature_specs}" '--skip=\[Slow\]|\[Disruptive\]')
  not_run+=("upstream's resize specs, except conformance specs: TEST_LONG=true")
fi
if [[ ${TEST_VM:-} == true ]]; then
  groups+=(e2e-vm)
else
  not_run+=("e2e-vm (cgroup v2, systemd and node failure specs): TEST_VM=true")
fi
not_run+=(
  "slow specs: make test-e2e FOCUS='Dynamic Containers.*Slow'"
  "slow client tests: make test-client"
  "more seeds of the simulator: make test-sim FLAGS=-duration=5m"
  "model-based tests beyond the first sequence: make test-model"
  "version skew tests: make test-skew"
  "compatibility with Kubernetes 1.38: make test-upstream"
  "admission with Gatekeeper and Kyverno: make test-policy-engines"
  "Slurm and gVisor: make test-slurm test-gvisor"
  "upstream's conformance suite: make test-conformance"
  "linters (including go vet), generated files and vulnerability scan: make verify-all"
)
for group in "${groups[@]}"; do
  started=${SECONDS} arguments=() run=() reports=("${TEST_OUT}/${group}.xml")
  case "${group}" in
    e2e) arguments=("${on_local[@]}") ;;
    client) arguments=(-short) ;;
    integration) reports+=("${TEST_OUT}/integration-controllers.xml") ;;
    model)
      # Runs the first sequence, which has every action once.
      arguments=(-seed=1 -duration=1m)
      # Run in an empty network namespace to simulate an offline host.
      (( EUID != 0 )) || cluster::exists "${REPO_ROOT}/hack/local-up-cluster.sh" ||
        run=(unshare --net sh -c 'ip link set lo up && exec "$@"' sh) ;;
    e2e-kind) arguments=("${on_kind[@]}") ;;
  esac
  "${run[@]}" "${REPO_ROOT}/hack/test-${group}.sh" "${arguments[@]}" || failed+=("${group}")
  all=$(test::count "" "${reports[@]}")
  skip=$(test::count "[skipped]" "${reports[@]}")
  fail=$(test::count "[failure or error]" "${reports[@]}")
  table+=$'\n'$(printf '%-12s %7d %7d %8d %8d %7d' "${group}" "${all}" $((all - fail - skip)) "${fail}" "${skip}" $((SECONDS - started)))
  passed_total=$((passed_total + all - fail - skip)) failed_total=$((failed_total + fail)) skipped_total=$((skipped_total + skip))
done

echo
echo "${table}"
echo "Not run (to save time, unless noted), and how to run them:"
printf '  %s\n' "${not_run[@]}"
if (( ${#failed[@]} > 0 )); then
  log::die "failed: ${failed[*]}; the results are in ${TEST_OUT}"
fi
echo "${passed_total} passed, ${failed_total} failed, ${skipped_total} skipped"
