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

# Runs Go tests in the composed tree. Source common.sh first.

TREE=$(realpath -m "${TREE:-${REPO_ROOT}/_output/tree}")
GO_OUT=$(realpath -m "${GO_OUT:-${REPO_ROOT}/_output/bin}")
TEST_OUT=$(realpath -m "${TEST_OUT:-${REPO_ROOT}/_output/test}")

# gotest::run tests the given packages. $1 is the group name, which also names the JUnit report. If
# COMPILE_ONLY is true, it only compiles the tests into Go's build cache.
gotest::run() {
  local group=$1
  shift
  if [[ ! -x ${GO_OUT}/gotestsum ]]; then
    log::die "gotestsum not found in ${GO_OUT}; run: hack/build.sh gotestsum"
  fi
  if [[ ! -f ${TREE}/go.work ]]; then
    log::die "composed tree not found in ${TREE}; run: make tree"
  fi
  if [[ ${COMPILE_ONLY:-} == true ]]; then
    log::step "compiling ${group} tests"
    GOGC=${COMPILER_GOGC} go list -C "${TREE}" -test -export "$@" >/dev/null
    return
  fi
  mkdir -p "${TEST_OUT}"
  # With -trimpath, upstream's test API server resolves its fixtures by import path under
  # TEST_SRCDIR/TEST_WORKSPACE.
  mkdir -p "${TEST_OUT}/src/k8s.io"
  ln -sfn "${TREE}" "${TEST_OUT}/src/k8s.io/kubernetes"
  export TEST_SRCDIR=${TEST_OUT} TEST_WORKSPACE=src
  log::step "running ${group} tests"
  cd "${TREE}" || exit
  # Skip vet, which is slow with a cold cache. 'make verify-lint' runs it.
  GOGC=${COMPILER_GOGC} "${GO_OUT}/gotestsum" --format pkgname --format-hide-empty-pkg --junitfile "${TEST_OUT}/${group}.xml" -- \
    -vet=off -timeout 1h "$@"
}

# gotest::run_binary runs the test binary of the package test/$2 with the remaining arguments, and
# prints its log. $1 names the JUnit report.
gotest::run_binary() {
  local group=$1 name=$2 binary
  shift 2
  for binary in gotestsum "${name}.test"; do
    [[ -x ${GO_OUT}/${binary} ]] || log::die "${binary} not found in ${GO_OUT}; run: make build"
  done
  mkdir -p "${TEST_OUT}"
  # Use a pipe, because a binary that test2json starts would ignore Ctrl-C.
  "${GO_OUT}/${name}.test" -test.v=test2json "$@" 2>&1 | go tool test2json -t -p "test/${name}" |
    "${GO_OUT}/gotestsum" --format=standard-verbose --hide-summary=output --junitfile="${TEST_OUT}/${group}.xml" --raw-command -- cat
}
