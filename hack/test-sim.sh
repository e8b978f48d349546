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

# Runs the kubelet simulator in test/dynamic_sim. It needs neither a cluster nor root.
#
# Usage: hack/test-sim.sh [flag...]
#
#   -duration=0    how long to run new seeds; by default, a fixed number of seeds runs
#   -seed=1        seed of the first trace; incremented for each later trace
#   -replay=FILE   run only the trace in FILE, and print its timeline
#   -kubelet-v=0   with -replay, add the kubelet's log at this verbosity to the timeline
#
# Writes a shrunk trace for each new violation to _output/test/sim, and a JUnit report to
# _output/test/sim.xml.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/gotest.sh
source "${REPO_ROOT}/hack/lib/gotest.sh"

flags=()
for flag in "$@"; do
  # Use an absolute path, because the test runs in another directory.
  case "${flags[*]: -1}:${flag}" in
    *:-replay=*|*:--replay=*) flags+=(-test.run=TestSimulation "-replay=$(realpath "${flag#*=}")") ;;
    -replay:*|--replay:*) flags+=("$(realpath "${flag}")" -test.run=TestSimulation) ;;
    *) flags+=("${flag}") ;;
  esac
done
mkdir -p "${TEST_OUT}/sim"
log::step "simulating the kubelet"
cd "${TREE}/test/dynamic_sim"
gotest::run_binary sim dynamic_sim -output-dir="${TEST_OUT}/sim" "${flags[@]}"
