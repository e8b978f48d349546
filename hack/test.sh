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

# Runs the unit, integration and e2e tests one group after the other, all of them even
# if one fails, and prints a table of what ran. The e2e specs run on the local cluster
# (e2e) and, where there is Docker, on a kind cluster (e2e-kind). Between them are the commands
# of the documentation (docs), and some random sequences of changes and faults (model), the
# same each time, both on the local cluster.
#
# With the checks and the build before it, this has to end within 70 minutes on 2 cores with empty caches;
# docs/development/contributing.md has the times. So each spec runs on one cluster only.
#
# Environment:
#   TEST_LONG true to run our specs on both clusters, and all of upstream's for the features that ours builds on
#   TEST_VM   true to run them in a virtual machine, too (e2e-vm), which takes an hour or more

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TEST_OUT=${TEST_OUT:-${REPO_ROOT}/_output/test}
mkdir -p "${TEST_OUT}"
# Not the folders: conformance/ has the results of hours, and model/ steps to replay.
rm -f "${TEST_OUT}"/*.{xml,log}

# Tests that end themselves on Ctrl-C would only lead to the next group.
trap 'exit 130' INT
failed=()
table=$(printf '%-12s %7s %7s %8s %8s %7s' group tests passed failed skipped seconds)
passed_total=0 failed_total=0 skipped_total=0

# test::count prints how many tests the predicate $1 selects in the JUnit files that follow. The e2e suite also
# lists what does not count: specs that were not selected, as skipped in no time, and what each of its
# processes did before and after them, unless that failed.
test::count() {
  local tests="//testcase[not(@status='skipped' and @time='0')]"
  tests+="[not(starts-with(@name, '[')) or starts-with(@name, '[It]') or failure or error]"
  local report total=0
  for report in "${@:2}"; do
    if [[ -f ${report} ]]; then
      total=$((total + $(xmllint --huge --xpath "count(${tests}$1)" "${report}" || echo 0)))
    fi
  done
  echo "${total}"
}

deps::require libxml2-utils
groups=(unit integration e2e docs model)
not_run=()
ours='\[sig-node\] Dynamic Containers'
ours_on_local=${ours}
if docker version >/dev/null 2>&1; then
  groups+=(e2e-kind)
  ours_on_local="${ours}.*\[Disruptive\]|$(e2e::known_failures kind | cut --fields=1 | paste --serial --delimiters='|')"
  [[ ${TEST_LONG:-} == true ]] || not_run+=("on kind the disruptive specs, and on the local cluster those that ran on kind: TEST_LONG=true")
else
  not_run+=("e2e-kind: Docker does not answer")
fi
on_local=() on_kind=()
if [[ ${TEST_LONG:-} != true ]]; then
  # Outside of a virtual machine, those of a machine in trouble take a minute to skip themselves.
  on_local=("${ours_on_local}|(Pod InPlace Resize|Ephemeral Containers).*\[Conformance\]" '--skip=\[Slow\]|machine in trouble')
  on_kind=("${ours}" '--skip=\[Slow\]|\[Disruptive\]')
  not_run+=("upstream's specs of resizes, but for those of conformance: TEST_LONG=true")
fi
if [[ ${TEST_VM:-} == true ]]; then
  groups+=(e2e-vm)
else
  not_run+=("e2e-vm, the specs with cgroup v2 and systemd, and of a machine in trouble: TEST_VM=true")
fi
not_run+=(
  "slow specs: make test-e2e FOCUS='Dynamic Containers.*Slow'"
  "other random sequences than the first two: make test-model"
  "components with and without our changes beside each other: make test-skew"
  "upstream's conformance suite: make test-conformance"
  "linters with go vet, generators and vulnerabilities: make verify-all"
)
for group in "${groups[@]}"; do
  started=${SECONDS} arguments=() run=() reports=("${TEST_OUT}/${group}.xml")
  case "${group}" in
    e2e) arguments=("${on_local[@]}") ;;
    integration) reports+=("${TEST_OUT}/integration-controllers.xml") ;;
    model)
      # The first two sequences: three minutes in all.
      arguments=(-seed=1 -duration=1m)
      # Without a route to anywhere, as on a machine that is offline.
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
echo "Not run, because they take long unless another reason is given, and what runs them:"
printf '  %s\n' "${not_run[@]}"
if (( ${#failed[@]} > 0 )); then
  log::die "failed: ${failed[*]}; the results are in ${TEST_OUT}"
fi
echo "${passed_total} passed, ${failed_total} failed, ${skipped_total} skipped"
