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

# Verifies that each commit of the series applies to upstream with 'git am' and builds. After each
# commit, the script type-checks kube-apiserver, the kubelet and the changed packages, including
# their tests. Takes about 20 CPU-seconds per commit.
#
# Usage: hack/verify/series.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

SERIES=${REPO_ROOT}/_output/series
CHECKOUT=${SERIES}/checkout
# Ignore the user's git hooks and signing configuration.
export GIT_COMMITTER_NAME=verify-series GIT_COMMITTER_EMAIL=verify-series@localhost
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1

# series::packages prints the directories of the Go files that the last commit changes.
series::packages() {
  git -C "${CHECKOUT}" diff --name-only --diff-filter=d HEAD~ -- '*.go' |
    xargs --no-run-if-empty dirname | sort -u | sed 's|^|./|'
}

cd "${REPO_ROOT}"
go run ./hack/tree series
trap 'rm -rf "${CHECKOUT}"' EXIT
git -c advice.detachedHead=false clone --quiet --shared --branch upstream "${TREE}" "${CHECKOUT}"

failed=()
for patch in "${SERIES}"/*.patch; do
  name=$(basename "${patch}" .patch)
  git -C "${CHECKOUT}" am --quiet "${patch}"
  mapfile -t packages < <(series::packages)
  log::step "${name}: ${#packages[@]} packages"
  GOGC=${COMPILER_GOGC} go run -C "${CHECKOUT}" ./test/typecheck --platform=linux/amd64 \
    ./cmd/kube-apiserver ./cmd/kubelet "${packages[@]}" || failed+=("${name}")
done
git -C "${CHECKOUT}" diff --exit-code --stat composed HEAD ||
  log::die "the result of applying the series differs from the composed tree"
if (( ${#failed[@]} > 0 )); then
  log::die "these commits failed verification: ${failed[*]}"
fi
log::step "all commits passed verification"
