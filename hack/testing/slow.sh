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

# Runs the suites that 'make test' omits, one after the other, even if one fails. Then prints a
# table with each suite's commit, result and duration, and fails unless those suites have passed.
#
# Usage: hack/testing/slow.sh [--list | suite...]
#
# Without arguments, the script runs every suite that has not passed yet, so an interrupted run
# resumes. To start over, delete _output/test/slow. A suite that you name always runs.
#
# Environment:
#   SEED   the first seed of the simulator and the spec fuzzer (default: from the current time, so
#          that no run repeats the seeds of another). The table shows the seed.
#
# Writes the table to _output/test/slow/results.md, and each suite's log and reports next to it.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
cd "${REPO_ROOT}"

# The table must show exactly what has run.
unset FLAGS FOCUS KUBE_TEST_ARGS TEST_GROUPS WHAT

OUT=${TEST_OUT}/slow
# A run gets through far fewer than 1,000 seeds per second, so later runs get new ones.
SEED=${SEED:-${EPOCHSECONDS}000}
for name in "${SLOW_SUITES[@]}"; do
  SLOW_COMMANDS[${name}]=${SLOW_COMMANDS[${name}]//@SEED@/${SEED}}
done

slow::has_passed() {
  grep --quiet --no-messages '| passed |' "${OUT}/$1.row"
}

# slow::run runs the suite $1, and saves its row of the table. An interrupted suite has no row.
slow::run() {
  local commit result=passed started=${SECONDS}
  commit=$(git describe --always --dirty --exclude='*')
  # shellcheck disable=SC2016 # The backticks are Markdown.
  local format='| `%s` | %s | %s | %s | %d |\n'
  log::step "$1: ${SLOW_COMMANDS[$1]} >${OUT}/$1.log"
  rm -f "${OUT}/$1.row"
  # Conformance resumes from its own results, so those must not outlast a change of the code.
  TEST_OUT=${OUT}/$1/${commit} MAKEFLAGS=--no-print-directory \
    bash -c "${SLOW_COMMANDS[$1]}" </dev/null &>"${OUT}/$1.log" || result=FAILED
  # shellcheck disable=SC2059 # The format is a constant.
  printf "${format}" "${SLOW_COMMANDS[$1]}" "${result}" "${commit}" "$(date --utc +%F)" \
    $(((SECONDS - started + 59) / 60)) >"${OUT}/$1.row"
  log::step "$1: ${result}"
  # A failed suite can leave its cluster behind.
  if cluster::exists; then
    logged "${OUT}/down.log" "${CLUSTER}" down
  fi
}

slow::table() {
  local name
  echo '| Suite | Result | Commit | Date | Minutes |'
  echo '|---|---|---|---|---|'
  for name in "${SLOW_SUITES[@]}"; do
    cat "${OUT}/${name}.row" 2>/dev/null || echo "| \`${SLOW_COMMANDS[${name}]}\` | not run | | | |"
  done
}

if [[ $* == --list ]]; then
  printf '%s\n' "${SLOW_SUITES[@]}"
  exit
fi
for name in "$@"; do
  [[ -v SLOW_COMMANDS[${name}] ]] || log::die "unknown suite '${name}'; valid suites: ${SLOW_SUITES[*]}"
done
targets=()
for name in "${@:-${SLOW_SUITES[@]}}"; do
  read -r _ target _ <<<"${SLOW_COMMANDS[${name}]}"
  targets+=("${target}")
done
preflight::run test-slow "${targets[@]}"
if cluster::exists; then
  log::die "the local cluster is running, but the suites start their own; run: make down"
fi
mkdir -p "${OUT}"
trap 'exit 130' INT TERM HUP

failed=()
for name in "${@:-${SLOW_SUITES[@]}}"; do
  if (( $# > 0 )) || ! slow::has_passed "${name}"; then
    slow::run "${name}"
  fi
  slow::has_passed "${name}" || failed+=("${name}")
  slow::table >"${OUT}/results.md"
done
cat "${OUT}/results.md"
if (( ${#failed[@]} > 0 )); then
  log::die "these suites failed: ${failed[*]}; their logs are in ${OUT}"
fi
