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

# Tests releases.sh on a local repository.
#
# Usage: hack/verify/releases_test.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

WORK=$(mktemp --directory)
trap 'rm -rf "${WORK}"' EXIT
export GIT_CONFIG_GLOBAL=/dev/null GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com

# tag creates annotated tags, as upstream does.
tag() {
  local name
  for name in "$@"; do
    git -C upstream tag --message=release "${name}"
  done
}

# expect exits unless the check of the repository $1 has the exit code $2, and prints the text $3.
expect() {
  local output code=0
  output=$(overlay/hack/verify/releases.sh "$1" 2>&1) || code=$?
  if [[ ${code} != "$2" || ${output} != *"$3"* ]]; then
    log::die "expected the exit code $2 and '$3', but got ${code}:"$'\n'"${output}"
  fi
}

mkdir "${WORK}/overlay"
env --chdir="${REPO_ROOT}" cp --recursive --parents hack/{lib,testing/suites.sh,verify/releases.sh} "${WORK}/overlay"
cd "${WORK}"
printf '\tk8s.io/kubernetes v1.37.3\n' >overlay/go.mod
printf '| v1.37.4 | None |\n\nThe table lacks v1.37.10.\n' >overlay/SECURITY.md
git init --quiet upstream
git -C upstream commit --quiet --allow-empty --message=test

expect missing 128 'does not appear to be a git repository'
expect upstream 1 'lacks the tag v1.37.3'
tag v1.36.9 v1.37.2 v1.37.3 v1.37.4 v1.37.5-rc.0 v1.38.5
expect upstream 0 'lists every release'
tag v1.37.10 v1.37.40
expect upstream 1 'SECURITY.md lacks v1.37.10 v1.37.40;'
