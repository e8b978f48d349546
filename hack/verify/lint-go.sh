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

# Runs golangci-lint with upstream's configuration, on tests too. The linters kubeapilinter and
# sorted are disabled, because they are not available as Go modules.
#
# Usage: hack/verify/lint-go.sh target...
#
# Targets:
#   client, integrations   the module in that directory
#   root                   hack and build, apart from the separate modules in hack/tools
#   tree                   the lines that the overlay adds to the composed tree
#   tree-changes           the same, but only in the packages that differ from the commit BASELINE.
#                          If the repository lacks that commit, this target is the same as tree.
#
# Environment:
#   FIX   true applies the linter's fixes; run 'make save' afterward

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/changes.sh"
cd "${REPO_ROOT}"

# A commit that passed the target tree. To lint fewer packages, advance it to a later one that does.
BASELINE=06c46976003ce1dc04aa5c7302eabb673c0b7406
CONFIG=${REPO_ROOT}/_output/golangci.yaml

# lint::write_config adapts upstream's configuration, which loads the custom linters as Go plugins.
# This build has logcheck compiled in instead.
lint::write_config() {
  sed -e '/^      sorted:$/,/^    depguard:$/{/^    depguard:$/!d}' -e '/^    - sorted$/d; /^    - kubeapilinter$/d' \
    -e 's|^        path: _output/local/bin/logcheck.so$|        type: module|' \
    "${TREE}/hack/golangci.yaml" >"${CONFIG}"
}

# lint::run runs the linter in the directory $1 with the remaining arguments. The linter compiles
# with the GOFLAGS of the other scripts, and therefore shares their build cache.
lint::run() {
  # The linter holds the syntax of many packages in memory, so it cannot afford the compiler's GOGC.
  # It has no timeout, because 'make test' runs it at the lowest priority. Its lock is for the whole
  # machine, so a run in another clone would make this one fail.
  env --chdir="$1" --unset=GOGC "${GO_OUT}/golangci-lint" run --config="${CONFIG}" \
    --timeout=0 --allow-parallel-runners --fix="${FIX:-false}" "${@:2}"
}

# lint::tree_packages lints the packages of the composed tree that own the Go files among the paths
# $1. A path can also be that of the file's patch.
lint::tree_packages() {
  local packages
  mapfile -t packages < <(grep -E "${OVERLAY}.*\.go(\.patch)?$" <<<"$1" | changes::packages "${TREE}")
  log::step "selected ${#packages[@]} packages"
  # Without a package, the linter would check all of Kubernetes.
  (( ${#packages[@]} > 0 )) || return 0
  lint::run "${TREE}" --new-from-rev=upstream "${packages[@]}"
}

lint::tree() {
  local files
  files=$(changes::files "${TREE}" upstream) && lint::tree_packages "${files}"
}

lint::tree-changes() {
  local files
  if ! repo::is_clone || ! git cat-file -e "${BASELINE}^{commit}" 2>/dev/null; then
    log::warn "linting all packages of the overlay, because the history lacks the commit ${BASELINE:0:8};" \
      "to lint only those that differ from it, use a clone with the full history"
    lint::tree
    return
  fi
  files=$(changes::files . "${BASELINE}" && changes::files "${TREE}" composed) && lint::tree_packages "${files}"
}

lint::client() { lint::run client; }

lint::integrations() { lint::run integrations; }

lint::root() { lint::run .; }

TARGETS='client integrations root tree tree-changes'
(( $# > 0 )) || log::die "name one or more targets: ${TARGETS}"
for target in "$@"; do
  [[ ${target} =~ ^(${TARGETS// /|})$ ]] || log::die "unknown target '${target}'; valid targets: ${TARGETS}"
done
deps::tree
hack/build.sh golangci-lint
lint::write_config
trap 'exit 130' INT
failed=()
for target in "$@"; do
  log::step "linting ${target}"
  "lint::${target}" || failed+=("${target}")
done
if (( ${#failed[@]} > 0 )); then
  log::die "the linter failed; to repeat it, run: hack/verify/lint-go.sh ${failed[*]}"
fi
