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
# Usage: hack/test-gvisor.sh [page] [bench] [e2e]
#
#   page    runs the commands in docs/tasks/use-gvisor.md and compares their output with the page
#   bench   measures an addition to a gVisor pod against a new gVisor pod
#   e2e     runs the Dynamic Containers specs, except [Disruptive], [Serial] and [Slow] specs
#
# The default is all three. FOCUS=<regexp> selects specs. Results go to _output/test/gvisor.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
OUT=${TEST_OUT:-${REPO_ROOT}/_output/test}/gvisor
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
PAGE=${REPO_ROOT}/docs/tasks/use-gvisor.md
POLICY=${REPO_ROOT}/hack/gvisor/e2e-policy.yaml
IMAGE=registry.k8s.io/e2e-test-images/busybox:1.37.0-2
NAMESPACE=test-gvisor
export PATH="${GO_OUT}:${PATH}"

# eventually retries a command for a minute, and prints its output only if it never succeeds.
eventually() {
  local output deadline=$((SECONDS + 60))
  until output=$("$@" 2>&1); do
    (( SECONDS < deadline )) || log::die "timed out: $*"$'\n'"${output}"
    sleep 0.5
  done
}

has_handler() {
  kubectl get nodes -o jsonpath='{.items[*].status.runtimeHandlers[*].name}' | grep --word-regexp runsc
}

# page::blocks prints the page's code blocks in language $1, except those that set up the cluster.
page::blocks() {
  awk -v fence="\`\`\`$1" '/^## / { setup = /Before you begin/ } /^```/ { show = !setup && $0 == fence; next } show' "${PAGE}"
}

gvisor::page() {
  page::blocks shell >"${OUT}/page.sh"
  [[ -s ${OUT}/page.sh ]] || log::die "found no commands in ${PAGE}"
  timeout --verbose 10m bash -o errexit -o nounset -o pipefail "${OUT}/page.sh" </dev/null | tee "${OUT}/page.txt"
  diff --unified <(page::blocks text) "${OUT}/page.txt" || log::die "the output differs from ${PAGE}"
}

# bench::container prints a container named $1 that logs the time of its first instruction.
bench::container() {
  jq --null-input --compact-output --arg name "$1" --arg image "${IMAGE}" \
    '{$name, $image, command: ["sh", "-c", "echo $EPOCHREALTIME; trap exit TERM; sleep 3600 & wait"]}'
}

# bench::pod prints a gVisor pod named $1.
bench::pod() {
  jq --null-input --arg name "$1" --argjson container "$(bench::container main)" \
    '{apiVersion: "v1", kind: "Pod", metadata: {$name}, spec: {runtimeClassName: "gvisor", automountServiceAccountToken: false, containers: [$container]}}'
}

# bench::sample runs a command, and prints the milliseconds until container $2 of pod $1 has run its
# first instruction.
bench::sample() {
  local start=${EPOCHREALTIME}
  "${@:3}" >/dev/null
  kubectl wait "pod/$1" --for="jsonpath={.status.containerStatuses[?(@.name==\"$2\")].ready}=true" --timeout=2m >/dev/null
  until kubectl logs "$1" --container="$2" | grep . >"${OUT}/first-instruction"; do
    (( EPOCHSECONDS - ${start%.*} < 180 )) || log::die "container $2 of pod $1 printed nothing"
  done
  awk -v start="${start}" '{ printf "%d\n", ($1 - start) * 1000 }' "${OUT}/first-instruction"
}

gvisor::bench() {
  local i name
  bench::pod running | kubectl create -f - >/dev/null
  kubectl wait --for=condition=Ready pod/running --timeout=2m >/dev/null
  rm -f "${OUT}"/{added-container,new-pod}.ms
  # Alternate the two operations, so that a change in the machine's load affects both.
  for i in {1..11}; do
    bench::sample running "added-${i}" kubectl patch pod running --subresource=dynamic \
      --patch="{\"spec\": {\"containers\": [$(bench::container "added-${i}")]}}" >>"${OUT}/added-container.ms"
    kubectl dynamic remove running "added-${i}" --wait >/dev/null
    bench::sample "new-${i}" main kubectl create --validate=false -f - <<<"$(bench::pod "new-${i}")" >>"${OUT}/new-pod.ms"
    kubectl delete pod "new-${i}" >/dev/null
  done
  kubectl delete pod running >/dev/null
  echo "From the start of kubectl to the first instruction (load average $(cut -d ' ' -f 1 /proc/loadavg)):"
  for name in added-container new-pod; do
    sort --numeric-sort "${OUT}/${name}.ms" | awk -v name="${name}" \
      '{ ms[NR] = $1 } END { printf "  %-16s median %d ms, minimum %d ms, maximum %d ms, %d samples\n", name, ms[(NR + 1) / 2], ms[1], ms[NR], NR }'
  done
}

