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

# Tests admission of pods/dynamic with unmodified Gatekeeper, Kyverno and Istio on the local
# cluster. Each engine runs on the host, with its stock manifests and the policies in
# hack/testing/policy-engines. The script enters an empty network namespace, so no engine is
# reachable from the network.
#
# Usage: hack/testing/policy-engines/run.sh [gatekeeper] [kyverno] [kyverno-1.18] [istio]
#
# The local cluster must not be running. Logs go to _output/test/policy-engines.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"

CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
OUT=${TEST_OUT}/policy-engines
ENGINES=(gatekeeper kyverno kyverno-1.18 istio)
ADDRESS=127.0.0.1 PORT=9443
REGISTRY=${ADDRESS}:5000
FORBIDDEN_IMAGE=127.0.0.1:1/forbidden:1
export PATH="${GO_OUT}:${PATH}"

# engine::create creates the objects on standard input. It omits the Deployments, whose images are
# not available.
engine::create() {
  awk 'BEGIN { RS = "\n---\n"; ORS = RS } !/(^|\n)kind: Deployment\n/' | kubectl create -f - >/dev/null
}

# engine::install creates the manifest $2 of module $1, which hack/tools/${ENGINE} pins.
engine::install() {
  engine::create <"$(go list -C "${REPO_ROOT}/hack/tools/${ENGINE}" -m -f '{{.Dir}}' "$1")/$2"
}

# engine::redirect_webhooks creates a serving certificate, and changes only the address of the
# webhooks.
engine::redirect_webhooks() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj "/CN=${ENGINE}" \
    -addext "subjectAltName=IP:${ADDRESS}" -keyout "${OUT}/tls.key" -out "${OUT}/tls.crt" 2>/dev/null
  kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o json |
    jq --arg url "https://${ADDRESS}:${PORT}" --arg ca "$(base64 -w0 "${OUT}/tls.crt")" \
      '.items[].webhooks[].clientConfig |= {url: ($url + .service.path), caBundle: $ca}' |
        kubectl replace -f - >/dev/null
}

# registry::start starts a registry that contains the image ${REGISTRY}/busybox.
registry::start() {
  crane registry serve --address="${REGISTRY}" &>>"${OUT}/registry.log" &
  REGISTRY_PID=$!
  eventually crane push "${IMAGES_OUT}/busybox.tar" "${REGISTRY}/busybox"
}

gatekeeper::install() {
  engine::install github.com/open-policy-agent/gatekeeper/v3 deploy/gatekeeper.yaml
  engine::redirect_webhooks
  # Gatekeeper needs its own Pod object. The pod is never scheduled.
  eventually kubectl run gatekeeper --namespace=gatekeeper-system --image=none --overrides='{"spec": {
    "schedulerName": "none",
    "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
    "containers": [{
      "name": "none",
      "image": "none",
      "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}
    }]
  }}'
}

gatekeeper::start() {
  # The default metrics backend would listen on all addresses.
  POD_NAME=gatekeeper POD_NAMESPACE=gatekeeper-system gatekeeper --host="${ADDRESS}" --port="${PORT}" --health-addr=0 \
    --metrics-backend=opentelemetry --otlp-endpoint=127.0.0.1:1 \
    --cert-dir="${OUT}" --disable-cert-rotation --shutdown-delay=0 \
    --operation={webhook,mutation-webhook,status,mutation-status,generate} &>>"${OUT}/gatekeeper.log" &
  ENGINE_PID=$!
}

# gatekeeper::cover_dynamic makes the change that the error of fail-closed admission suggests.
gatekeeper::cover_dynamic() {
  kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations -o json |
    jq '(.items[].webhooks[].rules[].resources | select(index("*"))) += ["pods/dynamic"]' |
    kubectl replace -f - >/dev/null
}

kyverno::install() {
  engine::install github.com/kyverno/kyverno config/install-latest-testing.yaml
  kubectl wait --for=condition=Established customresourcedefinitions --all >/dev/null
}

