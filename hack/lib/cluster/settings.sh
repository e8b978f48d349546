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
if [[ ! -e ${CLUSTER_DIR}/lock &&
  -n $(find "${CLUSTER_DIR}" -mindepth 1 -maxdepth 1 ! -name pki ! -name lost+found -print -quit) ]]; then
  log::die "CLUSTER_DIR ${CLUSTER_DIR} contains unrelated files; specify an empty or new directory"
fi

RUN_DIR=${CLUSTER_DIR}/run
BEFORE_DIR=${RUN_DIR}/before
CERT_DIR=${CLUSTER_DIR}/pki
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
NODE_NAME=127.0.0.1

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
  setting LOG_DIR "${CLUSTER_DIR}/logs"
  setting LOG_LEVEL 3
  # all, kubeletonly, nokubelet, nokubeproxy or nokubelet,nokubeproxy
  setting START_MODE all
  if [[ -n ${FEATURE_GATES:-} ]]; then
    FEATURE_GATES=$(cluster::feature_gates "${FEATURE_GATES}")
  fi
  setting FEATURE_GATES "$(cluster::feature_gates '')"

  # etcd also uses the next port, for its peers.
  setting ETCD_PORT 2379
  setting API_SECURE_PORT 6443
  setting RUNTIME_CONFIG ""
  setting AUDIT_POLICY_FILE ""
  setting ENABLE_ADMISSION_PLUGINS NodeRestriction
  setting CLUSTER_CIDR 10.1.0.0/16
  setting SERVICE_CLUSTER_IP_RANGE 10.0.0.0/24
  # iptables or nftables
  setting KUBE_PROXY_MODE iptables

  # The OCI runtime that containerd uses: runc or crun.
  setting RUNTIME runc
  setting KUBELET_HOST 127.0.0.1
  setting CGROUP_DRIVER cgroupfs
  setting CGROUP_ROOT /dynamic-containers
  setting CPUMANAGER_POLICY none
  setting LIMITED_SWAP false
  # Use absolute thresholds, because 10% of a large disk is plenty of free space.
  setting EVICTION_HARD "imagefs.available<2Gi,memory.available<100Mi,nodefs.available<2Gi,nodefs.inodesFree<5%"

  # Additional flags. They override the flags and the configuration that the script sets.
  for name in ETCD CONTAINERD APISERVER CONTROLLER_MANAGER SCHEDULER KUBELET PROXY; do
    setting "${name}_FLAGS" ""
  done

  LOG_DIR=$(realpath -m "${LOG_DIR}")
  GO_OUT=$(realpath -m "${GO_OUT}")
  KUBECTL=("${GO_OUT}/kubectl" --kubeconfig="${KUBECONFIG_FILE}")
  # A cgroup in a single hierarchy is enough to find the daemons and their child processes.
  DAEMONS_CGROUP=$(host::cgroup_mounts | grep -m1 '/pids$' || host::cgroup_mounts | head -n 1)
  DAEMONS_CGROUP=${DAEMONS_CGROUP}${CGROUP_ROOT}/daemons
}

# settings::reject_unsupported exits if the environment has a variable of upstream's script that
# this script would otherwise ignore.
settings::reject_unsupported() {
  local name accepted replacement value errors=''
  while read -r name accepted replacement; do
    value=$(printenv "${name}" || true)
    if [[ -n ${value} && ! ${value} =~ ^(${accepted})$ ]]; then
      errors+=$'\n'"  ${name}=${value}: ${replacement//VALUE/"${value}"}"
    fi
  done < <(grep '^[A-Z]' "${REPO_ROOT}/hack/lib/cluster/upstream-variables.txt")
  if [[ -n ${errors} ]]; then
    log::die "this script does not support these settings of upstream's script; unset them:${errors}"
  fi
}

settings::save() {
  local name
  for name in "${SETTINGS[@]}"; do
    printf '%s=%s\n' "${name}" "${!name//\\/\\\\}"
  done >"${SETTINGS_FILE}"
}

# components prints the components that START_MODE selects, in startup order.
components() {
  local name
  for name in "${COMPONENTS[@]}"; do
    case "${START_MODE}:${name}" in
      kubeletonly:containerd|kubeletonly:kubelet) ;;
      kubeletonly:*) continue ;;
      *nokubelet*:containerd|*nokubelet*:kubelet|*nokubeproxy*:kube-proxy) continue ;;
    esac
    echo "${name}"
  done
}

component_enabled() {
  # 'grep -q' could exit before the writer finishes, which would fail the pipeline.
  components | grep -x "$1" >/dev/null
}
