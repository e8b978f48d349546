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

# Starts kube-proxy and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::kube-proxy() {
  {
    cat <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection:
  kubeconfig: ${CERT_DIR}/kube-proxy.kubeconfig
hostnameOverride: ${HOSTNAME_OVERRIDE}
mode: "${KUBE_PROXY_MODE}"
bindAddress: 127.0.0.1
healthzBindAddress: 127.0.0.1:${PROXY_HEALTHZ_PORT}
metricsBindAddress: 127.0.0.1:${PROXY_METRICS_PORT}
detectLocalMode: ClusterCIDR
clusterCIDR: ${CLUSTER_CIDR}
nodePortAddresses: ["127.0.0.0/8"]
conntrack:
  # Leave the host's connection tracking settings unchanged.
  maxPerCore: 0
  tcpEstablishedTimeout: 0s
  tcpCloseWaitTimeout: 0s
END
    yaml_map featureGates "${FEATURE_GATES}"
    if ! host::has_cap_sys_resource; then
      echo "oomScoreAdj: 0"
    fi
  } >"${RUN_DIR}/kube-proxy.yaml"
  daemon::start kube-proxy "${GO_OUT}/kube-proxy" --v="${LOG_LEVEL}" --vmodule="${LOG_SPEC}" \
    --config="${RUN_DIR}/kube-proxy.yaml" ${PROXY_FLAGS}
}

ready::kube-proxy() {
  daemon::http_ok "${PROXY_HEALTHZ_PORT}" /healthz
}
