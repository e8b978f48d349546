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

# Compares the control plane with that of unpatched Kubernetes, for generated pods that never use
# pods/dynamic. Needs neither a cluster nor root. See test/dynamic_controlplane.
#
# Usage: hack/testing/control-plane.sh [-seed=1] [-pods=500]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

deps::built dynamic_controlplane_upstream.test
log::step "comparing the control plane with unpatched Kubernetes"
gotest::run_binary control-plane dynamic_controlplane -upstream="${GO_OUT}/dynamic_controlplane_upstream.test" "$@"
