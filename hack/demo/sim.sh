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

# Prints the simulator's timeline of an addition, a deferral and a removal. Needs no privileges.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

TRACE=test/dynamic_sim/testdata/demo.yaml

deps::built dynamic_sim.test
output=$("${GO_OUT}/dynamic_sim.test" -test.run='^TestSimulation$' -test.v -replay="${REPO_ROOT}/${TRACE}") ||
  log::die "the simulation failed:"$'\n'"${output}"

cat <<END

This demo runs the real kubelet code, but the container runtime, the API server and the clock are
simulated. No container runs, and the times are not measurements. The node has 4 CPUs.

  10 s  Addition: the user adds the container "small" to the running Pod "web".
  20 s  Deferral: the container "large" does not fit, so it stays Unallocated.
  30 s  Removal: the user removes "small". After "small" terminates, "large" starts.

Each line has its source: the user, the kubelet, the Pod's cgroup, a call to the runtime (cri), the
runtime, or the Pod's status. cpu=500m/1000m means the request and the limit.
END
# Omit the trace's assertions and the final cleanup, and start a paragraph at each user operation.
awk '
  /end of the trace/ { exit }
  $1 !~ /^[0-9.]+s$/ || /op: expect/ { next }
  $2 == "user" || !lines++ { print "" }
  { print substr($0, 9) }' <<<"${output}"
cat <<END

To try your own steps, edit a copy of ${TRACE}, and run:
  make test-sim FLAGS=-replay=<file>
For real containers, run 'make demo' as root, or 'make kind-up' with Docker.
END
