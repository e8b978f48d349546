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

# Runs golangci-lint, configured as upstream has it, on what we add to the composed tree.
#
# Usage: hack/verify-lint.sh [package...]
#
# Packages are folders of the tree, such as ./pkg/kubelet/allocation; without any, all that we change.
#
# Environment:
#   FIX   true to mend what can be mended, in the tree: run 'make save' after it
#
# Two of upstream's linters are left out, as neither is to be had as a module: kubeapilinter (types of the API) and
# sorted (the order of feature gates).

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TREE=${TREE:-${REPO_ROOT}/_output/tree}
GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
CONFIG=${REPO_ROOT}/_output/golangci.yaml

# lint::packages prints the folders of Go files that we add or change.
lint::packages() {
  git -C "${TREE}" diff --name-only --diff-filter=d upstream -- '*.go' | xargs --no-run-if-empty dirname | sort -u | sed 's|^|./|'
}

"${REPO_ROOT}/hack/build.sh" golangci-lint
# Upstream loads its own linters as Go plugins; ours has one of them compiled in.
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
