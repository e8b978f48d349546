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

# Defines the local cluster's settings. In order of precedence, a value comes from the environment,
# from the settings saved when the cluster started, or from the defaults in this file.

# shellcheck disable=SC2034 # Used by the other files in this directory.

COMPONENTS=(etcd kube-apiserver kube-controller-manager kube-scheduler containerd kubelet kube-proxy)

CLUSTER_DIR=${CLUSTER_DIR:-${REPO_ROOT}/_output/cluster}
mkdir -p "${CLUSTER_DIR}"
CLUSTER_DIR=$(cd "${CLUSTER_DIR}" && pwd -P)
# 'down' deletes the contents of CLUSTER_DIR, so reject a directory with unrelated files.
# Pre-existing certificates are allowed.
if [[ ! -e ${CLUSTER_DIR}/lock && -n $(find "${CLUSTER_DIR}" -mindepth 1 -maxdepth 1 ! -name pki ! -name lost+found -print -quit) ]]; then
  log::die "CLUSTER_DIR ${CLUSTER_DIR} contains unrelated files; specify an empty or new directory"
fi

RUN_DIR=${CLUSTER_DIR}/run
BEFORE_DIR=${RUN_DIR}/before
KUBELET_DIR=${CLUSTER_DIR}/kubelet
POD_LOGS_DIR=${CLUSTER_DIR}/pod-logs
CNI_DIR=${CLUSTER_DIR}/cni
CONTAINERD_SOCKET=${CLUSTER_DIR}/containerd.sock
# Use a short path, because the length of Unix socket paths is limited.
SHIM_DIR=/run/dynamic-containers-$(cksum <<<"${CLUSTER_DIR}" | cut -d ' ' -f 1)
KUBECONFIG_FILE=${CLUSTER_DIR}/kubeconfig
# Avoid creating root-owned files in the user's home directory.
export KUBECACHEDIR=${CLUSTER_DIR}/kubectl
SETTINGS_FILE=${RUN_DIR}/settings
RUNTIME_MOUNTS=${RUN_DIR}/namespaces/containerd
NETWORK_NAME=dynamic-containers

SETTINGS=()
CHANGED_SETTINGS=()
declare -A SAVED_SETTINGS=()

# setting defines variable $1 from the environment, the saved settings or the default $2, in that
# order of precedence.
setting() {
  SETTINGS+=("$1")
  if [[ -z ${!1:-} ]]; then
    printf -v "$1" '%s' "${SAVED_SETTINGS[$1]-$2}"
  elif [[ -v SAVED_SETTINGS[$1] && ${SAVED_SETTINGS[$1]} != "${!1}" ]]; then
    CHANGED_SETTINGS+=("$1")
  fi
}

