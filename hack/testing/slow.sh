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

OUT=${TEST_OUT}/slow
# A run gets through far fewer than 1,000 seeds per second, so later runs get new ones.
SEED=${SEED:-${EPOCHSECONDS}000}
NAMES=()
declare -A COMMANDS

suite() {
  NAMES+=("$1")
  COMMANDS[$1]=$2
}

# The shortest suites are first, so that a run finds most failures early.
suite mcp            "make test-mcp"
suite slurm          "make test-slurm"
suite controllers    "make test-controllers"
suite kuberay        "make test-kuberay"
suite ray            "make test-ray"
suite client         "make test-client"
suite swap           "make test-swap"
suite policy-engines "make test-policy-engines"
suite verify         "make verify-all verify-series"
suite lifecycle      "make test-lifecycle"
suite sim            "make test-sim FLAGS='-duration=30m -seed=${SEED}'"
suite model          "make test-fuzz FLAGS='-duration=30m -seed=${SEED}'"
suite e2e-slow       "make test-e2e FOCUS='Dynamic Containers.*Slow'"
suite upstream       "make test-compatibility"
suite gvisor         "make test-gvisor"
suite long           "make test TEST_LONG=true TEST_REQUIRE_ALL=true"
suite vm             "make test-e2e-vm RUNTIME=crun"
suite conformance    "make test-conformance"

slow::has_passed() {
  grep --quiet --no-messages '| passed |' "${OUT}/$1.row"
}

# slow::run runs the suite $1, and saves its row of the table. An interrupted suite has no row.
slow::run() {
  local commit result=passed started=${SECONDS}
  commit=$(git describe --always --dirty --exclude='*')
  # shellcheck disable=SC2016 # The backticks are Markdown.
  local format='| `%s` | %s | %s | %s | %d |\n'
  log::step "$1: ${COMMANDS[$1]} >${OUT}/$1.log"
  rm -f "${OUT}/$1.row"
  # Conformance resumes from its own results, so those must not outlast a change of the code.
  TEST_OUT=${OUT}/$1/${commit} MAKEFLAGS=--no-print-directory \
    bash -c "${COMMANDS[$1]}" </dev/null &>"${OUT}/$1.log" || result=FAILED
  # shellcheck disable=SC2059 # The format is a constant.
  printf "${format}" "${COMMANDS[$1]}" "${result}" "${commit}" "$(date --utc +%F)" $(((SECONDS - started + 59) / 60)) \
    >"${OUT}/$1.row"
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
  for name in "${NAMES[@]}"; do
    cat "${OUT}/${name}.row" 2>/dev/null || echo "| \`${COMMANDS[${name}]}\` | not run | | | |"
  done
}

if [[ $* == --list ]]; then
  printf '%s\n' "${NAMES[@]}"
  exit
fi
for name in "$@"; do
  [[ -v COMMANDS[${name}] ]] || log::die "unknown suite '${name}'; valid suites: ${NAMES[*]}"
done
targets=()
for name in "${@:-${NAMES[@]}}"; do
  read -r _ target _ <<<"${COMMANDS[${name}]}"
  targets+=("${target}")
done
preflight::run test-slow "${targets[@]}"
if cluster::exists; then
  log::die "the local cluster is running, but the suites start their own; run: make down"
fi
mkdir -p "${OUT}"
trap 'exit 130' INT TERM HUP

failed=()
for name in "${@:-${NAMES[@]}}"; do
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