kyverno::start() {
  KYVERNO_NAMESPACE=kyverno KYVERNO_POD_NAME=kyverno KYVERNO_SVC=kyverno-svc \
    INIT_CONFIG=kyverno METRICS_CONFIG=kyverno-metrics \
    KYVERNO_SERVICEACCOUNT_NAME=kyverno-admission-controller \
    KYVERNO_DEPLOYMENT=kyverno-admission-controller \
    KYVERNO_ROLE_NAME=kyverno:admission-controller \
    "${ENGINE}" --kubeconfig="${KUBECONFIG}" --serverIP="${ADDRESS}:${PORT}" \
    --webhookServerHost="${ADDRESS}" --webhookServerPort="${PORT}" \
    --caSecretName=kyverno-svc.kyverno.svc.kyverno-tls-ca --tlsSecretName=kyverno-svc.kyverno.svc.kyverno-tls-pair \
    --backgroundServiceAccountName=system:serviceaccount:kyverno:kyverno-background-controller \
    --reportsServiceAccountName=system:serviceaccount:kyverno:kyverno-reports-controller \
    --disableMetrics --metricsHost="${ADDRESS}" --controllerRuntimeMetricsAddress=0 &>>"${OUT}/${ENGINE}.log" &
  ENGINE_PID=$!
}

kyverno::cover_dynamic() {
  kubectl apply -f "${REPO_ROOT}/hack/testing/policy-engines/kyverno-dynamic.yaml" &>/dev/null
}

istio::install() {
  # The real proxy image is not available. The stand-in skips istio-iptables, and answers the
  # probes of the proxy.
  # shellcheck disable=SC2016 # The container's shell expands $0.
  local script='[ $0 = proxy ] || exit 0; cd /etc/istio/proxy; '
  script+='mkdir healthz; touch healthz/ready; exec httpd -f -p 15021'
  eventually crane mutate "${REGISTRY}/busybox" --tag="${REGISTRY}/proxy" --entrypoint="sh,-c,${script}"
  kubectl create namespace istio-system >/dev/null
  istio-manifest global.{proxy,proxy_init}.image="${REGISTRY}/proxy" | engine::create
  engine::redirect_webhooks
  # The proxy mounts this ConfigMap, which the certificate authority would create.
  kubectl create configmap istio-ca-root-cert >/dev/null
  kubectl label namespace default istio-injection=enabled >/dev/null
}

