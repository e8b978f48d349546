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

# Lists the advisories for the Kubernetes modules that go.mod pins. Fails if one has a fix for that
# minor version, unless hack/tree/series.yaml has a backport of it. A scan of the composed tree
# skips these modules, because they have no version there.
#
# Usage: hack/verify/advisories.sh <directory with OSV files>

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
cd "${REPO_ROOT}"

(( $# == 1 )) || log::die "usage: $0 <directory with OSV files>"
deps::built govulncheck

mapfile -t modules < <(sed -nE 's/^\s+(k8s\.io\/\S+) (v\S+).*/\1@\2/p' go.mod)
backports=$(go run ./hack/tree advisories)
found=$("${GO_OUT}/govulncheck" -mode=query -db="file://$1" -format=json "${modules[@]}" |
  jq --raw-output --arg version "$(version::upstream)" --arg backports "${backports}" \
    --from-file hack/verify/advisories.jq)
if [[ -n ${found} ]]; then
  echo "${found}"
fi
log::step "$(grep --count . <<<"${found}" || true) advisories for ${#modules[@]} Kubernetes modules"
if grep --quiet '^missing ' <<<"${found}"; then
  log::die "move to the release with the missing fixes, or backport them; see docs/development/contributing.md"
fi
