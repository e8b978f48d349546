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

# Tests which packages lint-go.sh selects. The test runs a copy of the scripts in a small
# repository, with a fake linter that prints its packages.
#
# Usage: hack/verify/lint-go_test.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

WORK=$(mktemp --directory)
trap 'rm -rf "${WORK}"' EXIT
export GIT_CONFIG_GLOBAL=/dev/null GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.com
export TREE=${WORK}/tree GO_OUT=${WORK}/bin

# edit appends a line to each named file, and creates the file if necessary.
edit() {
  local file
  for file in "$@"; do
    mkdir -p "${file%/*}"
    echo line >>"${file}"
  done
}

# commit commits all files of the repository $1.
commit() {
  git -C "$1" add --all
  git -C "$1" commit --quiet --message=test
}

# expect exits unless the target $2 in the repository $1 lints exactly the packages $3.
expect() {
  local got
  got=$("$1/hack/verify/lint-go.sh" "$2" 2>&1 | sed -n 's/^linted://p')
  [[ ${got} == "${3:+ $3}" ]] || log::die "in $1, expected $2 to lint '$3', but got '${got}'"
}

cd "${WORK}"
git init --quiet tree
edit tree/{go.work,hack/golangci.yaml} tree/pkg/{upstream,patched,unsaved}/a.go
commit tree && git -C tree tag upstream
edit tree/pkg/{old,patched,modified,untracked}/a.go
commit tree && git -C tree tag composed
ALL='./pkg/modified ./pkg/old ./pkg/patched ./pkg/untracked'

mkdir bin
cat >bin/golangci-lint <<'END'
#!/bin/sh
echo "linted: $(printf '%s\n' "$@" | grep '^\./' | xargs)"
exit "${LINT_STATUS:-0}"
END
chmod +x bin/golangci-lint

git init --quiet source
edit source/pkg/{old,modified,deleted}/a.go
commit source
mkdir -p source/{_output,hack/verify}
cp --recursive "${REPO_ROOT}"/hack/{lib,testing} source/hack
install <(echo '#!/bin/sh') source/hack/build.sh
sed "s/^BASELINE=.*/BASELINE=$(git -C source rev-parse HEAD)/" "${REPO_ROOT}/hack/verify/lint-go.sh" |
  install /dev/stdin source/hack/verify/lint-go.sh
edit source/pkg/old/README.md
commit source

log::step "without a changed Go file, only the full lint has packages"
expect source tree-changes ''
expect source tree "${ALL}"

log::step "without the baseline, all packages are linted"
git clone --quiet --depth=1 "file://${WORK}/source" shallow
mkdir shallow/_output
expect shallow tree-changes "${ALL}"
# The surrounding repository has the baseline, but is not the history of the archive.
mkdir -p source/_output/archive/_output
git -C source archive HEAD | tar --extract --directory=source/_output/archive
expect source/_output/archive tree-changes "${ALL}"

log::step "commits, the working tree and unsaved edits count as changes"
edit source/pkg/patched/a.go.patch
git -C source rm --quiet pkg/deleted/a.go
commit source
edit source/pkg/{modified,untracked}/a.go tree/pkg/unsaved/a_test.go
expect source tree-changes './pkg/modified ./pkg/patched ./pkg/unsaved ./pkg/untracked'

log::step "a failure of the linter fails each target"
mkdir source/{client,integrations}
for target in client integrations root tree tree-changes; do
  source/hack/verify/lint-go.sh "${target}" >/dev/null
  if LINT_STATUS=1 source/hack/verify/lint-go.sh "${target}" &>/dev/null; then
    log::die "expected the target ${target} to fail"
  fi
done
