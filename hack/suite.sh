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

# Builds what a suite needs, and runs its script. 'make test-<suite>' calls this script.
#
# Usage: hack/suite.sh suite [argument of the suite's script...]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

[[ -v REQUIREMENTS[test-${1:-}] ]] || log::die "'${1:-}' is not a suite in hack/testing/suites.sh"
script=${REPO_ROOT}/hack/testing/$1.sh
if [[ ! -e ${script} ]]; then
  script=${script%.sh}/run.sh
fi
[[ -x ${script} ]] || log::die "hack/testing/$1.sh or $1/run.sh must exist and be executable"

read -ra targets <<<"${SUITE_BUILDS[$1]:-}"
if (( ${#targets[@]} > 0 )); then
  "${REPO_ROOT}/hack/build.sh" "${targets[@]}"
fi
exec "${script}" "${@:2}"
