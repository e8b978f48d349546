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

# Starts the kubelet and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::kubelet() {
  local dns=${KUBE_DNS_SERVER_IP} flags=()
  # Without cluster DNS, pods use the host's name server.
  if [[ -z ${dns} ]]; then
    dns=$(awk '$1 == "nameserver" && $2 ~ /^[0-9.]+$/ && $2 !~ /^127\./ { print $2; exit }' "${KUBELET_RESOLV_CONF}" 2>/dev/null || true)
  fi
  mkdir -p "${POD_MANIFEST_PATH}" "${CLUSTER_DIR}/volume-plugins"
  {
    cat <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: "${KUBELET_HOST}"
port: ${KUBELET_PORT}
readOnlyPort: ${KUBELET_READ_ONLY_PORT}
healthzBindAddress: "${KUBELET_HOST}"
healthzPort: ${KUBELET_HEALTHZ_PORT}
tlsCertFile: "${CERT_DIR}/kubelet-serving.crt"
tlsPrivateKeyFile: "${CERT_DIR}/kubelet-serving.key"
authentication:
  anonymous:
    enabled: false
  webhook:
    enabled: true
  x509:
    clientCAFile: "${CERT_DIR}/ca.crt"
authorization:
  mode: Webhook
containerRuntimeEndpoint: "${CONTAINER_RUNTIME_ENDPOINT}"
runtimeRequestTimeout: "${RUNTIME_REQUEST_TIMEOUT}"
cgroupDriver: "${CGROUP_DRIVER}"
cgroupRoot: "${CGROUP_ROOT}"
cpuCFSQuota: ${CPU_CFS_QUOTA}
failSwapOn: ${FAIL_SWAP_ON}
staticPodPath: "${POD_MANIFEST_PATH}"
podLogsDir: "${POD_LOGS_DIR}"
volumePluginDir: "${CLUSTER_DIR}/volume-plugins"
resolvConf: "${KUBELET_RESOLV_CONF}"
clusterDNS: ["${dns:-$(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")0}"]
clusterDomain: "${KUBE_DNS_NAME}"
evictionPressureTransitionPeriod: "${EVICTION_PRESSURE_TRANSITION_PERIOD}"
# Disable image garbage collection, because there may be no registry to pull from.
imageGCHighThresholdPercent: 100
END
    yaml_value imageServiceEndpoint "${IMAGE_SERVICE_ENDPOINT}"
    yaml_map evictionHard "${EVICTION_HARD}" "<" '"'
    yaml_map evictionSoft "${EVICTION_SOFT}" "<" '"'
    yaml_map featureGates "${FEATURE_GATES}"
    yaml_value topologyManagerPolicy "${TOPOLOGY_MANAGER_POLICY}"
    yaml_value memoryManagerPolicy "${MEMORY_MANAGER_POLICY}"
    yaml_value cpuManagerPolicy "${CPUMANAGER_POLICY}"
    yaml_value cpuManagerReconcilePeriod "${CPUMANAGER_RECONCILE_PERIOD}"
    yaml_map cpuManagerPolicyOptions "${CPUMANAGER_POLICY_OPTIONS}" = '"'
    if [[ ${LIMITED_SWAP} == true ]]; then
      yaml_map memorySwap swapBehavior=LimitedSwap
    fi
    if [[ $(host::cgroup_version) == 1 ]]; then
      echo "failCgroupV1: false"
    fi
    if ! host::has_cap_sys_resource; then
      echo "oomScoreAdj: 0"
    fi
  } >"${RUN_DIR}/kubelet.yaml"
  daemon::start kubelet "${GO_OUT}/kubelet" --v="${LOG_LEVEL}" --vmodule="${LOG_SPEC}" \
    --config="${RUN_DIR}/kubelet.yaml" --kubeconfig="${CERT_DIR}/kubelet.kubeconfig" --root-dir="${KUBELET_DIR}" \
    --cert-dir="${KUBELET_DIR}/pki" --hostname-override="${HOSTNAME_OVERRIDE}" "${flags[@]}" ${KUBELET_FLAGS}
}

ready::kubelet() {
  daemon::http_ok "${KUBELET_HEALTHZ_PORT}" /healthz
}
