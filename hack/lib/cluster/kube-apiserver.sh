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

# Starts kube-apiserver and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::kube-apiserver() {
  local flags=()
  if [[ -n ${AUTHORIZATION_CONFIG} ]]; then
    flags+=(--authorization-config="${AUTHORIZATION_CONFIG}")
  else
    flags+=(--authorization-mode="${AUTHORIZATION_MODE}")
  fi
  if [[ -n ${AUDIT_POLICY_FILE} ]]; then
    flags+=(--audit-policy-file="${AUDIT_POLICY_FILE}" --audit-log-path="${LOG_DIR}/kube-apiserver-audit.log")
  fi
  if [[ -n ${ADVERTISE_ADDRESS} ]]; then
    flags+=(--advertise-address="${ADVERTISE_ADDRESS}")
  else
    # A loopback address cannot be an endpoint of the "kubernetes" service, so host::network
    # forwards that service's traffic instead. Set an advertise address anyway. Otherwise, the API
    # server derives one from the default route and exits if there is no such route.
    flags+=(--endpoint-reconciler-type=none --advertise-address="$(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")")
  fi
  [[ -z ${RUNTIME_CONFIG} ]] || flags+=(--runtime-config="${RUNTIME_CONFIG}")
  [[ -z ${EMULATED_VERSION} ]] || flags+=(--emulated-version="kube=${EMULATED_VERSION}")
  [[ -z ${NODE_PORT_RANGE} ]] || flags+=(--service-node-port-range="${NODE_PORT_RANGE}")
  [[ -z ${ADMISSION_CONTROL_CONFIG_FILE} ]] || flags+=(--admission-control-config-file="${ADMISSION_CONTROL_CONFIG_FILE}")
  daemon::start kube-apiserver "${GO_OUT}/kube-apiserver" --v="${LOG_LEVEL}" --vmodule="${LOG_SPEC}" \
    --etcd-servers="http://${ETCD_HOST}:${ETCD_PORT}" \
    --bind-address="${API_BIND_ADDR}" --secure-port="${API_SECURE_PORT}" --external-hostname="${EXTERNAL_HOSTNAME}" \
    --tls-cert-file="${CERT_DIR}/kube-apiserver.crt" --tls-private-key-file="${CERT_DIR}/kube-apiserver.key" --cert-dir="${CERT_DIR}" \
    --client-ca-file="${CERT_DIR}/ca.crt" \
    --kubelet-client-certificate="${CERT_DIR}/kube-apiserver-kubelet-client.crt" \
    --kubelet-client-key="${CERT_DIR}/kube-apiserver-kubelet-client.key" \
    --kubelet-certificate-authority="${CERT_DIR}/ca.crt" --kubelet-port="${KUBELET_PORT}" \
    --kubelet-preferred-address-types=Hostname \
    --service-account-key-file="${SERVICE_ACCOUNT_KEY}" --service-account-signing-key-file="${SERVICE_ACCOUNT_KEY}" \
    --service-account-issuer=https://kubernetes.default.svc --service-account-jwks-uri=https://kubernetes.default.svc/openid/v1/jwks \
    --requestheader-client-ca-file="${CERT_DIR}/front-proxy-ca.crt" --requestheader-allowed-names=system:auth-proxy \
    --requestheader-username-headers=X-Remote-User --requestheader-group-headers=X-Remote-Group --requestheader-extra-headers-prefix=X-Remote-Extra- \
    --proxy-client-cert-file="${CERT_DIR}/front-proxy-client.crt" --proxy-client-key-file="${CERT_DIR}/front-proxy-client.key" \
    --service-cluster-ip-range="${SERVICE_CLUSTER_IP_RANGE}" --allow-privileged="${ALLOW_PRIVILEGED}" \
    --enable-admission-plugins="${ENABLE_ADMISSION_PLUGINS}" --disable-admission-plugins="${DISABLE_ADMISSION_PLUGINS}" \
    --feature-gates="${FEATURE_GATES}" "${flags[@]}" ${APISERVER_FLAGS}
}

ready::kube-apiserver() {
  "${KUBECTL[@]}" get --raw=/readyz --request-timeout=5s
}
