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

# Starts Slurm in the namespace slurm of the running local cluster, runs a job step, and leaves
# Slurm running.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/slurm.sh"

cluster::exists || log::die "the local cluster is not running; run: make up"
cluster::connect
slurm::import_image
kubectl create namespace slurm --dry-run=client -o yaml | kubectl apply -f -
kubectl apply --namespace=slurm --filename="${REPO_ROOT}"/integrations/{broker/rbac,slurm/slurm}.yaml
kubectl wait --namespace=slurm --for=condition=Ready pod/slurm --timeout=3m
set -o xtrace
kubectl exec --namespace=slurm slurm -- run-as alice \
  srun --container="${IMAGE}" --mem=64M -c1 id
{ set +o xtrace; } 2>/dev/null
log::step "Slurm is running; see integrations/slurm/README.md; to remove it, run: kubectl delete namespace slurm"
