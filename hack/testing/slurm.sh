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

# Runs the Slurm tests in integrations/e2e, which include integrations/slurm/README.md. One test
# restarts the API server. If the local cluster is not running, the script starts it and stops it
# afterward.
#
# Usage: hack/testing/slurm.sh [go test flag...]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/slurm.sh"

cluster::use
slurm::import_image
CLIENT_KUBECONFIG=${KUBECONFIG} SLURM_RUNTIME_ENDPOINT=$(cluster::get .runtimeEndpoint) \
  LOCAL_UP_CLUSTER=${CLUSTER} GO_OUT=${GO_OUT} \
  go test -C "${REPO_ROOT}/integrations" -count=1 -vet=off -timeout=30m -v -run=TestSlurm "$@" ./e2e