# istio::start starts istiod without its certificate authority, which only proxies need.
istio::start() {
  # istiod cannot watch the same file twice.
  cp "${OUT}/tls.crt" "${OUT}/ca.crt"
  ENABLE_CA_SERVER=false istio discovery --kubeconfig="${KUBECONFIG}" --namespace=istio-system \
    --httpsAddr="${ADDRESS}:${PORT}" \
    --tlsCertFile="${OUT}/tls.crt" --tlsKeyFile="${OUT}/tls.key" --caCertFile="${OUT}/ca.crt" &>>"${OUT}/istio.log" &
  ENGINE_PID=$!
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

# patch_dynamic applies the patch $1 to the pod ${POD}, as a user who can write only pods/dynamic.
patch_dynamic() {
  kubectl patch pod "${POD}" --as=tenant --subresource=dynamic --patch="$1" "${@:2}"
}

# update patches the containers of the pod with the JSON object $1.
update() {
  patch_dynamic "{\"spec\": {\"containers\": [$1]}}" "${@:2}"
}

# remove removes the container named $1.
remove() {
  update "{\"name\": \"$1\", \"\$patch\": \"delete\"}"
}

# is_ready waits until the container named $1 is ready.
is_ready() {
  kubectl wait "pod/${POD}" --for=jsonpath="{.status.containerStatuses[?(@.name==\"$1\")].ready}"=true --timeout=2m
}

# create_pod creates the pod ${POD} with the image $1. Remaining arguments go to 'kubectl run'.
create_pod() {
  kubectl run "${POD}" --image="$1" --overrides='{"spec": {"terminationGracePeriodSeconds": 1}}' "${@:2}" -- sleep 3600
}

# sleeper prints a container named $1 with the image $2, and the fields of the JSON object $3.
sleeper() {
  jq --null-input --compact-output --arg name "$1" --arg image "$2" \
    "{\$name, \$image, command: [\"sleep\", \"3600\"]} + ${3:-null}"
}

# container prints a container named $1 with the capability $2.
container() {
  sleeper "$1" "${IMAGE}" "{securityContext: {capabilities: {add: [\"$2\"]}}}"
}

create_forbidden_pod() {
  kubectl run forbidden --dry-run=server --image="${IMAGE}" \
    --overrides="{\"spec\": {\"containers\": [$(container c SYS_ADMIN)]}}"
}

is_mutated() {
  [[ $(kubectl run probe --dry-run=server --image="${IMAGE}" -o jsonpath='{.spec.containers[0].workingDir}') == /tmp ]]
}

# test::policies tests validation and mutation in both admission modes.
test::policies() {
  local POD=web
  "${ENGINE}::install"
  "${ENGINE}::start"
  eventually kubectl apply -f "${REPO_ROOT}/hack/testing/policy-engines/${ENGINE}.yaml"
  eventually fails_with "SYS_ADMIN is forbidden" create_forbidden_pod
  eventually is_mutated
  create_pod "${IMAGE}" >/dev/null
  kubectl wait --for=condition=Ready pod/web --timeout=2m >/dev/null

  log::step "create-equivalent admission"
  check "a compliant addition is accepted" update "$(container good CHOWN)"
  check "the added container runs" is_ready good
  check "the mutation reaches the added container" test "$(kubectl exec web --container=good -- pwd)" = /tmp
  check "an addition with SYS_ADMIN is denied" fails_with "SYS_ADMIN is forbidden" update "$(container bad SYS_ADMIN)"
  check "an update to a forbidden image is denied" fails_with "only from registry.k8s.io" \
    update "{\"name\": \"good\", \"image\": \"${FORBIDDEN_IMAGE}\"}"
  check "a removal is accepted" remove good
  check "'kubectl dynamic check' passes" eventually kubectl dynamic check

  log::step "fail-closed admission"
  # An engine can exit while the API server is down, and has no Deployment to restart it.
  engine::stop
  APISERVER_FLAGS=--enable-create-equivalent-admission=false "${CLUSTER}" restart kube-apiserver &>>"${OUT}/cluster.log"
  "${ENGINE}::start"
  eventually fails_with "SYS_ADMIN is forbidden" create_forbidden_pod
  check "the stock webhook blocks pods/dynamic" \
    fails_with "but not UPDATE of pods/dynamic" update "$(container good2 CHOWN)"
  "${ENGINE}::cover_dynamic"
  check "a webhook that covers pods/dynamic lets SYS_ADMIN through" \
    eventually update "$(container bad SYS_ADMIN)" --dry-run=server
  check "'kubectl dynamic check' warns about it" fails_with "belongs to a policy engine" kubectl dynamic check
}

# test::image_verification tests Kyverno's verifyImages rules with a static cosign key.
test::image_verification() {
  local POD name unreachable
  registry::start
  # The labels give each image its own digest. The Pod and the addition use different images, so
  # that the verdict for the Pod does not cover the addition.
  for name in app signed unsigned; do
    eventually crane mutate "${REGISTRY}/busybox" --label="name=${name}" --tag="${REGISTRY}/${name}"
  done
  export COSIGN_PASSWORD=
  cosign generate-key-pair --output-key-prefix="${OUT}/cosign" &>>"${OUT}/cosign.log"
  eventually cosign sign --key="${OUT}/cosign.key" \
    --tlog-upload=false --use-signing-config=false --new-bundle-format=false \
    "${REGISTRY}/app" "${REGISTRY}/signed"
  unreachable=127.0.0.1:1/unsigned@$(crane digest "${REGISTRY}/unsigned")
  kyverno::install
  kyverno::start
  jq --raw-input --slurp --raw-output --rawfile key "${OUT}/cosign.pub" 'gsub("\"PUBLIC_KEY\""; $key | tojson)' \
    "${REPO_ROOT}/hack/testing/policy-engines/${ENGINE}.yaml" >"${OUT}/policies.yaml"
  eventually kubectl apply -f "${OUT}/policies.yaml"

  for POD in all-operations create-only; do
    log::step "policy ${POD}"
    eventually fails_with "no signatures found" create_pod "${REGISTRY}/unsigned" --dry-run=server
    eventually fails_with "denied the request" create_pod "${unreachable}" --dry-run=server
    eventually create_pod "${REGISTRY}/app"
    eventually is_ready "${POD}"
    check "an unsigned image is denied" \
      fails_with "no signatures found" update "$(sleeper unsigned "${REGISTRY}/unsigned")"
    check "an unverified image with a forged verdict is denied" \
      fails_with "kyverno.svc" add_with_verdict "${unreachable}"
    check "a signed image is accepted" update "$(sleeper signed "${REGISTRY}/signed")"
    check "the added container runs" is_ready signed
    check "the added image is pinned to the verified digest" test "$(crane digest "${REGISTRY}/signed")" = \
      "$(kubectl get pod "${POD}" -o jsonpath='{.spec.containers[?(@.name=="signed")].image}' |
        cut --delimiter=@ --fields=2)"
    check "a removal is accepted" remove signed
  done
}