# e2e::selects_gvisor succeeds if a pod in a new namespace of the e2e user gets the RuntimeClass.
e2e::selects_gvisor() {
  local namespace class
  namespace=$(kubectl create -f - -o jsonpath='{.metadata.name}' <<<'{"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "test-gvisor-"}}')
  kubectl wait --namespace="${namespace}" --for=create serviceaccount/default
  class=$(kubectl run probe --namespace="${namespace}" --image="${IMAGE}" --dry-run=server -o jsonpath='{.spec.runtimeClassName}')
  kubectl delete namespace "${namespace}" --wait=false
  [[ ${class} == gvisor ]]
}

gvisor::e2e() {
  local known spec skips=('--skip=\[(Disruptive|Serial|Slow)\]') status=0
  kubectl apply -f "${POLICY}" >/dev/null
  kubectl config view --raw -o json | jq '.users[].user += {as: "test-gvisor", "as-groups": ["system:masters"]}' |
    install --mode=600 /dev/stdin "${OUT}/e2e.kubeconfig"
  KUBECONFIG=${OUT}/e2e.kubeconfig eventually e2e::selects_gvisor
  known=$({ e2e::known_failures local; e2e::known_failures gvisor; } | sort --unique)
  while IFS=$'\t' read -r spec _; do
    skips+=("--skip=${spec}")
  done <<<"${known}"
  LOCAL_UP_CLUSTER=${CLUSTER} ginkgo run --procs=2 --no-color --silence-skips --fail-on-empty --focus="Dynamic Containers.*(${FOCUS:-})" "${skips[@]}" \
    --output-dir="${OUT}" --junit-report=e2e.xml "${GO_OUT}/e2e.test" -- \
    --kubeconfig="${OUT}/e2e.kubeconfig" --kubectl-path="${GO_OUT}/kubectl" --provider=local --num-nodes=1 \
    --allowed-not-ready-nodes=0 --disable-log-dump >"${OUT}/e2e.log" 2>&1 || status=$?
  grep -E '^(Ran |FAIL!|SUCCESS!|  \[FAIL\])' "${OUT}/e2e.log" || tail -n 50 "${OUT}/e2e.log"
  echo "Skipped known failures with gVisor (hack/e2e-known-failures.txt):"
  awk -F '\t' '$2 ~ /gvisor/ { printf "  %s\n      %s\n", $1, $3 }' <<<"${known}"
  (( status == 0 )) || log::die "e2e specs failed; see ${OUT}/e2e.log"
}

cleanup() {
  kubectl delete -f "${POLICY}" --ignore-not-found >/dev/null || true
  kubectl delete namespace "${NAMESPACE}" --ignore-not-found >/dev/null || true
  rm -f "${OUT}"/{e2e.,}kubeconfig
  [[ -z ${STARTED_CLUSTER} ]] || "${CLUSTER}" down
}

(( $# > 0 )) || set -- page bench e2e
for step in "$@"; do
  [[ ${step} =~ ^(page|bench|e2e)$ ]] || log::die "unknown step '${step}'; valid steps: page bench e2e"
done
[[ -x ${GO_OUT}/runsc ]] || log::die "runsc not found in ${GO_OUT}; run: hack/build.sh gvisor"
mkdir -p "${OUT}"
# Ignore the user's KUBECONFIG, which may point to another cluster.
export KUBECONFIG=${OUT}/kubeconfig
STARTED_CLUSTER=
cluster::exists "${CLUSTER}" || STARTED_CLUSTER=true
trap cleanup EXIT
"${CLUSTER}" up
install --mode=600 "$("${CLUSTER}" status -o json | jq --raw-output .kubeconfig)" "${KUBECONFIG}"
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
