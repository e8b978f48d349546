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

# Checks the Go packages that differ from the last commit, including unsaved edits in the composed
# tree: runs gofmt, go vet and their unit tests. If the kubelet differs, also runs a few seeds of
# the simulator. Needs neither root nor a cluster.
#
# Usage: hack/testing/quick.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/changes.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
cd "${REPO_ROOT}"
export GOGC=${COMPILER_GOGC}
# Without these variables, the tests that need a cluster skip themselves.
unset CLIENT_KUBECONFIG DOCS_KUBECONFIG LOCAL_UP_CLUSTER

# quick::check runs gofmt and go vet on the packages in directory $1 that the other arguments name.
quick::check() {
  local unformatted
  cd "$1"
  shift
  log::step "running gofmt and go vet in ${PWD#"${REPO_ROOT}/"}: $*"
  unformatted=$(find "$@" -maxdepth 1 -name '*.go' -print0 | xargs -0 gofmt -l)
  if [[ -n ${unformatted} ]]; then
    log::die "files are not formatted; in ${PWD}, run: gofmt -w ${unformatted//$'\n'/ }"
  fi
  go vet "$@"
  cd "${REPO_ROOT}"
}

# quick::is_composed returns true if the tree has the current overlay file or patch $1.
quick::is_composed() {
  local hash
  [[ -f $1 ]] || return 0
  case $1 in
    *.patch) hash=$(sed -nE '/^index /{s/.*\.\.([0-9a-f]+).*/\1/p; q}' "$1") ;;
    *) hash=$(git hash-object "$1") ;;
  esac
  [[ $(git -C "${TREE}" rev-parse --quiet --verify "composed:${1%.patch}") == "${hash}"* ]]
}

unsaved=
if [[ -f ${TREE}/go.work ]]; then
  unsaved=$(changes::files "${TREE}" composed)
fi
changes=$(changes::files . HEAD)
saved=$(grep -E "${OVERLAY}" <<<"${changes}" || true)
# Composing rejects a tree with unsaved edits, so such a tree is tested as it is.
if [[ -n ${unsaved} ]]; then
  for file in ${saved}; do
    quick::is_composed "${file}" ||
      log::die "${file} is not in the composed tree, which has unsaved edits; run: make save tree"
  done
elif [[ -n ${saved} ]]; then
  go run ./hack/tree compose
fi
# Unlike the check of each package, this also covers go.mod and the importers of a deleted package.
if grep --quiet -E '^(client|integrations)/' <<<"${changes}"; then
  log::step "running go vet: client, integrations"
  go vet -C client ./...
  go vet -C integrations ./...
fi
mapfile -t in_tree < <(printf '%s\n' "${unsaved}" "${saved}" | changes::packages "${TREE}")
mapfile -t in_place < <(grep -vE "${OVERLAY}" <<<"${changes}" | changes::packages .)
if (( ${#in_tree[@]} + ${#in_place[@]} == 0 )); then
  log::step "no Go package differs from the last commit, so nothing was tested"
  exit
fi

# These packages, such as the client's, belong to several modules.
for package in "${in_place[@]}"; do
  quick::check "${package}" .
  (go::apply_race && go test -C "${package}" -short -vet=off .)
done

if (( ${#in_tree[@]} > 0 )); then
  quick::check "${TREE}" "${in_tree[@]}"
  mapfile -t unit < <(printf '%s\n' "${in_tree[@]}" | grep -vE '^\./test/(e2e|integration|dynamic_sim)')
  if (( ${#unit[@]} > 0 )); then
    hack/testing/unit.sh "${unit[@]}"
  fi
  if grep --quiet -E ' \./(pkg/kubelet|pkg/volume|test/dynamic_sim)' <<<" ${in_tree[*]}"; then
    hack/build.sh dynamic_sim dynamic_sim_upstream
    hack/testing/sim.sh -duration=10s
  fi
  if [[ " ${in_tree[*]} " == *" ./test/dynamic_sim "* ]]; then
    (cd "${TREE}/test/dynamic_sim" && "${GO_OUT}/dynamic_sim.test" -test.skip='^TestSimulation$' \
      -upstream="${GO_OUT}/dynamic_sim_upstream.test")
  fi
fi
log::step "passed"
