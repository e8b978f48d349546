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

# Tests that make stops before the build on machines that cannot run a target. Each test runs make
# in a copy of the scripts, with fake system commands. Nothing is compiled or installed.
#
# Usage: hack/lib/preflight_test.sh

# shellcheck disable=SC2016,SC2317 # The fakes expand their own variables. Tests are called by name.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/common.sh"

WORK=$(mktemp --directory)
trap 'rm -rf "${WORK}"' EXIT
# The fake go prints this text instead of composing the tree, which is the first step of a build.
BUILD_STARTED='the build has started'

# fake replaces the command $1 with the shell script $2.
fake() {
  rm -f "${WORK}/bin/$1"
  printf '#!/bin/sh\n%s\n' "$2" >"${WORK}/bin/$1"
  chmod +x "${WORK}/bin/$1"
}

# machine::new creates a Debian machine with only Go, Python, git and make, and a plain user who
# has unpacked a source archive.
machine::new() {
  local name
  rm -rf "${WORK:?}"/*
  mkdir -p "${WORK}"/{bin,source/hack,kind/pkg/build/nodeimage}
  cp "${REPO_ROOT}"/{Makefile,go.mod,.python-version} "${WORK}/source"
  cp --recursive "${REPO_ROOT}"/hack/{*.sh,lib,testing} "${WORK}/source/hack"
  for name in bash cut dirname du echo git make mkdir realpath sed sort stat tail timeout uname xargs; do
    ln --symbolic "$(type -P "${name}")" "${WORK}/bin"
  done
  echo 'const DefaultBaseImage = "kindest/base:test"' >"${WORK}/kind/pkg/build/nodeimage/defaults.go"
  fake go "case \$1 in run) echo ${BUILD_STARTED}; exit 1 ;; list) echo '${WORK}/kind' ;; esac"
  fake "$(python::command)" true
  fake id 'echo 1000'
  fake df 'echo 999999'
  fake apt-get "echo \"\$*\" >>'${WORK}/apt.log'"
}

# machine::root makes the user root. $1 is true if root has its usual privileges.
machine::root() {
  fake id 'echo 0'
  fake unshare "$1"
}

on_machine() {
  env --ignore-environment PATH="${WORK}/bin" HOME="${WORK}" "$@" </dev/null
}

# run runs make with the arguments, and stores what it prints in OUTPUT.
run() {
  OUTPUT=$(on_machine make -C "${WORK}/source" "$@" 2>&1) || true
}

# expect exits unless the output contains each argument.
expect() {
  local text
  for text in "$@"; do
    [[ ${OUTPUT} == *"${text}"* ]] || log::die "expected '${text}' in the output:"$'\n'"${OUTPUT}"
  done
}

expect_no() {
  [[ ${OUTPUT} != *"$1"* ]] || log::die "expected no '$1' in the output:"$'\n'"${OUTPUT}"
}

# expect_error exits unless make has printed each argument, and has stopped without any change.
expect_error() {
  expect ERROR "$@"
  expect_no "${BUILD_STARTED}"
  [[ ! -e ${WORK}/apt.log ]] || log::die "expected apt-get not to run"
}

test::plain_user_builds_from_an_archive() {
  local target
  for target in all demo-sim; do
    run "${target}"
    expect "${BUILD_STARTED}"
  done
}

test::archive_has_no_history() {
  run test-quick
  expect_error 'has no .git' 'Use a git clone'
}

test::root_in_an_unprivileged_container() {
  machine::root false
  run demo
  expect_error 'unprivileged container' --privileged 'make demo-sim'
}

test::no_root() {
  run demo
  expect_error 'requires root' 'make demo-sim'
}

test::sudo_is_enough_for_the_demo() {
  fake sudo 'if [ "$2" = id ]; then echo 0; fi'
  run demo
  expect_error 'apt-get install'
  expect_no 'requires root'
}

test::no_docker() {
  run test-e2e-kind
  expect_error 'kind requires Docker' 'join the group docker' 'make demo-sim'
}

test::kind_does_not_need_mmdebstrap() {
  fake docker 'echo Docker version 1'
  run kind-up
  expect_error 'apt-get install' pigz
  expect_no mmdebstrap
  expect_no 'requires root'
}

test::no_registry() {
  fake docker 'case $1 in image|pull) echo no such host >&2; exit 1 ;; *) echo Docker version 1 ;; esac'
  run kind-up
  expect_error 'cannot pull kindest/base:test' 'no such host' KIND_BASE=local
  run kind-up KIND_BASE=local
  expect_error 'base image requires root'
  run kind-up KIND_BASE=other
  expect_error 'Set it to registry or local'
  run kind-up KIND_BASE=registry RUNTIME=crun
  expect_error 'needs D-Bus'
  # An explicit choice has no fallback.
  machine::root true
  run kind-up KIND_BASE=registry
  expect_error 'cannot pull kindest/base:test'
}

test::root_in_the_clone_of_another_user() {
  machine::root true
  git init --quiet "${WORK}/source"
  fake stat 'echo 1000'
  run GIT_CONFIG_NOSYSTEM=1 GIT_TEST_ASSUME_DIFFERENT_OWNER=true
  expect_error 'git rejects the repository'
  # Run the commands that the error suggests.
  on_machine bash -c "$(grep 'git config' <<<"${OUTPUT}")"
  run GIT_CONFIG_NOSYSTEM=1 GIT_TEST_ASSUME_DIFFERENT_OWNER=true
  expect "${BUILD_STARTED}"
}

test::macos() {
  fake uname 'echo Darwin'
  fake realpath 'exit 1'
  run
  expect_error 'requires Linux, not Darwin' 'go install -C client'
}

test::no_go() {
  rm "${WORK}/bin/go"
  run
  expect_error https://go.dev/dl/
  expect_no 'make demo-sim'
}

test::full_disk() {
  fake df 'echo 1100'
  run
  expect_error 'has 1100 MiB free'
  # The same space is enough after the first build.
  fake du 'echo 99999'
  run
  expect "${BUILD_STARTED}"
}

test::other_distribution() {
  machine::root true
  rm "${WORK}/bin/apt-get"
  run demo
  expect_error 'equivalents of these Debian packages' libseccomp-dev
}

test::root_installs_all_packages_at_once() {
  machine::root true
  run demo verify
  expect "${BUILD_STARTED}"
  OUTPUT=$(grep --max-count=1 install "${WORK}/apt.log")
  expect libseccomp-dev shellcheck
}

test::plain_user_needs_only_the_packages_of_runnable_groups() {
  run test
  expect_error 'skipping network fuzz sim-runtime e2e e2e-disk client docs:' 'skipping e2e-kind:' 'apt-get install'
  local name
  for name in busybox curl dash g++ jq python3 shellcheck xmllint; do
    fake "${name}" true
  done
  fake gcc 'echo /usr/lib/libc.a'
  run test
  expect "${BUILD_STARTED}"
}

test::only_some_targets_need_python() {
  rm "${WORK}/bin/$(python::command)"
  run verify WHAT=lint-python
  expect_error "$(python::command) is required"
  run all
  expect "${BUILD_STARTED}"
}

test::what_selects_the_packages() {
  run verify WHAT=shellcheck
  expect_error 'no-install-recommends shellcheck'
}

test::ci_requires_all_groups() {
  install -D "${REPO_ROOT}/.ci/run" "${WORK}/source/.ci/run"
  OUTPUT=$(on_machine "${WORK}/source/.ci/run" 2>&1) || true
  expect_error 'these groups cannot run' 'requires root'
}

test::selected_groups_must_exist_and_be_able_to_run() {
  run test TEST_GROUPS=other
  expect_error "unknown group 'other'"
  run test TEST_GROUPS=e2e
  expect_error 'these groups cannot run: e2e' 'requires root'
}

test::failed_group_has_a_log_and_a_command() {
  local name
  for name in cat grep renice rm sleep tee tr; do
    ln --symbolic "$(type -P "${name}")" "${WORK}/bin"
  done
  for name in go jq xmllint ../source/hack/build.sh; do
    fake "${name}" true
  done
  fake ../source/hack/testing/control-plane.sh 'echo a difference; exit 1'
  run test TEST_GROUPS=control-plane TEST_REQUIRE_ALL=true
  expect 'rerun: make test TEST_GROUPS=control-plane'
  expect_no 'NOT RUN'
  OUTPUT=$(<"$(sed -n 's/^  log: *//p' <<<"${OUTPUT}")")
  expect 'a difference'
}

