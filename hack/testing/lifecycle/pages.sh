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

# Runs the shell code blocks of the operations pages, for hack/testing/lifecycle/run.sh.

PAGE=${REPO_ROOT}/docs/operations/install.md

# page::extract writes each shell block to the file '<heading> <number>' in ${OUT}/blocks. The
# number counts the blocks under that heading.
page::extract() {
  mkdir -p "${OUT}/blocks"
  awk -v directory="${OUT}/blocks" '
    /^ *```$/ { file = "" }
    file { print substr($0, column) >file; next }
    sub(/^#+ /, "") { heading = $0 }
    /^ *```shell$/ { file = directory "/" heading " " ++count[heading]; column = index($0, "`") }' "${PAGE}"
}

# page::try runs block $3 (default: 1) under the heading $2. $1 is a node, or 'workstation'.
page::try() {
  local block="$2 ${3:-1}" commands
  commands=$(cat "${OUT}/blocks/${block}") || log::die "the pages have no shell block '${block}'"
  echo "${block}" >>"${OUT}/blocks-run.txt"
  if [[ $1 == workstation ]]; then
    env --chdir="${OUT}/workstation" bash -o errexit -o nounset -o pipefail -c "${commands}"
  else
    node::shell "$1" "${commands}"
  fi
}

# page::run is page::try, but logs the output to a file, and exits if a command fails.
page::run() {
  log::step "  $1: ${*:2}"
  logged "${OUT}/commands/${EPOCHSECONDS} $*.log" page::try "$@"
}

# page::verify_references exits unless the script $1 names exactly the blocks of the pages. Unlike
# page::verify_coverage, it does not need a run of the suite.
page::verify_references() {
  local call="page::(run|try) [^ ]+ '([^']+)'"
  diff <(find "${OUT}/blocks" -type f -printf '%f\n' | sort) \
    <(sed -nE "s/.*${call} ([0-9]+)( .*)?$/\2 \3/p; s/.*${call}.*/\2 1/p" "$1" | sort --unique) ||
    log::die "the shell blocks of the pages (<) differ from those that $1 runs (>); update that script"
}

# page::verify_coverage exits if the pages have a block that the suite has not run.
page::verify_coverage() {
  diff <(find "${OUT}/blocks" -type f -printf '%f\n' | sort) <(sort --unique "${OUT}/blocks-run.txt") ||
    log::die "these code blocks did not run; add them to hack/testing/lifecycle/run.sh"
}
