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

# Gives the current commit the two tags of a release, and prints the command that pushes them:
#
#   v1.37.3+dynamic.N   the version, which starts the release workflow
#   client/v0.N.0       the version of the Go module in client. Go finds the versions of a module in
#                       a subdirectory only by tags that start with that directory.
#
# Usage: hack/tag-release.sh [--check]
#
# --check creates nothing, and fails unless the commit has both tags.
#
# Environment:
#   KUBE_GIT_VERSION   the version (default: from go.mod and build/version-suffix)

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "${REPO_ROOT}"

[[ $* =~ ^(--check)?$ ]] || log::die "usage: hack/tag-release.sh [--check]"
preflight::run check:clone
version=${KUBE_GIT_VERSION:-$(version::default)}
[[ ${version} =~ ^v[^+]+\+dynamic\.([1-9][0-9]*)$ ]] ||
  log::die "the version '${version}' must end with +dynamic.N; fix build/version-suffix or KUBE_GIT_VERSION"
tags=("${version}" "client/v0.${BASH_REMATCH[1]}.0")

head=$(git rev-parse HEAD) missing=()
for tag in "${tags[@]}"; do
  if ! commit=$(git rev-parse --quiet --verify "refs/tags/${tag}^{commit}"); then
    missing+=("${tag}")
  elif [[ ${commit} != "${head}" ]]; then
    # Go's checksum database retains the first content of a version, so a tag must never move.
    log::die "the tag ${tag} belongs to another commit; increase the number in build/version-suffix"
  fi
done
if [[ $* == --check ]]; then
  (( ${#missing[@]} == 0 )) || log::die "the commit lacks these tags: ${missing[*]}; run: hack/tag-release.sh"
  exit
fi

[[ -z $(git status --porcelain) ]] || log::die "the working tree has uncommitted changes; commit them first"
for tag in "${missing[@]}"; do
  git tag --message="Dynamic Containers ${version}" "${tag}"
done
log::step "to start the release, run: git push --atomic origin ${tags[*]}"
