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

# Runs this project's integration tests against etcd and kube-apiserver, along with upstream's tests
# in test/integration/pods.
#
# Usage: hack/testing/integration.sh [package...] [go test flag...]
#
# Writes JUnit reports to _output/test/integration*.xml.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

deps::built etcd
export PATH="${GO_OUT}:${PATH}" SAMPLE_POLICIES=${REPO_ROOT}/docs/operations/policies

if [[ $# != 0 && $1 != -* ]]; then
  gotest::run integration "$@"
  exit
fi
status=0
gotest::run integration ./test/integration/{backports,pods} "$@" || status=$?
# Skip upstream's tests in these packages, which take many minutes.
GOFLAGS+=" -run=DynamicContainers|RemovedContainers" gotest::run integration-controllers \
  ./test/integration/endpointslice ./test/integration/job "$@" || status=$?
exit "${status}"
