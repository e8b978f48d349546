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

# Starts kube-controller-manager and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::kube-controller-manager() {
  local kubeconfig=${CERT_DIR}/kube-controller-manager.kubeconfig flags=()
  [[ -z ${EMULATED_VERSION} ]] || flags+=(--emulated-version="kube=${EMULATED_VERSION}")
  daemon::start kube-controller-manager "${GO_OUT}/kube-controller-manager" --v="${LOG_LEVEL}" --vmodule="${LOG_SPEC}" \
    --kubeconfig="${kubeconfig}" --authentication-kubeconfig="${kubeconfig}" --authorization-kubeconfig="${kubeconfig}" \
    --bind-address="${API_BIND_ADDR}" --secure-port="${KCM_SECURE_PORT}" --cert-dir="${CERT_DIR}" \
    --leader-elect="${LEADER_ELECT}" --controllers="${KUBE_CONTROLLERS}" --use-service-account-credentials \
    --root-ca-file="${CERT_DIR}/ca.crt" --service-account-private-key-file="${SERVICE_ACCOUNT_KEY}" \
    --cluster-signing-cert-file="${CERT_DIR}/ca.crt" --cluster-signing-key-file="${CERT_DIR}/ca.key" \
    --enable-hostpath-provisioner="${ENABLE_HOSTPATH_PROVISIONER}" \
    --feature-gates="${FEATURE_GATES}" "${flags[@]}" ${CONTROLLER_MANAGER_FLAGS}
}

ready::kube-controller-manager() {
  # Pods cannot be created until the default service account exists.
  "${KUBECTL[@]}" get serviceaccount default --namespace=default
}
