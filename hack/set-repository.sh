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

# Sets the repository's public address and its contacts. The address is stored as the module path in
# go.mod. This script updates everything that has to repeat it, and you can run it again.
#
# Usage: hack/set-repository.sh github.com/<organization>/<name> <security email> <GitHub user>...

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
cd "${REPO_ROOT}"

[[ ${1:-} =~ ^github\.com/[A-Za-z0-9-]+/[A-Za-z0-9._-]+$ ]] ||
  log::die "the address must have the form github.com/<organization>/<name>, not '${1:-}'"
[[ ${2:-} =~ ^[A-Za-z0-9._+-]+@[A-Za-z0-9.-]+$ ]] ||
  log::die "the security contact must be an email address, not '${2:-}'"
[[ ${*:3} =~ ^[A-Za-z0-9][A-Za-z0-9\ -]*$ ]] ||
  log::die "the owners must be one or more GitHub user names, not '${*:3}'"
new=$1 old=$(sed -n 's/^module //p' go.mod)

# Skip the annotation keys and the paths on nodes that also contain the project's name.
git grep -z --files-with-matches --fixed-strings "${old}" -- '*.go' '*.md' '*go.mod' ':!hack/tree' |
  xargs -0 sed -i -E "s#(^|[ \"=\`])${old//./\\.}/(client|hack|integrations)\b#\1${new}/\2#g"
go mod edit -module="${new}"
gofmt -w client integrations
sed -i "s#^go install .*#go install ${new}/client/cmd/kubectl-dynamic@latest#" README.md client/README.md
sed -i "s#homepage: .*#homepage: https://${new}#" build/krew.yaml
sed -i "s#^Security contact: .*#Security contact: <$2>#" SECURITY.md
owners=${*:3}
sed -i -E "s/^(approvers|reviewers): .*/\1: [${owners// /, }]/" OWNERS
log::step "the address is now ${new}; review the changes with 'git diff', and commit them"
