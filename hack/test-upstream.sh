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
# Usage: hack/test-upstream.sh
#
# Environment:
#   UPSTREAM_VERSION   the upstream release (default: v1.38.0-rc.0). The first run builds it with
#                      hack/build-upstream.sh.
#
# Writes JUnit reports and logs to _output/test/upstream/<cluster>.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

UPSTREAM_VERSION=${UPSTREAM_VERSION:-v1.38.0-rc.0}
UPSTREAM_OUT=${REPO_ROOT}/_output/upstream/${UPSTREAM_VERSION}/bin
PATCHED_OUT=$(realpath -m "${GO_OUT:-${REPO_ROOT}/_output/bin}")
RESULTS=$(realpath -m "${TEST_OUT:-${REPO_ROOT}/_output/test}/upstream")
export LOCAL_UP_CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh

table=$(printf '%-10s %-8s %7s %7s %8s %7s' cluster tests passed failed skipped seconds)
passed_total=0 failed_total=0

# run::e2e runs upstream's e2e specs.
run::e2e() {
  local ctr=("${GO_OUT}/ctr" --namespace=k8s.io) socket image
  socket=$("${LOCAL_UP_CLUSTER}" status -o json | jq --raw-output .runtimeEndpoint)
  ctr+=(--address="${socket#unix://}")
  local -x CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true
  # The specs use a newer agnhost image, and mount the kitten image as a volume. There may be no
  # registry to pull them from. Give the local agnhost image both tags.
  image=$("${ctr[@]}" images list --quiet | grep /agnhost:)
  "${GO_OUT}/e2e.test" --list-images | grep -E 'e2e-test-images/(agnhost|kitten):' | xargs "${ctr[@]}" images tag --force "${image}" >/dev/null &&
    "${REPO_ROOT}/hack/test-e2e.sh" '\[sig-node\] DynamicContainers|Dynamic Node-Local Ephemeral Volumes'
}

# run::client runs the tests of the client library and the kubectl plugin.
run::client() {
  CLIENT_KUBECONFIG=$("${LOCAL_UP_CLUSTER}" status -o json | jq --raw-output .kubeconfig) \
    "${REPO_ROOT}/hack/test-client.sh" -short
}

# group starts cluster $1, runs tests on it, and adds their results to the table. $2 lists the
# binaries to take from the upstream release. The remaining arguments name the tests: e2e or client.
group() {
  local cluster=$1 binary tests up=true status started all fail skip pass
  # The client's report also has unit tests, which say nothing about compatibility.
  local on_cluster="[contains(@classname, 'e2e')]"
  export TEST_OUT=${RESULTS}/${cluster} GO_OUT=${RESULTS}/${cluster}/bin LOG_DIR=${RESULTS}/${cluster}/logs
  mkdir -p "${GO_OUT}"
  ln -s "${PATCHED_OUT}"/* "${GO_OUT}"
  for binary in ginkgo e2e.test $2; do
    ln -sf "${UPSTREAM_OUT}/${binary}" "${GO_OUT}"
  done

  log::step "starting the ${cluster} cluster: API server $("${GO_OUT}/kube-apiserver" --version), kubelet $("${GO_OUT}/kubelet" --version)"
  "${LOCAL_UP_CLUSTER}" up || up=false
  for tests in "${@:3}"; do
    started=${SECONDS} status=0
    { ${up} && "run::${tests}"; } || status=$?
    all=$(test::count "${on_cluster}" "${TEST_OUT}/${tests}.xml")
    fail=$(test::count "${on_cluster}[failure or error]" "${TEST_OUT}/${tests}.xml")
    skip=$(test::count "${on_cluster}[skipped]" "${TEST_OUT}/${tests}.xml")
    pass=$((all - fail - skip))
    if (( fail == 0 && (status != 0 || pass == 0) )); then
      log::warn "the ${tests} tests did not run to completion on the ${cluster} cluster; counting one failure"
      fail=1
    fi
    table+=$'\n'$(printf '%-10s %-8s %7d %7d %8d %7d' "${cluster}" "${tests}" "${pass}" "${fail}" "${skip}" $((SECONDS - started)))
    passed_total=$((passed_total + pass)) failed_total=$((failed_total + fail))
  done
  "${LOCAL_UP_CLUSTER}" down
}

deps::require jq libxml2-utils
[[ -x ${PATCHED_OUT}/kubelet ]] || log::die "kubelet not found in ${PATCHED_OUT}; run: make build"
"${REPO_ROOT}/hack/build-upstream.sh" "${UPSTREAM_VERSION}"
! cluster::exists "${LOCAL_UP_CLUSTER}" || log::die "the local cluster is running, but these tests start their own; run: make down"
# Tests handle Ctrl-C themselves, so the script would otherwise continue with the next group.
trap 'exit 130' INT
trap '"${LOCAL_UP_CLUSTER}" down' EXIT
rm -rf "${RESULTS}"

control_plane="kube-apiserver kube-controller-manager kube-scheduler kubectl"
group patched "" e2e
group upstream "${control_plane} kubelet kube-proxy" client
group mixed "${control_plane}" e2e client
trap - EXIT

echo
echo "Upstream is Kubernetes ${UPSTREAM_VERSION}. The results are in ${RESULTS}."
echo "${table}"
echo "${passed_total} passed, ${failed_total} failed"
(( failed_total == 0 ))
