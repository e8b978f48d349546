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

# Tests 'kubectl dynamic swap' on a temporary kind cluster with two workers: HAProxy under load in
# both admission modes, the node exporter as a DaemonSet, sidecars of Redis and Prometheus, and the
# DNS names of a StatefulSet. The images come from Debian's packages.
#
# Usage: hack/testing/swap.sh
#
# Writes JUnit reports to _output/test/swap.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

(( $# == 0 )) || log::die "unexpected argument '$1'; this suite takes neither WHAT nor FLAGS"

# Build before setting KIND_DIR, because hack/kind-image.sh caches its state in the default one.
"${REPO_ROOT}/hack/kind-image.sh"
export DYNAMIC_CLUSTER_NAME=swap KIND_DIR=${REPO_ROOT}/_output/kind-swap NODES=3 ISOLATED=true
export CLIENT_KUBECONFIG=${KIND_DIR}/kubeconfig KUBECONFIG=${KIND_DIR}/kubeconfig DEBIAN_IMAGES=true
RESULTS=${TEST_OUT}/swap

# load_image gives the nodes the image localhost/$1:$2 from the Debian release $2. The image has the
# package $3, and runs the binary of that name.
load_image() (
  cd "${KIND_DIR}"
  if [[ ! -f $1-$2.tar ]]; then
    image::debian debian.tar extract "$2" "base-files,$3"
    image::write "$1-$2.tar" "localhost/$1:$2" "{\"Entrypoint\": [\"/usr/bin/$3\"]}" debian.tar
  fi
  kind::run load image-archive --name="${DYNAMIC_CLUSTER_NAME}" "$1-$2.tar"
)

# run_tests runs the tests that match $2 as the group $1, and prints their measurements.
run_tests() {
  export TEST_OUT=${RESULTS}/$1 GOTESTSUM_JSONFILE=${RESULTS}/$1/client.json
  test::group "$1/client" "${REPO_ROOT}/hack/testing/client.sh" -run "$2"
  jq --join-output 'select(.Output // "" | test(" requests, | was closed | was out of ")) | "\(.Test):\(.Output)"' \
    "${GOTESTSUM_JSONFILE}"
}

rm -rf "${RESULTS}"
trap '"${REPO_ROOT}/hack/kind.sh" down' EXIT
"${REPO_ROOT}/hack/kind.sh" up
for release in bookworm trixie; do
  load_image node-exporter "${release}" prometheus-node-exporter
  load_image redis-exporter "${release}" prometheus-redis-exporter
done
load_image redis trixie redis-server
load_image prometheus trixie prometheus
run_tests default 'TestSwap(UnderLoad|NodeExporter|RedisExporter|PrometheusSidecar|KeepsDNSNames)'
kind::enable_create_equivalent_admission
# In the default mode, this policy would block every update.
"${GO_OUT}/kubectl" apply -f "${REPO_ROOT}/client/e2e/testdata/require-limits.yaml"
run_tests create 'TestSwapUnderLoad/restricted'
test::summary "The results are in ${RESULTS}."