test::summary_says_partial() {
  OUTPUT=$(
    TEST_OUT=${WORK}/test
    source "${REPO_ROOT}/hack/lib/test.sh"
    NOT_RUN=([e2e]='No root.')
    test::group unit true
    test::group e2e false
    test::summary "A note." | tail -n 2
  )
  expect 'e2e          No root.' 'partial: '
}

test::known_failures_depend_on_the_host() (
  TEST_OUT=${WORK}/test
  source "${REPO_ROOT}/hack/lib/test.sh"
  host::cgroup_version() { echo 1; }
  host::has_cap_sys_resource() { false; }
  OUTPUT=$(e2e::known_failures local)
  expect 'requires cgroup v2' CAP_SYS_RESOURCE nodes/proxy
  host::cgroup_version() { echo 2; }
  host::has_cap_sys_resource() { true; }
  OUTPUT=$(e2e::known_failures local)
  expect nodes/proxy
  expect_no 'requires cgroup v2'
  expect_no CAP_SYS_RESOURCE
)

test::known_failures_depend_on_the_accelerator_of_the_vm() (
  TEST_OUT=${WORK}/test
  source "${REPO_ROOT}/hack/lib/test.sh"
  VM_DIR=${WORK}
  echo tcg >"${VM_DIR}/accel"
  OUTPUT=$(e2e::known_failures vm)
  expect no-KVM
  echo kvm >"${VM_DIR}/accel"
  OUTPUT=$(e2e::known_failures vm)
  expect_no no-KVM
)

test::every_target_has_requirements() {
  local name targets
  targets=$(sed -n 's/^\([a-z0-9-]*\):.*## .*/\1/p' "${REPO_ROOT}/Makefile")
  # shellcheck disable=SC2048 # Split each row into its needs.
  for name in ${targets} ${REQUIREMENTS[*]}; do
    case "${name}" in
      deb:*|disk:*) ;;
      check:*) declare -F "${name/:/::}" >/dev/null || log::die "there is no function for ${name}" ;;
      *) [[ -v REQUIREMENTS[${name}] ]] || log::die "add '${name}' to hack/lib/requirements.sh" ;;
    esac
  done
}

test::one_entry_declares_a_suite() {
  cat >>"${WORK}/source/hack/testing/suites.sh" <<'END'
suite new 'A new suite' --builds=etcd --slow
END
  fake go true
  fake ../source/hack/build.sh 'echo "built $*"'
  fake ../source/hack/testing/new.sh 'echo "ran with $*"'
  ln --symbolic "$(type -P awk)" "${WORK}/bin"
  run test-new FLAGS=-flag
  expect 'built etcd' 'ran with -flag'
  run help-all
  expect 'A new suite'
  run test-slow SUITES=--list
  expect $'\nnew\n'
}

for test in $(compgen -A function test::); do
  log::step "${test#test::}"
  machine::new
  "${test}"
done