settings::load() {
  local name value
  SETTINGS=() CHANGED_SETTINGS=() SAVED_SETTINGS=()
  if [[ -f ${SETTINGS_FILE} ]]; then
    while IFS='=' read -r name value; do
      printf -v "SAVED_SETTINGS[${name}]" '%b' "${value}"
    done <"${SETTINGS_FILE}"
  fi

  setting GO_OUT "${REPO_ROOT}/_output/bin"
  setting IMAGES_DIR "${REPO_ROOT}/_output/images"
  setting LOG_DIR "${CLUSTER_DIR}/logs"
  setting LOG_LEVEL 3
  setting LOG_SPEC ""
  # Seconds to wait for a component to become ready. Increase this on slow hosts.
  setting START_TIMEOUT 600
  # all, kubeletonly, nokubelet, nokubeproxy or nokubelet,nokubeproxy
  setting START_MODE all

  setting FEATURE_GATES DynamicContainers=true,DynamicNodeLocalEphemeralVolumes=true
  setting RUNTIME_CONFIG ""
  setting EMULATED_VERSION ""

  # All listeners are on loopback.
  setting API_BIND_ADDR 127.0.0.1
  setting API_HOST_IP 127.0.0.1
  setting API_SECURE_PORT 6443
  setting ADVERTISE_ADDRESS ""
  setting EXTERNAL_HOSTNAME localhost
  setting ETCD_HOST 127.0.0.1
  setting ETCD_PORT 2379
  setting ETCD_PEER_PORT 2380
  setting ETCD_DIR "${CLUSTER_DIR}/etcd"
  setting PRESERVE_ETCD false
  setting KCM_SECURE_PORT 10257
  setting SCHEDULER_SECURE_PORT 10259
  setting KUBELET_HOST 127.0.0.1
  setting KUBELET_PORT 10250
  setting KUBELET_HEALTHZ_PORT 10248
  setting KUBELET_READ_ONLY_PORT 0
  setting PROXY_HEALTHZ_PORT 10256
  setting PROXY_METRICS_PORT 10249

  setting CLUSTER_CIDR 10.1.0.0/16
  setting SERVICE_CLUSTER_IP_RANGE 10.0.0.0/24
  setting NODE_PORT_RANGE ""

  setting CERT_DIR "${CLUSTER_DIR}/pki"
  setting REUSE_CERTS false
  setting SERVICE_ACCOUNT_KEY "${CERT_DIR}/service-account.key"
  setting AUTHORIZATION_MODE Node,RBAC
  setting AUTHORIZATION_CONFIG ""
  setting AUDIT_POLICY_FILE ""
  setting ENABLE_ADMISSION_PLUGINS NodeRestriction
  setting DISABLE_ADMISSION_PLUGINS ""
  setting ADMISSION_CONTROL_CONFIG_FILE ""
  setting ALLOW_PRIVILEGED true
  setting KUBE_DEFAULT_STORAGE_CLASS true
  setting ENABLE_HOSTPATH_PROVISIONER false
  setting KUBE_CONTROLLERS "*"
  setting LEADER_ELECT false

  setting HOSTNAME_OVERRIDE 127.0.0.1
  # The OCI runtime that containerd uses: runc or crun.
  setting RUNTIME runc
  setting CONTAINER_RUNTIME_ENDPOINT "unix://${CONTAINERD_SOCKET}"
  setting IMAGE_SERVICE_ENDPOINT ""
  setting RUNTIME_REQUEST_TIMEOUT 2m
  setting POD_MANIFEST_PATH "${CLUSTER_DIR}/static-pods"
  setting KUBELET_RESOLV_CONF /etc/resolv.conf
  setting KUBE_DNS_SERVER_IP ""
  setting KUBE_DNS_NAME cluster.local
  setting CGROUP_DRIVER cgroupfs
  setting CGROUP_ROOT /dynamic-containers
  setting CPU_CFS_QUOTA true
  setting FAIL_SWAP_ON false
  setting LIMITED_SWAP ""
  # Use absolute thresholds, because 10% of a large disk is plenty of free space.
  setting EVICTION_HARD "imagefs.available<2Gi,memory.available<100Mi,nodefs.available<2Gi,nodefs.inodesFree<5%"
  setting EVICTION_SOFT ""
  setting EVICTION_PRESSURE_TRANSITION_PERIOD 1m
  setting TOPOLOGY_MANAGER_POLICY ""
  setting MEMORY_MANAGER_POLICY ""
  setting CPUMANAGER_POLICY ""
  setting CPUMANAGER_RECONCILE_PERIOD ""
  setting CPUMANAGER_POLICY_OPTIONS ""
  setting KUBE_PROXY_MODE ""

  setting ETCD_FLAGS ""
  setting CONTAINERD_FLAGS ""
  setting APISERVER_FLAGS ""
  setting CONTROLLER_MANAGER_FLAGS ""
  setting SCHEDULER_FLAGS ""
  setting KUBELET_FLAGS ""
  setting PROXY_FLAGS ""

  LOG_DIR=$(realpath -m "${LOG_DIR}")
  GO_OUT=$(realpath -m "${GO_OUT}")
  KUBECTL=("${GO_OUT}/kubectl" --kubeconfig="${KUBECONFIG_FILE}")
  # A cgroup in a single hierarchy is enough to find the daemons and their child processes.
  DAEMONS_CGROUP=$(host::cgroup_mounts | grep -m1 '/pids$' || host::cgroup_mounts | head -n 1)
  DAEMONS_CGROUP=${DAEMONS_CGROUP}${CGROUP_ROOT}/daemons
}

settings::save() {
  local name
  for name in "${SETTINGS[@]}"; do
    printf '%s=%s\n' "${name}" "${!name//\\/\\\\}"
  done >"${SETTINGS_FILE}"
}

uses_local_runtime() {
  [[ ${CONTAINER_RUNTIME_ENDPOINT} == "unix://${CONTAINERD_SOCKET}" ]]
}

# components prints the components that START_MODE and CONTAINER_RUNTIME_ENDPOINT select, in startup
# order.
components() {
  local name
  for name in "${COMPONENTS[@]}"; do
    case "${START_MODE}:${name}" in
      kubeletonly:containerd|kubeletonly:kubelet) ;;
      kubeletonly:*) continue ;;
      *nokubelet*:containerd|*nokubelet*:kubelet|*nokubeproxy*:kube-proxy) continue ;;
    esac
    if [[ ${name} == containerd ]] && ! uses_local_runtime; then
      continue
    fi
    echo "${name}"
  done
}

component_enabled() {
  # 'grep -q' could exit before the writer finishes, which would fail the pipeline.
  components | grep -x "$1" >/dev/null
}

# yaml_map converts the list $2 ("a=1,b=2") into a YAML map named $1. $3 is the key-value separator
# (default: "="), and $4 is an optional quote character for the values.
yaml_map() {
  local item items separator=${3:-=}
  [[ -n $2 ]] || return 0
  echo "$1:"
  IFS=, read -ra items <<<"$2"
  for item in "${items[@]}"; do
    echo "  ${item%%"${separator}"*}: ${4:-}${item#*"${separator}"}${4:-}"
  done
}

# yaml_value prints "$1: $2" unless $2 is empty.
yaml_value() {
  if [[ -n $2 ]]; then
    echo "$1: \"$2\""
  fi
}
