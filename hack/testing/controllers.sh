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

# Tests 'kubectl dynamic' and the sample policies with unmodified Kueue, LeaderWorkerSet and
# agent-sandbox, on a temporary local cluster with create-equivalent admission. The cluster runs in
# a network namespace that has no route out. Also runs the recipe for a sandbox service in
# docs/tasks/recipes.md.
#
# Usage: hack/testing/controllers.sh [go test flag...]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/controllers.sh"

CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
NAMES=(kueue lws agent-sandbox)

if [[ -z ${IN_NETWORK_NAMESPACE:-} ]]; then
  if cluster::exists; then
    log::die "this test needs its own cluster; run: make down"
  fi
  controllers::build "${NAMES[@]}"
  # Download the modules of the tests while there is a route out.
  GOWORK=$(go::workspace) go list -C "${REPO_ROOT}" -deps -test ./{client,integrations}/... >/dev/null
  go list -C "${REPO_ROOT}" -deps -test ./hack/testing/docs >/dev/null
  IN_NETWORK_NAMESPACE=true exec unshare --net "$0" "$@"
fi
ip link set lo up
# The namespace has no route to Services, so the API server must call the webhooks' Pods directly.
APISERVER_FLAGS='--enable-create-equivalent-admission --enable-aggregator-routing' cluster::use
for name in "${NAMES[@]}"; do
  cluster::ctr images import "${CONTROLLERS_OUT}/${name}.tar" >/dev/null
done
controllers::install "${NAMES[@]}"
export CONTROLLERS=true
CLIENT_KUBECONFIG=${KUBECONFIG} "${REPO_ROOT}/hack/testing/client.sh" -run=TestController "$@"
log::step "running the recipe for a sandbox service"
DOCS_KUBECONFIG=${KUBECONFIG} go test -C "${REPO_ROOT}" -count=1 -vet=off -v -run=TestCommands/sandbox-service \
  ./hack/testing/docs
