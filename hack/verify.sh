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

# Runs a group of checks, even if one fails, and prints their durations and results.
#
# Usage: hack/verify.sh [quick|upstream|all]
#
#   quick      checks that take less than a minute each (default)
#   upstream   upstream's slow checks
#   all        both groups, plus linters, generated files, alerts and vulnerabilities

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "${REPO_ROOT}"
export GOGC=${COMPILER_GOGC}

trap 'exit 130' INT
failed=()
table=$(printf '%7s  %-7s  %s' seconds result check)

# check runs a command as the check named $1. Exit code 77 marks the check as skipped on this host.
check() {
  local name=$1 started=${SECONDS} result=ok status=0
  shift
  echo "+++ ${name}"
  # Use a subshell, because deps::require exits if a package is missing.
  ("$@") || status=$?
  case "${status}" in
    0) ;;
    77) result=skipped ;;
    *) result=FAILED failed+=("${name}") ;;
  esac
  table+=$'\n'$(printf '%7d  %-7s  %s' $((SECONDS - started)) "${result}" "${name}")
}

# verify::files prints the repository's files that match the patterns, separated by NUL.
verify::files() {
  local file
  git ls-files -z --cached --others --exclude-standard -- "$@" |
    while IFS= read -r -d '' file; do
      if [[ -f ${file} ]]; then printf '%s\0' "${file}"; fi
    done
}

# verify::go vets and tests this project's Go tools. The modules in hack/tools are third-party
# tools, except hack/tools/links.
verify::go() {
  local module
  for module in go.mod build/*/go.mod hack/tools/links/go.mod; do
    go -C "./${module%go.mod}" vet ./... && go -C "./${module%go.mod}" test ./... || return 1
  done
}

verify::shellcheck() {
  deps::require shellcheck
  verify::files .ci/run '*.sh' | xargs -0 --no-run-if-empty shellcheck --shell=bash --external-sources
}

verify::links() {
  verify::files '*.md' | xargs -0 go run -C hack/tools/links . "${REPO_ROOT}"
}

# verify::boilerplate checks license headers with upstream's boilerplate.py.
verify::boilerplate() {
  local wrong
  deps::require python3
  wrong=$(verify::files '*.go' '*.sh' Makefile '*Dockerfile' |
    xargs -0 python3 _output/tree/hack/boilerplate/boilerplate.py --rootdir="${REPO_ROOT}" --boilerplate-dir=_output/tree/hack/boilerplate) || return 1
  if [[ -n ${wrong} ]]; then
    echo "these files have a missing or incorrect license header:"
    echo "${wrong}"
    return 1
  fi
}

verify::upstream() {
  local name
  for name in "$@"; do
    check "upstream's ${name}" hack/verify-upstream.sh "${name}"
  done
}

verify::quick() {
  check "patches, patch headers and compose/save round trip" go run ./hack/tree verify
  check "the composed tree is up to date" go run ./hack/tree compose
  check "Go tools: go vet, go test" verify::go
  check "client: gofmt, go mod tidy, go vet" verify::client
  check "sysctl restoration with concurrent clusters" hack/lib/sysctls_test.sh
  check "local cluster resource ownership" hack/lib/foreign_test.sh
  check "shellcheck" verify::shellcheck
  check "license headers" verify::boilerplate
  check "documentation links" verify::links
  check "vocabulary and line length" hack/verify-prose.sh
  check "type check for Windows and macOS" verify::platforms
  verify::upstream pkg-names test-featuregates non-mutating-validation prerelease-lifecycle-tags fieldname-docs
}

# verify::platforms type-checks the packages that upstream also builds for Windows and macOS.
verify::platforms() {
  go run -C _output/tree ./test/typecheck --platform=windows/amd64,darwin/arm64 ./cmd/kubelet ./cmd/kubectl ./pkg/kubelet/kuberuntime ./test/e2e
}

verify::client() {
  ! gofmt -l client | grep . && go -C client mod tidy -diff && go -C client vet ./...
}

# verify::client_platforms builds the client module for Windows and macOS, which takes minutes with
# a cold cache. Upstream's faster typecheck does not work here, because it ignores errors in a
# package whose import path has no dot.
verify::client_platforms() {
  GOOS=windows GOARCH=amd64 go -C client build ./... && GOOS=darwin GOARCH=arm64 go -C client build ./...
}

SLOW=(import-aliases import-boss testing-import test-code)

case "${1:-quick}" in
  quick) verify::quick ;;
  upstream) verify::upstream "${SLOW[@]}" ;;
  all)
    verify::quick
    verify::upstream "${SLOW[@]}"
    check "golangci-lint" hack/verify-lint.sh
    check "client: Windows and macOS" verify::client_platforms
    check "generated files" hack/verify-codegen.sh
    check "alerts" hack/verify-alerts.sh
    check "vulnerabilities" hack/verify-vulnerabilities.sh ;;
  *) log::die "unknown group '$1'; valid groups: quick upstream all" ;;
esac

printf '\n%s\n' "${table}"
if (( ${#failed[@]} > 0 )); then
  echo
  printf 'failed: %s\n' "${failed[@]}" >&2
  exit 1
fi