# add_with_verdict adds a container with the image $1, and adds "pass" for that image to Kyverno's
# annotation.
add_with_verdict() {
  patch_dynamic "$(kubectl get pod "${POD}" -o json |
    jq --argjson added "$(sleeper forged "$1")" \
      --from-file "${REPO_ROOT}/hack/testing/policy-engines/forged-verdict.jq")"
}

# test::injection tests Istio's sidecar injector, which redirects network probes to its proxy.
test::injection() {
  local POD=web http
  registry::start
  istio::install
  istio::start
  eventually is_injected
  create_pod "${IMAGE}" >/dev/null
  eventually is_ready web

  http=$(sleeper http "${IMAGE}" '{readinessProbe: {httpGet: {port: 8080}}}')
  check "an addition without probes is accepted" update "$(sleeper plain "${IMAGE}")"
  check "the added container runs" is_ready plain
  check "an addition with an exec probe is accepted" \
    update "$(sleeper exec "${IMAGE}" '{readinessProbe: {exec: {command: ["true"]}}}')"
  check "the added container becomes ready" is_ready exec
  check "an addition with an HTTP probe is denied, and the error names the fix" \
    fails_with "use an exec probe" update "${http}"
  check "the error names the webhook" fails_with "namespace.sidecar-injector.istio.io" update "${http}"
  check "a removal is accepted" remove exec
}

is_injected() {
  create_pod "${IMAGE}" --dry-run=server -o jsonpath='{..name}' | grep istio-proxy
}

engine::test() {
  kubectl create role dynamic --verb=get,patch --resource=pods/dynamic >/dev/null
  kubectl create rolebinding dynamic --role=dynamic --user=tenant >/dev/null
  kubectl create rolebinding view --clusterrole=view --user=tenant >/dev/null
  case "${ENGINE}" in
    kyverno-1.18) test::image_verification ;;
    istio) test::injection ;;
    *) test::policies ;;
  esac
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
  if [[ -n ${REGISTRY_PID:-} ]]; then
    kill "${REGISTRY_PID}" 2>/dev/null || true
    REGISTRY_PID=
  fi
  "${CLUSTER}" down &>>"${OUT}/cluster.log"
}

if (( $# == 0 )); then
  set -- "${ENGINES[@]}"
fi
for ENGINE in "$@"; do
  [[ " ${ENGINES[*]} " == *" ${ENGINE} "* ]] || log::die "unknown engine '${ENGINE}'; valid engines: ${ENGINES[*]}"
done
if cluster::exists; then
  log::die "this test needs its own cluster; run: make down"
fi
if [[ -z ${IN_NETWORK_NAMESPACE:-} ]]; then
  "${REPO_ROOT}/hack/build.sh" "$@"
  IN_NETWORK_NAMESPACE=true exec unshare --net "$0" "$@"
fi
ip link set lo up
rm -rf "${OUT}"
mkdir -p "${OUT}"
trap cleanup EXIT
for ENGINE in "$@"; do
  log::step "starting a cluster for ${ENGINE}"
  APISERVER_FLAGS=--enable-create-equivalent-admission "${CLUSTER}" up &>>"${OUT}/cluster.log" ||
    log::die "the cluster did not start; see ${OUT}/cluster.log"
  KUBECONFIG=$(cluster::get .kubeconfig)
  export KUBECONFIG
  engine::test
  cleanup
done
trap - EXIT
log::step "PASS: $*"
