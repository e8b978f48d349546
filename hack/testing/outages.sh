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

# Tests that the commands of the plugin and of the MCP server outlast an outage of the kubelet, of
# containerd and of the API server. Nothing else may use the local cluster meanwhile. If it is not
# running, the script starts it and stops it afterward.
#
# Usage: hack/testing/outages.sh [go test flag...]
#
# Environment:
#   OUTAGE_DURATION   how long each component is stopped (default: 2m)
#
# Runs the tests whose names begin with TestOutage. Writes a JUnit report to _output/test/outages.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

cluster::use
# With -p=1, the tests of one module do not stop a component that those of the other need.
CLIENT_KUBECONFIG=${KUBECONFIG} CLIENT_TESTS=e2e TEST_OUT=${TEST_OUT}/outages \
  LOCAL_UP_CLUSTER=${CLUSTER} OUTAGE_DURATION=${OUTAGE_DURATION:-2m} \
  "${REPO_ROOT}/hack/testing/client.sh" -p=1 -run='^TestOutage' "$@"
