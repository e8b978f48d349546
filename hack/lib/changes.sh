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

# Functions that find the files and Go packages that differ from a git revision.

# Matches the paths that the overlay can change.
# shellcheck disable=SC2034 # The scripts that source this file use it.
OVERLAY='^(api|cmd|pkg|plugin|staging|test)/'

# changes::files prints the files in the working tree of the git repository $1 that differ from
# revision $2, including untracked and deleted ones.
changes::files() {
  git -C "$1" diff --name-only --no-renames "$2" -- && git -C "$1" ls-files --others --exclude-standard
}

# changes::packages reads paths of files in directory $1, and prints the Go packages that own them.
changes::packages() {
  local dir
  sed -E 's|^|./|; s|/testdata/.*|/|; s|/[^/]*$||' | sort --unique | while IFS= read -r dir; do
    if compgen -G "$1/${dir}/*.go" >/dev/null; then
      echo "${dir}"
    fi
  done
}
