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

# Tests admission of pods/dynamic with unmodified Gatekeeper and Kyverno on the local cluster. Each
# engine runs on the host, with its stock manifests and the policies in hack/policy-engines.
#
# Usage: hack/test-policy-engines.sh [gatekeeper] [kyverno]
#
# The local cluster must not be running. Logs go to _output/test/policy-engines.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
OUT=${TEST_OUT:-${REPO_ROOT}/_output/test}/policy-engines
ADDRESS=127.0.0.1 PORT=9443
IMAGE=registry.k8s.io/e2e-test-images/busybox:1.37.0-2
FORBIDDEN_IMAGE=127.0.0.1:1/forbidden:1
export PATH="${GO_OUT:-${REPO_ROOT}/_output/bin}:${PATH}"

# engine::install applies the manifest $3 of module $2, which hack/tools/$1 pins. It omits the
# Deployments, whose images are not available.
engine::install() {
  awk 'BEGIN { RS = "\n---\n"; ORS = RS } !/(^|\n)kind: Deployment\n/' \
    "$(go list -C "${REPO_ROOT}/hack/tools/$1" -m -f '{{.Dir}}' "$2")/$3" | kubectl create -f - >/dev/null
}

gatekeeper::install() {
  engine::install gatekeeper github.com/open-policy-agent/gatekeeper/v3 deploy/gatekeeper.yaml
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=gatekeeper \
    -addext "subjectAltName=IP:${ADDRESS}" -keyout "${OUT}/tls.key" -out "${OUT}/tls.crt" 2>/dev/null
  # Change only the address of the webhooks.
  kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o json |
    jq --arg url "https://${ADDRESS}:${PORT}" --arg ca "$(base64 -w0 "${OUT}/tls.crt")" \
      '.items[].webhooks[].clientConfig |= {url: ($url + .service.path), caBundle: $ca}' | kubectl replace -f - >/dev/null
  # Gatekeeper needs its own Pod object. The pod is never scheduled.
  eventually kubectl run gatekeeper --namespace=gatekeeper-system --image=none --overrides='{"spec": {"schedulerName": "none",
    "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}}, "containers": [{"name": "none", "image": "none",
    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}'
}

gatekeeper::start() {
  # The default metrics backend would listen on all addresses.
  POD_NAME=gatekeeper POD_NAMESPACE=gatekeeper-system gatekeeper --host="${ADDRESS}" --port="${PORT}" --health-addr=0 \
    --metrics-backend=opentelemetry --otlp-endpoint=127.0.0.1:1 --cert-dir="${OUT}" --disable-cert-rotation --shutdown-delay=0 \
    --operation={webhook,mutation-webhook,status,mutation-status,generate} &>>"${OUT}/gatekeeper.log" &
  ENGINE_PID=$!
}

# gatekeeper::cover_dynamic makes the change that the error of fail-closed admission suggests.
gatekeeper::cover_dynamic() {
  kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o json |
    jq '(.items[].webhooks[].rules[].resources | select(index("*"))) += ["pods/dynamic"]' | kubectl replace -f - >/dev/null
}

kyverno::install() {
  engine::install kyverno github.com/kyverno/kyverno config/install-latest-testing.yaml
  kubectl wait --for=condition=Established customresourcedefinitions --all >/dev/null
}

kyverno::start() {
  KYVERNO_NAMESPACE=kyverno KYVERNO_POD_NAME=kyverno KYVERNO_SVC=kyverno-svc INIT_CONFIG=kyverno METRICS_CONFIG=kyverno-metrics \
    KYVERNO_SERVICEACCOUNT_NAME=kyverno-admission-controller KYVERNO_DEPLOYMENT=kyverno-admission-controller KYVERNO_ROLE_NAME=kyverno:admission-controller \
    kyverno --kubeconfig="${KUBECONFIG}" --serverIP="${ADDRESS}:${PORT}" --webhookServerHost="${ADDRESS}" --webhookServerPort="${PORT}" \
    --caSecretName=kyverno-svc.kyverno.svc.kyverno-tls-ca --tlsSecretName=kyverno-svc.kyverno.svc.kyverno-tls-pair \
    --backgroundServiceAccountName=system:serviceaccount:kyverno:kyverno-background-controller \
    --reportsServiceAccountName=system:serviceaccount:kyverno:kyverno-reports-controller \
    --disableMetrics --metricsHost="${ADDRESS}" --controllerRuntimeMetricsAddress=0 &>>"${OUT}/kyverno.log" &
  ENGINE_PID=$!
}

kyverno::cover_dynamic() {
  kubectl apply -f "${REPO_ROOT}/hack/policy-engines/kyverno-dynamic.yaml" &>/dev/null
}

# eventually retries a command for two minutes, and prints its output only if it never succeeds.
eventually() {
  local output deadline=$((SECONDS + 120))
  until output=$("$@" 2>&1); do
    (( SECONDS < deadline )) || log::die "timed out: $*"$'\n'"${output}"$'\n'"The logs are in ${OUT}."
    sleep 1
  done
}

# fails_with succeeds if the command fails and its output contains $1.
fails_with() {
  local output
  if output=$("${@:2}" 2>&1) || [[ ${output} != *"$1"* ]]; then
    printf 'want a failure with "%s", got:\n%s\n' "$1" "${output}"
    return 1
  fi
  grep --fixed-strings --max-count=1 -- "$1" <<<"${output}" | cut --characters=-240
}

# check runs a command, and reports it under the description $1.
check() {
  local output
  output=$("${@:2}" 2>&1) || log::die "FAIL ${ENGINE}: $1"$'\n'"${output}"
  log::step "ok   ${ENGINE}: $1${output:+$'\n'          ${output}}"
}

