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

# Runs the kubelet simulator in test/dynamic_sim. Only -runtime needs a cluster and root.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

usage() {
  cat <<END
Usage:
  hack/testing/sim.sh                                   run fixed seeds and the simulator's own tests
  hack/testing/sim.sh [-duration=5m] [-seed=1]          run consecutive seeds for the duration
  hack/testing/sim.sh -replay=FILE [-kubelet-v=LEVEL]   print a trace's timeline and the kubelet's log
  hack/testing/sim.sh -runtime                          compare the fake runtime with containerd

The trace of each new violation is saved in _output/test/sim. See test/dynamic_sim/README.md.
END
}

if [[ $* == -runtime ]]; then
  cluster::use
  # The kubelet would delete the sandboxes of the tests.
  "${CLUSTER}" stop kubelet
  gotest::run_binary sim-runtime dynamic_sim -test.run=TestRuntimeContract \
    -runtime-endpoint="$(cluster::get .runtimeEndpoint)" -cgroup-parent="$(cluster::get .cgroupRoot)"
  exit
fi

flags=(-output-dir="${TEST_OUT}/sim" -upstream="${GO_OUT}/dynamic_sim_upstream.test")
for flag in "$@"; do
  if [[ ${flag} =~ ^--?(duration=([0-9.]+[hms])+|(seed|kubelet-v)=[0-9]+)$ ]]; then
    flags+=("${flag}")
  elif [[ ${flag} =~ ^--?replay=(.+)$ ]]; then
    # Use an absolute path, because the test runs in another directory.
    flags+=(-replay="$(realpath --canonicalize-missing "${BASH_REMATCH[1]}")")
  elif [[ ${flag} =~ ^--?h(elp)?$ ]]; then
    usage
    exit
  else
    usage >&2
    log::die "invalid flag: ${flag}"
  fi
done
deps::built dynamic_sim.test dynamic_sim_upstream.test
mkdir -p "${TEST_OUT}/sim"
log::step "simulating the kubelet"
cd "${TREE}/test/dynamic_sim"
if (( $# > 0 )); then
  exec "${GO_OUT}/dynamic_sim.test" -test.run='^TestSimulation$' -test.v "${flags[@]}"
fi
gotest::run_binary sim dynamic_sim "${flags[@]}"
