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

# Starts Ray on a temporary local cluster, and runs workers as added containers. With 'shell', opens
# a shell on that cluster instead.
#
# Usage: hack/demo/ray.sh [shell]

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/ray.sh"

[[ $* =~ ^(shell)?$ ]] || log::die "usage: hack/demo/ray.sh [shell]"
ray::use_cluster "$@"
if [[ $* == shell ]]; then
  log::step "the cluster runs until you exit this shell"
  "${SHELL:-bash}"
  exit
fi

kubectl create namespace ray
kubectl label namespace ray pod-security.kubernetes.io/enforce=restricted
kubectl create secret generic ray-token --namespace=ray --from-literal=token="$(</proc/sys/kernel/random/uuid)"
kubectl apply --namespace=ray --filename="${INTEGRATION}"/{../broker/rbac,ray}.yaml
kubectl wait --namespace=ray --for=condition=Ready pod/ray --timeout=5m
log::step "running integrations/ray/demo.py"
kubectl exec --stdin --namespace=ray ray -- python -u - <"${INTEGRATION}/demo.py"
kubectl dynamic list --namespace=ray ray