# update patches the containers of the pod with the JSON object $1, as a user who can write only
# pods/dynamic.
update() {
  kubectl patch pod web --as=tenant --subresource=dynamic --patch="{\"spec\": {\"containers\": [$1]}}" "${@:2}"
}

# container prints a container named $1 with the capability $2.
container() {
  jq --null-input --compact-output --arg name "$1" --arg capability "$2" --arg image "${IMAGE}" \
    '{$name, $image, command: ["sleep", "3600"], securityContext: {capabilities: {add: [$capability]}}}'
}

create_forbidden_pod() {
  kubectl run forbidden --dry-run=server --image="${IMAGE}" --overrides="{\"spec\": {\"containers\": [$(container c SYS_ADMIN)]}}"
}

is_mutated() {
  [[ $(kubectl run probe --dry-run=server --image="${IMAGE}" -o jsonpath='{.spec.containers[0].workingDir}') == /tmp ]]
}

# measure prints the API server's mean time for 100 dry-run additions.
measure() {
  local before added
  totals() {
    kubectl get --raw=/metrics | awk '/^apiserver_request_duration_seconds_(sum|count)\{.*dry_run="All".*subresource="dynamic"/ { printf "%s ", $2 }'
  }
  added=$(container measured CHOWN)
  update "${added}" --dry-run=server >/dev/null
  before=$(totals)
  for _ in {1..100}; do
    update "${added}" --dry-run=server >/dev/null
  done
  awk '{ printf "%.1f ms per request\n", ($3 - $1) / ($4 - $2) * 1000 }' <<<"${before} $(totals)"
}

engine::test() {
  kubectl create role dynamic --verb=get,patch --resource=pods/dynamic >/dev/null
  kubectl create rolebinding dynamic --role=dynamic --user=tenant >/dev/null
  kubectl create rolebinding view --clusterrole=view --user=tenant >/dev/null
  "${ENGINE}::install"
  "${ENGINE}::start"
  eventually kubectl apply -f "${REPO_ROOT}/hack/policy-engines/${ENGINE}.yaml"
  eventually fails_with "SYS_ADMIN is forbidden" create_forbidden_pod
  eventually is_mutated
  kubectl run web --image="${IMAGE}" --overrides='{"spec": {"terminationGracePeriodSeconds": 1}}' -- sleep 3600 >/dev/null
  kubectl wait --for=condition=Ready pod/web --timeout=2m >/dev/null

  log::step "create-equivalent admission"
  check "a compliant addition is accepted" update "$(container good CHOWN)"
  check "the added container runs" kubectl wait pod/web --for=jsonpath='{.status.containerStatuses[?(@.name=="good")].ready}'=true --timeout=2m
  check "the mutation reaches the added container" test "$(kubectl exec web --container=good -- pwd)" = /tmp
  check "an addition with SYS_ADMIN is denied" fails_with "SYS_ADMIN is forbidden" update "$(container bad SYS_ADMIN)"
  check "an update to a forbidden image is denied" fails_with "only from registry.k8s.io" update "{\"name\": \"good\", \"image\": \"${FORBIDDEN_IMAGE}\"}"
  # shellcheck disable=SC2016 # The dollar sign is part of the patch.
  check "a removal is accepted" update '{"name": "good", "$patch": "delete"}'
  check "'kubectl dynamic check' passes" eventually kubectl dynamic check
  check "cost of an addition" measure

  log::step "fail-closed admission"
  # An engine can exit while the API server is down, and has no Deployment to restart it.
  engine::stop
  APISERVER_FLAGS=--enable-create-equivalent-admission=false "${CLUSTER}" restart kube-apiserver &>>"${OUT}/cluster.log"
  "${ENGINE}::start"
  eventually fails_with "SYS_ADMIN is forbidden" create_forbidden_pod
  check "the stock webhook blocks pods/dynamic" fails_with "but not UPDATE of pods/dynamic" update "$(container good2 CHOWN)"
  "${ENGINE}::cover_dynamic"
  check "a webhook that covers pods/dynamic lets SYS_ADMIN through" eventually update "$(container bad SYS_ADMIN)" --dry-run=server
  check "'kubectl dynamic check' warns about it" fails_with "belongs to a policy engine" kubectl dynamic check
  check "cost of an addition" measure
}

engine::stop() {
  if [[ -n ${ENGINE_PID:-} ]]; then
    kill -KILL "${ENGINE_PID}" 2>/dev/null || true
    wait "${ENGINE_PID}" 2>/dev/null || true
    ENGINE_PID=
  fi
}

cleanup() {
  engine::stop
  "${CLUSTER}" down &>>"${OUT}/cluster.log"
}

(( $# > 0 )) || set -- gatekeeper kyverno
for ENGINE in "$@"; do
  [[ ${ENGINE} == gatekeeper || ${ENGINE} == kyverno ]] || log::die "unknown engine '${ENGINE}'; valid engines: gatekeeper kyverno"
  command -v "${ENGINE}" >/dev/null || log::die "${ENGINE} not found; run: hack/build.sh ${ENGINE}"
done
! cluster::exists "${CLUSTER}" || log::die "this test needs its own cluster; run: make down"
rm -rf "${OUT}"
mkdir -p "${OUT}"
trap cleanup EXIT
for ENGINE in "$@"; do
  log::step "starting a cluster for ${ENGINE}"
  APISERVER_FLAGS=--enable-create-equivalent-admission "${CLUSTER}" up &>>"${OUT}/cluster.log" || log::die "the cluster did not start; see ${OUT}/cluster.log"
  KUBECONFIG=$("${CLUSTER}" status -o json | jq --raw-output .kubeconfig)
  export KUBECONFIG
  engine::test
  cleanup
done
trap - EXIT
log::step "PASS: $*"
