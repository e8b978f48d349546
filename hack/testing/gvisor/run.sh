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

# Tests Dynamic Containers with gVisor on the local cluster. If the cluster is not running, the
# script starts it and stops it afterward.
#
# Usage: hack/testing/gvisor/run.sh [page] [e2e] [client]
#
#   page    runs the recipe for gVisor in docs/tasks/recipes.md and compares its output
#   e2e     runs the Dynamic Containers specs, except [Disruptive], [Serial] and [Slow] specs
#   client  tests that commands and terminals of the plugin survive a lost connection
#
# The default is all. FOCUS=<regexp> selects specs. Results go to _output/test/gvisor.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

OUT=${TEST_OUT}/gvisor
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
PAGE=${REPO_ROOT}/docs/tasks/recipes.md
POLICY=${REPO_ROOT}/hack/testing/gvisor/e2e-policy.yaml
NAMESPACE=test-gvisor
export PATH="${GO_OUT}:${PATH}"

has_handler() {
  kubectl get nodes -o jsonpath='{.items[*].status.runtimeHandlers[*].name}' | grep --word-regexp runsc
}

# page::blocks prints the code blocks in language $1 from the page's section about gVisor.
page::blocks() {
  awk -v fence="\`\`\`$1" '
    /^## / { recipe = /gVisor/ }
    /^```/ { show = recipe && $0 == fence; next }
    show' "${PAGE}"
}

gvisor::page() {
  page::blocks shell >"${OUT}/page.sh"
  [[ -s ${OUT}/page.sh ]] || log::die "found no commands in ${PAGE}"
  timeout --verbose 10m bash -o errexit -o nounset -o pipefail "${OUT}/page.sh" </dev/null | tee "${OUT}/page.txt"
  diff --unified <(page::blocks text) "${OUT}/page.txt" || log::die "the output differs from ${PAGE}"
}

# e2e::selects_gvisor succeeds if a pod in a new namespace of the e2e user gets the RuntimeClass.
e2e::selects_gvisor() {
  local namespace class
  namespace=$(kubectl create -f - -o jsonpath='{.metadata.name}' \
    <<<'{"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "test-gvisor-"}}')
  kubectl wait --namespace="${namespace}" --for=create serviceaccount/default
  class=$(kubectl run probe --namespace="${namespace}" --image="${IMAGE}" \
    --dry-run=server -o jsonpath='{.spec.runtimeClassName}')
  kubectl delete namespace "${namespace}" --wait=false
  [[ ${class} == gvisor ]]
}

# e2e::create_user writes e2e.kubeconfig, for a user whose pods all run with gVisor.
e2e::create_user() {
  kubectl apply -f "${POLICY}" >/dev/null
  kubectl config view --raw -o json | jq '.users[].user += {as: "test-gvisor", "as-groups": ["system:masters"]}' |
    install --mode=600 /dev/stdin "${OUT}/e2e.kubeconfig"
  KUBECONFIG=${OUT}/e2e.kubeconfig eventually e2e::selects_gvisor
}

gvisor::e2e() {
  local known
  e2e::create_user
  mapfile -t known < <(e2e::known_failures gvisor | cut --fields=1)
  printf 'Skipping a known failure with gVisor: %s\n' "${known[@]}"
  LOCAL_UP_CLUSTER=${CLUSTER} TEST_OUT=${OUT} E2E_KUBECONFIG=${OUT}/e2e.kubeconfig \
    "${REPO_ROOT}/hack/testing/e2e/run.sh" "Dynamic Containers.*(${FOCUS:-})" \
    --procs=2 '--skip=\[(Disruptive|Serial|Slow)\]' "${known[@]/#/--skip=}"
}

gvisor::client() {
  e2e::create_user
  CLIENT_KUBECONFIG=${OUT}/e2e.kubeconfig CLIENT_TESTS=e2e TEST_OUT=${OUT} "${REPO_ROOT}/hack/testing/client.sh" \
    -run='^Test(CommandSurvives(OneReset|EightResets|ResetAfterItsExit)|TerminalSurvivesLostConnection)$'
}

cleanup() {
  kubectl delete -f "${POLICY}" --ignore-not-found >/dev/null || true
  kubectl delete namespace "${NAMESPACE}" --ignore-not-found >/dev/null || true
  rm -f "${OUT}"/{e2e.,}kubeconfig
  cluster::release
}

if (( $# == 0 )); then
  set -- page e2e client
fi
for step in "$@"; do
  [[ ${step} =~ ^(page|e2e|client)$ ]] || log::die "unknown step '${step}'; valid steps: page e2e client"
done
[[ -x ${GO_OUT}/runsc ]] || log::die "runsc not found in ${GO_OUT}; run: hack/build.sh gvisor"
mkdir -p "${OUT}"
# Ignore the user's KUBECONFIG, which may point to another cluster.
export KUBECONFIG=${OUT}/kubeconfig
cluster::acquire
trap cleanup EXIT
"${CLUSTER}" up
install --mode=600 "$(cluster::get .kubeconfig)" "${KUBECONFIG}"
# The cluster may have started before gVisor was built.
has_handler >/dev/null || "${CLUSTER}" restart containerd
eventually has_handler
kubectl create namespace "${NAMESPACE}" >/dev/null
kubectl config set-context --current --namespace="${NAMESPACE}" >/dev/null
kubectl wait --for=create serviceaccount/default >/dev/null
for step in "$@"; do
  log::step "gVisor: ${step}"
  "gvisor::${step}"
done
log::step "PASS: $*"
