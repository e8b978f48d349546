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

# Runs the spec fuzzer in test/dynamic_fuzz. It adds random containers and volumes to pods on the
# local cluster, removes them, and checks that the rest of each pod is unharmed. If the cluster is
# not running, the script starts it and stops it afterward.
#
# Usage: hack/testing/fuzz.sh [flag...]
#
#   -duration=3m   how long to keep creating pods
#   -seed=1        seed of the first pod; incremented for each later pod
#   -replay=FILE   run only the batch in FILE
#   -timeout=2m    how long a check can fail before that is a violation
#   -shrink=5m     how long to shrink a batch that causes a violation
#
# The run stops at the first violation. _output/test/fuzz then contains a file for -replay, the
# test log (fuzz.log) and the component logs.
#
# Writes a JUnit report to _output/test/fuzz.xml.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

flags=()
for flag in "$@"; do
  # The test runs in another directory.
  if [[ ${flag} =~ ^--?replay=(.+)$ ]]; then
    flag=-replay=$(realpath "${BASH_REMATCH[1]}")
  fi
  flags+=("${flag}")
done
# Without the other feature gates, the API server drops some of the generated fields.
gates=$(printf '%s=true,' DynamicContainers DynamicNodeLocalEphemeralVolumes AtomicWriteVolumeUserFields \
  ContainerStopSignals EmptyDirVolumeMode GRPCContainerProbeTLS H2CContainerProbe VolumeBindMountOptions)
cluster::exists || export FEATURE_GATES=${FEATURE_GATES:-${gates%,}}
deps::built dynamic_fuzz.test gotestsum
cluster::use
mkdir -p "${TEST_OUT}/fuzz"
cd "${TEST_OUT}/fuzz"
log::step "adding and removing random containers and volumes"
if ! LOCAL_UP_CLUSTER=${CLUSTER} gotest::run_binary fuzz dynamic_fuzz -test.timeout=0 "${flags[@]}" &>fuzz.log; then
  cluster::get '.components[].log // empty' | xargs --no-run-if-empty --delimiter='\n' cp --target-directory=. || true
  grep -E '_test\.go:[0-9]+: ' fuzz.log | awk '!seen[$0]++' | cut -c 1-1000 >&2 || tail -n 20 fuzz.log >&2
  log::die "the fuzzer failed; see its batch and the component logs in ${PWD}"
fi
grep -h ' containers accepted, ' fuzz.log || true
