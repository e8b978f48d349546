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

# Reads the declarations in hack/testing/suites.sh.

# shellcheck disable=SC2034 # The scripts that source this file use its variables.

# For each suite, its targets for hack/build.sh.
declare -A SUITE_BUILDS=()
# The names of the slow suites in order, and the command of each.
SLOW_SUITES=()
declare -A SLOW_COMMANDS=()

# slow_suite makes 'make test-slow' run the make command $2 under the name $1.
slow_suite() {
  SLOW_SUITES+=("$1")
  SLOW_COMMANDS[$1]=$2
}

# suite declares the suite $1. The Makefile reads the description $2, and the rest are options.
suite() {
  local name=$1 option
  needs "test-${name}" build
  for option in "${@:3}"; do
    case "${option}" in
      --needs=*) needs "test-${name}" "${option#*=}" ;;
      --builds=*) SUITE_BUILDS[${name}]=${option#*=} ;;
      --slow) slow_suite "${name}" "make test-${name}" ;;
      --slow=*) slow_suite "${name}" "make test-${name} ${option#*=}" ;;
      *) log::die "suite ${name} has the unknown option '${option}'; fix hack/testing/suites.sh" ;;
    esac
  done
}

source "${REPO_ROOT}/hack/testing/suites.sh"
