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

# Builds the Slurm image and imports it into the local cluster, then runs a demo or the tests.
#
# Usage: hack/slurm.sh demo
#        hack/slurm.sh test [go test flag...]
#
# 'demo' starts Slurm in the namespace slurm of the running cluster, runs a job step, and leaves
# Slurm running. 'test' runs the Slurm tests in client/e2e, which include docs/tasks/run-slurm.md.
# If the cluster is not running, 'test' starts it and stops it afterward.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/gotest.sh
source "${REPO_ROOT}/hack/lib/gotest.sh"

[[ ${1:-} == demo || ${1:-} == test ]] || log::die "usage: hack/slurm.sh demo | test [go test flag...]"
LOCAL_UP_CLUSTER=$(realpath "${LOCAL_UP_CLUSTER:-${REPO_ROOT}/hack/local-up-cluster.sh}")
"${REPO_ROOT}/hack/slurm-image.sh"
if ! cluster::exists "${LOCAL_UP_CLUSTER}"; then
  [[ $1 == test ]] || log::die "the local cluster is not running; run: make up"
  trap '"${LOCAL_UP_CLUSTER}" down' EXIT
  "${LOCAL_UP_CLUSTER}" up
fi
status=$("${LOCAL_UP_CLUSTER}" status -o json) || log::die "a cluster component is not running; run: make up"
KUBECONFIG=$(jq --raw-output .kubeconfig <<<"${status}")
endpoint=$(jq --raw-output .runtimeEndpoint <<<"${status}")
export KUBECONFIG PATH="${GO_OUT}:${PATH}"
log::step "importing the image"
CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true \
  ctr --address "${endpoint#unix://}" --namespace k8s.io images import "${REPO_ROOT}/_output/slurm/image.tar" >/dev/null

if [[ $1 == test ]]; then
  cd "${REPO_ROOT}/client"
  CLIENT_KUBECONFIG=${KUBECONFIG} SLURM_RUNTIME_ENDPOINT=${endpoint} GO_OUT=${GO_OUT} \
    go test -count=1 -vet=off -timeout=30m -v -run=TestSlurm "${@:2}" ./e2e
  exit
fi

kubectl create namespace slurm --dry-run=client -o yaml | kubectl apply -f -
kubectl apply --namespace=slurm -f "${REPO_ROOT}/client/examples/slurm/slurm.yaml"
kubectl wait --namespace=slurm --for=condition=Ready pod/slurm --timeout=3m
set -o xtrace
kubectl exec --namespace=slurm slurm -- run-as alice \
  srun --container=registry.k8s.io/e2e-test-images/busybox:1.37.0-2 --mem=64M -c1 id
{ set +o xtrace; } 2>/dev/null
log::step "Slurm is running; see docs/tasks/run-slurm.md; to remove it, run: kubectl delete namespace slurm"
