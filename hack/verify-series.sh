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

# Checks that the commits of the series apply to upstream with 'git am', and that each builds: the programs that it is for,
# and the packages that it changes with their tests, are type-checked from their sources. Takes some minutes.
#
# Usage: hack/verify-series.sh
#
# Environment:
#   TEST   true to run the tests of these packages as well, which takes half an hour on 2 cores after "make test"

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TREE=${REPO_ROOT}/_output/tree
SERIES=${REPO_ROOT}/_output/series
CHECKOUT=${SERIES}/checkout
# Without the user's hooks and signatures.
export GIT_COMMITTER_NAME=verify-series GIT_COMMITTER_EMAIL=verify-series@localhost GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1

# series::packages prints the folders of Go files that the last commit changes.
series::packages() {
  git -C "${CHECKOUT}" diff --name-only --diff-filter=d HEAD~ -- '*.go' | xargs --no-run-if-empty dirname | sort -u | sed 's|^|./|'
}

# series::dependencies prints the packages of other modules that the checkout needs: those that upstream has in vendor/.
series::dependencies() {
  go list -C "${CHECKOUT}" -e -deps -test -f '{{if and .Module (not .Module.Main)}}{{.ImportPath}}{{end}}' work | cut --delimiter=' ' --fields=1 | sort -u
}

cd "${REPO_ROOT}"
go run ./hack/tree series
trap 'rm -rf "${CHECKOUT}"' EXIT
git -c advice.detachedHead=false clone --quiet --shared --branch upstream "${TREE}" "${CHECKOUT}"

vendored=$(series::dependencies)
failed=()
for patch in "${SERIES}"/*.patch; do
  name=$(basename "${patch}" .patch)
  git -C "${CHECKOUT}" am --quiet "${patch}"
  mapfile -t packages < <(series::packages)
  log::step "${name}: ${#packages[@]} packages"
  go run -C "${CHECKOUT}" ./test/typecheck --platform=linux/amd64 ./cmd/kube-apiserver ./cmd/kubelet "${packages[@]}" || failed+=("${name}")
  # What needs more than the sources is for the end of the series: hack/test-integration.sh, hack/test-e2e.sh.
  mapfile -t packages < <(printf '%s\n' "${packages[@]}" | grep --invert-match --extended-regexp '^(\./test/(integration|e2e)|$)')
  if [[ ${TEST:-} == true && ${#packages[@]} -gt 0 ]]; then
    go test -C "${CHECKOUT}" -vet=off -timeout=30m "${packages[@]}" || failed+=("the tests of ${name}")
  fi
done
git -C "${CHECKOUT}" diff --exit-code --stat composed HEAD ||
  log::die "the series does not end with what 'make tree' composed"
unvendored=$(series::dependencies | comm -23 - <(echo "${vendored}"))
[[ -z ${unvendored} ]] || log::die "a checkout of upstream would not build, as its vendor/ lacks these; do without them: ${unvendored}"
if (( ${#failed[@]} > 0 )); then
  log::die "these commits are not good on their own: ${failed[*]}"
fi
log::step "all commits are good on their own"
