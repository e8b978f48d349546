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

# Runs golangci-lint with upstream's configuration on the code that the overlay adds.
#
# Usage: hack/verify-lint.sh [package...]
#
# A package is a directory in the composed tree, such as ./pkg/kubelet/allocation. The default is
# every package that the overlay changes.
#
# Environment:
#   FIX   true applies automatic fixes to the tree; run 'make save' afterward
#
# Two of upstream's linters are disabled because they are not available as Go modules: kubeapilinter
# (API types) and sorted (feature gate order).

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TREE=${TREE:-${REPO_ROOT}/_output/tree}
GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
CONFIG=${REPO_ROOT}/_output/golangci.yaml

# lint::packages prints the directories of the Go files that the overlay adds or changes.
lint::packages() {
  git -C "${TREE}" diff --name-only --diff-filter=d upstream -- '*.go' | xargs --no-run-if-empty dirname | sort -u | sed 's|^|./|'
}

"${REPO_ROOT}/hack/build.sh" golangci-lint
# Upstream loads its custom linters as Go plugins. This build has logcheck compiled in instead.
sed -e '/^      sorted:$/,/^    depguard:$/{/^    depguard:$/!d}' \
  -e '/^    - sorted$/d; /^    - kubeapilinter$/d' \
  -e 's|^        path: _output/local/bin/logcheck.so$|        type: module|' "${TREE}/hack/golangci.yaml" >"${CONFIG}"

packages=("$@")
if (( ${#packages[@]} == 0 )); then
  mapfile -t packages < <(lint::packages)
fi
cd "${TREE}"
log::step "linting ${#packages[@]} packages"
"${GO_OUT}/golangci-lint" run --config="${CONFIG}" --new-from-rev=upstream ${FIX:+--fix} "${packages[@]}"
