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

# Runs tests and summarizes their JUnit reports. Source common.sh first.

mkdir -p "${TEST_OUT}" || preflight::run check:output
# Tests handle Ctrl-C themselves, so the script would otherwise continue with its next step.
trap 'exit 130' INT

# gotest::run tests the given packages. $1 is the group name, which also names the JUnit report. If
# COMPILE_ONLY is true, it only compiles the tests into Go's build cache.
gotest::run() {
  local group=$1
  shift
  if [[ ! -x ${GO_OUT}/gotestsum ]]; then
    "${REPO_ROOT}/hack/build.sh" gotestsum
  fi
  deps::tree
  go::apply_race
  if [[ ${COMPILE_ONLY:-} == true ]]; then
    log::step "compiling ${group} tests"
    GOGC=${COMPILER_GOGC} go list -C "${TREE}" -test -export "$@" >/dev/null
    return
  fi
  # With -trimpath, upstream's test API server resolves its fixtures by import path under
  # TEST_SRCDIR/TEST_WORKSPACE.
  mkdir -p "${TEST_OUT}/src/k8s.io"
  ln -sfn "${TREE}" "${TEST_OUT}/src/k8s.io/kubernetes"
  export TEST_SRCDIR=${TEST_OUT} TEST_WORKSPACE=src
  log::step "running ${group} tests"
  cd "${TREE}" || exit
  # Skip vet, which is slow with a cold cache. The linter in 'make verify' runs it.
  GOGC=${COMPILER_GOGC} "${GO_OUT}/gotestsum" --format pkgname --format-hide-empty-pkg \
    --junitfile "${TEST_OUT}/${group}.xml" -- -vet=off -timeout 1h "$@"
}

# gotest::run_binary runs the test binary of the package test/$2 with the remaining arguments, and
# prints its log. $1 names the JUnit report.
gotest::run_binary() {
  local group=$1 name=$2
  shift 2
  deps::built gotestsum "${name}.test"
  # Use a pipe, because a binary that test2json starts would ignore Ctrl-C.
  "${GO_OUT}/${name}.test" -test.v=test2json "$@" 2>&1 | go tool test2json -t -p "test/${name}" |
    "${GO_OUT}/gotestsum" --format=standard-verbose --hide-summary=output \
      --junitfile="${TEST_OUT}/${group}.xml" --raw-command -- cat
}

# e2e::known_failures prints the lines of hack/testing/e2e/known-failures.txt that apply to
# cluster type $1 on this host.
e2e::known_failures() {
  local hosts
  hosts="any|cgroup-v$(host::cgroup_version)"
  host::has_cap_sys_resource || hosts+='|no-CAP_SYS_RESOURCE'
  # /dev/kvm can exist without working, so use the accelerator that hack/vm.sh has chosen.
  grep --quiet --no-messages kvm "${VM_DIR}/accel" || hosts+='|no-KVM'
  awk -F '\t' -v clusters="(^|,)(any|$1)(,|$)" -v hosts="^(${hosts})$" '!/^#/ && $2 ~ clusters && $3 ~ hosts' \
    "${REPO_ROOT}/hack/testing/e2e/known-failures.txt"
}

# test::count prints the number of tests that match the XPath predicate $1 in the given JUnit files.
# It ignores two kinds of e2e entries: unselected specs, which are reported as skipped with zero
# duration, and suite setup and teardown nodes, unless they failed.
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

# test::first_failure prints the start of the first failure message in the given JUnit reports.
test::first_failure() {
  local message
  message=$(xmllint --huge --xpath 'string(//failure)' "$@" 2>/dev/null) || true
  # The output of a Go test includes its log.
  message=$(sed -n '/VIOLATION\|Error Trace:\|\[FAILED\]/,$p' <<<"${message}" | grep . || echo "${message}")
  message=$(tr --squeeze-repeats '[:space:]' ' ' <<<"${message}")
  echo "${message:0:700}"
}

ROWS=() FAILURES='' PASSED=0 FAILED=0 SKIPPED=0
# The reason for each group that does not run.
declare -A NOT_RUN=()

# test::group runs a command as the group named $1, and adds a row to the summary. The part of $1
# after any slash names the JUnit report. The XPath predicate COUNTED can restrict what is counted.
# If the group fails, the summary also shows FAILURE_HINT.
test::group() {
  local group=$1 started=${SECONDS} result=ok reports=("${TEST_OUT}/${1##*/}"{,-controllers}.xml) all skip fail
  if [[ -v NOT_RUN[${group}] ]]; then
    result='NOT RUN'
  elif ! "${@:2}"; then
    result=FAILED
  fi
  all=$(test::count "${COUNTED:-}" "${reports[@]}")
  skip=$(test::count "${COUNTED:-}[skipped]" "${reports[@]}")
  fail=$(test::count "${COUNTED:-}[failure or error]" "${reports[@]}")
  # A group that has skipped all of its tests has not passed.
  if [[ -f ${reports[0]} ]] && (( all <= skip )); then
    result=FAILED
  fi
  if [[ ${result} == FAILED ]]; then
    FAILURES+=$'\n'"${group}: $(test::first_failure "${reports[@]}")"
    FAILURES+=${FAILURE_HINT:+$'\n'${FAILURE_HINT}}
  fi
  ROWS+=("${group}" "${result}" "${all}" $((all - fail - skip)) "${fail}" "${skip}" $((SECONDS - started)))
  PASSED=$((PASSED + all - fail - skip)) FAILED=$((FAILED + fail)) SKIPPED=$((SKIPPED + skip))
}

# test::summary prints the results of all groups and the note $*, and fails if a group has failed.
test::summary() {
  local group prefix=
  echo
  printf '%-16s %-7s %7s %7s %8s %8s %7s\n' group result tests passed failed skipped seconds "${ROWS[@]}"
  echo "Total: $((SECONDS / 60)) minutes. $*"
  if (( ${#NOT_RUN[@]} > 0 )); then
    prefix='partial: '
    echo "These groups did not run:"
    for group in "${!NOT_RUN[@]}"; do
      printf '  %-12s %s\n' "${group}" "${NOT_RUN[${group}]}"
    done | sort
  fi
  # Print the failures last, because CI may retain only the end of the output.
  if [[ -n ${FAILURES} ]]; then
    log::die "these groups failed:${FAILURES}"
  fi
  echo "${prefix}${PASSED} passed, ${FAILED} failed, ${SKIPPED} skipped"
}
