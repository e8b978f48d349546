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

# Checks the vocabulary and the line length of documentation, comments and messages with Vale. The
# rules are in hack/tools/vale/styles.
#
# Usage: hack/verify-prose.sh [file...]
#
# Without arguments, the script checks all text that this project wrote.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}

"${REPO_ROOT}/hack/build.sh" vale
files=("$@")
for file in "$@"; do
  # Vale treats an argument that is not a file as the text to check.
  [[ -f ${file} ]] || log::die "file not found: ${file}"
done
if (( $# == 0 )); then
  cd "${REPO_ROOT}"
  # Skip generated patches and files, because they contain upstream's text.
  while IFS= read -r -d '' file; do
    if [[ -f ${file} ]] && ! grep --quiet -e '^Generated-by:' -e '^// Code generated ' "${file}"; then
      files+=("${file}")
    fi
  done < <(git ls-files -z --cached --others --exclude-standard -- \
    '*.md' '*.go' '*.sh' '*.yaml' '*.json' '*.patch' '*Dockerfile' 'hack/*.txt' Makefile)
fi
"${GO_OUT}/vale" --no-global --config="${REPO_ROOT}/hack/tools/vale/.vale.ini" --output=line "${files[@]}"
