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

# Runs the checks, all of them even if one fails, and ends with a table of their times and a list of what failed.
#
# Usage: hack/verify.sh [quick|upstream|all]
#
#   quick      those that take less than a minute each (the default)
#   upstream   those of upstream's that take longer
#   all        all, with golangci-lint, the generators, the alerts and the vulnerability database

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "${REPO_ROOT}"

trap 'exit 130' INT
failed=()
table=$(printf '%7s  %-7s  %s' seconds result check)

# check runs a command as the check $1. It ends with 77 if this machine cannot do it.
check() {
  local name=$1 started=${SECONDS} result=ok status=0
  shift
  echo "+++ ${name}"
  # In a shell of its own: a package that is missing ends it.
  ("$@") || status=$?
  case "${status}" in
    0) ;;
    77) result=skipped ;;
    *) result=FAILED failed+=("${name}") ;;
  esac
  table+=$'\n'$(printf '%7d  %-7s  %s' $((SECONDS - started)) "${result}" "${name}")
}

# verify::files prints the files of this repository that match the patterns, each ended by NUL.
verify::files() {
  local file
  git ls-files -z --cached --others --exclude-standard -- "$@" |
    while IFS= read -r -d '' file; do
      if [[ -f ${file} ]]; then printf '%s\0' "${file}"; fi
    done
}

# verify::go vets and tests our own programs. Each is a module; those in hack/tools are others' programs, but for links.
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

# verify::boilerplate looks for the license header with upstream's own program.
verify::boilerplate() {
  local wrong
  deps::require python3
  wrong=$(verify::files '*.go' '*.sh' Makefile '*Dockerfile' |
    xargs -0 python3 _output/tree/hack/boilerplate/boilerplate.py --rootdir="${REPO_ROOT}" --boilerplate-dir=_output/tree/hack/boilerplate) || return 1
  if [[ -n ${wrong} ]]; then
    echo "the license header is missing or differs from that of the neighbours:"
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
  check "patches, headers and the round trip" go run ./hack/tree verify
  check "the composed tree is up to date" go run ./hack/tree compose
  check "our programs: go vet, go test" verify::go
  check "sysctls of clusters side by side" hack/lib/sysctls_test.sh
  check "what is not the local cluster's own" hack/lib/foreign_test.sh
  check "shellcheck" verify::shellcheck
  check "license headers" verify::boilerplate
  check "links of the documentation" verify::links
  check "Windows and macOS" verify::platforms
  verify::upstream pkg-names test-featuregates non-mutating-validation prerelease-lifecycle-tags fieldname-docs
}

# verify::platforms type-checks what upstream also builds for Windows and macOS, from its sources.
verify::platforms() {
  go run -C _output/tree ./test/typecheck --platform=windows/amd64,darwin/arm64 ./cmd/kubelet ./cmd/kubectl ./cmd/kubectl-dynamic ./pkg/kubelet/kuberuntime ./test/e2e
}

SLOW=(import-aliases import-boss testing-import test-code)

case "${1:-quick}" in
  quick) verify::quick ;;
  upstream) verify::upstream "${SLOW[@]}" ;;
  all)
    verify::quick
    verify::upstream "${SLOW[@]}"
    check "golangci-lint" hack/verify-lint.sh
    check "generated files" hack/verify-codegen.sh
    check "alerts" hack/verify-alerts.sh
    check "vulnerabilities" hack/verify-vulnerabilities.sh ;;
  *) log::die "there is no group of checks named '$1'; there are: quick upstream all" ;;
esac

printf '\n%s\n' "${table}"
if (( ${#failed[@]} > 0 )); then
  echo
  printf 'failed: %s\n' "${failed[@]}" >&2
  exit 1
fi
