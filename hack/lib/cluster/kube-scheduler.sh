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

# Starts kube-scheduler and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::kube-scheduler() {
  local kubeconfig=${CERT_DIR}/kube-scheduler.kubeconfig flags=()
  [[ -z ${EMULATED_VERSION} ]] || flags+=(--emulated-version="kube=${EMULATED_VERSION}")
  cat >"${RUN_DIR}/kube-scheduler.yaml" <<END
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection:
  kubeconfig: ${kubeconfig}
leaderElection:
  leaderElect: ${LEADER_ELECT}
END
  daemon::start kube-scheduler "${GO_OUT}/kube-scheduler" --v="${LOG_LEVEL}" --vmodule="${LOG_SPEC}" \
    --config="${RUN_DIR}/kube-scheduler.yaml" --authentication-kubeconfig="${kubeconfig}" --authorization-kubeconfig="${kubeconfig}" \
    --bind-address="${API_BIND_ADDR}" --secure-port="${SCHEDULER_SECURE_PORT}" --cert-dir="${CERT_DIR}" \
    --feature-gates="${FEATURE_GATES}" "${flags[@]}" ${SCHEDULER_FLAGS}
}

ready::kube-scheduler() {
  # Without credentials, kubectl prompts for a username.
  "${GO_OUT}/kubectl" --kubeconfig=/dev/null --server="https://127.0.0.1:${SCHEDULER_SECURE_PORT}" --insecure-skip-tls-verify \
    --client-certificate="${CERT_DIR}/admin.crt" --client-key="${CERT_DIR}/admin.key" get --raw=/healthz --request-timeout=5s
}
