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

# Tests compatibility with upstream's own implementation of Dynamic Containers. Each of these groups
# runs on a new local cluster, even if an earlier group fails:
#
#   cluster    control plane   node       tests
#   patched    patched         patched    upstream's e2e specs
#   upstream   upstream        upstream   this project's client tests
#   mixed      upstream        patched    both
#
# Usage: hack/testing/compatibility.sh
#
# Environment:
#   UPSTREAM_VERSION   the upstream release (default: v1.38.0-rc.0). The first run builds it into
#                      _output/upstream/<version>/bin, which takes about 20 minutes on 2 cores.
#
# Writes JUnit reports and logs to _output/test/compatibility/<cluster>.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
source "${REPO_ROOT}/hack/lib/upstream.sh"

(( $# == 0 )) || log::die "unexpected argument '$1'; this suite takes neither WHAT nor FLAGS"

PATCHED_OUT=${GO_OUT}
RESULTS=${TEST_OUT}/compatibility
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
export LOCAL_UP_CLUSTER=${CLUSTER} ISOLATED=true
# The client's report also has unit tests, which say nothing about compatibility.
COUNTED="[contains(@classname, 'e2e')]"

# run::e2e runs upstream's e2e specs.
run::e2e() {
  local tags
  # The specs use a newer agnhost image, and mount the kitten image as a volume. There may be no
  # registry to pull them from. Give the local agnhost image both tags.
  mapfile -t tags < <("${GO_OUT}/e2e.test" --list-images | grep -E 'e2e-test-images/(agnhost|kitten):')
  cluster::ctr images tag --force "$(cluster::ctr images list --quiet | grep /agnhost:)" "${tags[@]}" >/dev/null &&
    "${REPO_ROOT}/hack/testing/e2e/run.sh" '\[sig-node\] DynamicContainers|Dynamic Node-Local Ephemeral Volumes'
}

# run::client runs the tests of the client library and the kubectl plugin.
run::client() {
  "${REPO_ROOT}/hack/testing/client.sh" -short
}

# on_cluster starts cluster $1 and runs tests on it. $2 lists the binaries to take from the upstream
# release. The remaining arguments name the tests: e2e or client.
on_cluster() {
  local binary tests
  export TEST_OUT=${RESULTS}/$1 GO_OUT=${RESULTS}/$1/bin LOG_DIR=${RESULTS}/$1/logs
  mkdir -p "${GO_OUT}"
  ln -s "${PATCHED_OUT}"/* "${GO_OUT}"
  for binary in ginkgo e2e.test $2; do
    ln -sf "${UPSTREAM}/bin/${binary}" "${GO_OUT}"
  done
  log::step "starting the $1 cluster:" \
    "API server $("${GO_OUT}/kube-apiserver" --version), kubelet $("${GO_OUT}/kubelet" --version)"
  test::group "$1/up" "${CLUSTER}" up
  for tests in "${@:3}"; do
    test::group "$1/${tests}" "run::${tests}"
  done
  "${CLUSTER}" down
}

deps::built kubelet
if cluster::exists; then
  log::die "the local cluster is running, but these tests start their own; run: make down"
fi
upstream::build "${UPSTREAM_COMPONENTS[@]}" ginkgo e2e.test
trap '"${CLUSTER}" down' EXIT
rm -rf "${RESULTS}"

control_plane="kube-apiserver kube-controller-manager kube-scheduler kubectl"
on_cluster patched "" e2e
on_cluster upstream "${control_plane} kubelet kube-proxy" client
on_cluster mixed "${control_plane}" e2e client
trap - EXIT
test::summary "Upstream is Kubernetes ${UPSTREAM_VERSION}. The results are in ${RESULTS}."
