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

# Fails if upstream has a later patch release than the pinned one, and the table in SECURITY.md
# lacks it. An advisory can reach Go's vulnerability database weeks after its release.
#
# Usage: hack/verify/releases.sh <address of upstream's Git repository>

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

(( $# == 1 )) || log::die "usage: $0 <address of upstream's Git repository>"

pinned=$(version::upstream)
# The pattern omits release candidates.
patches=$(git ls-remote --tags --refs -- "$1" | sed -nE "s,.*\srefs/tags/${pinned%.*}\.([0-9]+)$,\1,p" | sort -n)
grep --quiet --line-regexp "${pinned##*.}" <<<"${patches}" ||
  log::die "$1 lacks the tag ${pinned}; pass the address of the Kubernetes repository"

unlisted=()
for patch in ${patches}; do
  release=${pinned%.*}.${patch}
  if (( patch > ${pinned##*.} )) && ! grep --quiet --fixed-strings "| ${release} |" "${REPO_ROOT}/SECURITY.md"; then
    unlisted+=("${release}")
  fi
done
if (( ${#unlisted[@]} > 0 )); then
  log::die "SECURITY.md lacks ${unlisted[*]}; move to the latest release, or add each with its advisories to the table"
fi
log::step "SECURITY.md lists every release after ${pinned}"
