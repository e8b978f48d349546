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

# Tests advisories.sh with the real govulncheck, on databases that have one invented advisory.
#
# Usage: hack/verify/advisories_test.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
cd "${REPO_ROOT}"

DATABASE=$(mktemp --directory)
trap 'rm -rf "${DATABASE}"' EXIT
IFS=. read -r _ MINOR PATCH < <(version::upstream)

# expect exits unless the check has the exit code $1, and prints the state $2, for the advisories $3
# in the module $4 that the version $5 fixes.
expect() {
  local output code=0
  jq --null-input --arg alias "$3" --arg name "$4" --arg fixed "$5" '{
    id: "GO-0000-0001", modified: "2000-01-01T00:00:00Z", aliases: ($alias | split(" ")), summary: "A bug",
    affected: [{package: {name: $name, ecosystem: "Go"},
      ranges: [{type: "SEMVER", events: [{introduced: "0"}, {fixed: $fixed}]}]}]
  }' >"${DATABASE}/GO-0000-0001.json"
  output=$(hack/verify/advisories.sh "${DATABASE}" 2>&1) || code=$?
  if [[ "${code} $(sed -n 's/ GO-0000-0001 .*//p' <<<"${output}")" != "$1 $2" ]]; then
    log::die "for ${*:3}, expected the exit code $1 and the state '$2', but got ${code}:"$'\n'"${output}"
  fi
}

expect 1 missing CVE-0000-1 k8s.io/kubernetes "1.${MINOR}.$((PATCH + 1))"
expect 1 missing CVE-0000-1 k8s.io/client-go "0.${MINOR}.$((PATCH + 1))"
expect 0 unfixed CVE-0000-1 k8s.io/kubernetes "1.$((MINOR + 1)).0"
expect 0 '' CVE-0000-1 k8s.io/kubernetes "1.${MINOR}.${PATCH}"
for advisory in $(go run ./hack/tree advisories); do
  expect 0 backported "${advisory}" k8s.io/client-go "0.${MINOR}.$((PATCH + 1))"
  expect 1 missing "${advisory}0" k8s.io/client-go "0.${MINOR}.$((PATCH + 1))"
  expect 1 missing "${advisory} CVE-0000-1" k8s.io/client-go "0.${MINOR}.$((PATCH + 1))"
done
