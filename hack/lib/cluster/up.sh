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

# Starts the local cluster.

cluster::check_binaries() {
  local name missing=()
  for name in kubectl $(components); do
    [[ -x ${GO_OUT}/${name} ]] || missing+=("${name}")
  done
  if component_enabled containerd; then
    for name in ctr "${RUNTIME}" containerd-shim-runc-v2 cni/ptp; do
      [[ -x ${GO_OUT}/${name} ]] || missing+=("${name}")
    done
  fi
  if (( ${#missing[@]} > 0 )); then
    log::die "binaries not found in ${GO_OUT}: ${missing[*]}; run 'make build RUNTIME=${RUNTIME}', or set GO_OUT to their directory"
  fi
}

# cluster::check_ports fails early if a port is in use or a socket path is too long.
cluster::check_ports() {
  local entry name port
  for entry in etcd:ETCD_PORT etcd:ETCD_PEER_PORT kube-apiserver:API_SECURE_PORT kube-controller-manager:KCM_SECURE_PORT \
      kube-scheduler:SCHEDULER_SECURE_PORT kubelet:KUBELET_PORT kubelet:KUBELET_HEALTHZ_PORT \
      kube-proxy:PROXY_HEALTHZ_PORT kube-proxy:PROXY_METRICS_PORT; do
    component_enabled "${entry%:*}" || continue
    name=${entry#*:}
    port=${!name}
    if (exec 3<>"/dev/tcp/127.0.0.1/${port}") 2>/dev/null; then
      log::die "port ${port} is already in use; set ${name} to a free port"
    fi
  done
  # sockaddr_un holds at most 107 characters.
  for name in "${CONTAINERD_SOCKET}.ttrpc" "${KUBELET_DIR}/device-plugins/kubelet.sock"; do
    if (( ${#name} > 107 )); then
      log::die "socket path ${name} is too long; set CLUSTER_DIR to a shorter path"
    fi
  done
}

# cluster::start starts the given components, unless they are already running, and waits for them to
# become ready. etcd, the API server and containerd must be ready before the next component starts.
# The kubelet exits if it cannot connect to containerd.
cluster::start() {
  local name started=()
  for name in "$@"; do
    daemon::pid "${name}" >/dev/null && continue
    log::step "starting ${name}"
    "start::${name}"
    started+=("${name}")
    if [[ ${name} == etcd || ${name} == kube-apiserver || ${name} == containerd ]]; then
      daemon::wait "${name}" "${START_TIMEOUT}" "${name}" "ready::${name}"
    fi
  done
  for name in "${started[@]}"; do
    daemon::wait "${name}" "${START_TIMEOUT}" "${name}" "ready::${name}"
  done
}

# cluster::objects creates the same initial API objects as upstream's hack/local-up-cluster.sh, and
# a RuntimeClass if gVisor is built.
cluster::objects() {
  {
    cat <<END
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kube-apiserver-kubelet-admin
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:kubelet-api-admin
subjects:
- apiGroup: rbac.authorization.k8s.io
  kind: User
  name: kube-apiserver
END
    if [[ ${KUBE_DEFAULT_STORAGE_CLASS} == true ]]; then
      cat <<END
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: standard
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
provisioner: kubernetes.io/host-path
END
    fi
    if component_enabled containerd && containerd::has_gvisor; then
      cat <<END
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata:
  name: gvisor
handler: runsc
END
    fi
  } | "${KUBECTL[@]}" apply -f - >>"${LOG_DIR}/objects.log" 2>&1 ||
    log::die "could not create the initial objects: $(tail -n 3 "${LOG_DIR}/objects.log")"
}

node_ready() {
  [[ $("${KUBECTL[@]}" get node "${HOSTNAME_OVERRIDE}" \
    -o jsonpath='{.status.conditions[?(@.type=="Ready")].status} {.spec.taints[*].key}') == "True " ]]
}

cluster::dead() {
  local name
  for name in $(components); do
    daemon::pid "${name}" >/dev/null || echo "${name}"
  done
}

# cluster::stale prints the running components whose binaries were rebuilt after they started.
cluster::stale() {
  local name pid
  for name in $(components); do
    if pid=$(daemon::pid "${name}") && ! cmp --silent "/proc/${pid}/exe" "${GO_OUT}/${name}"; then
      echo "${name}"
    fi
  done
}

cluster::up() {
  local dead stale
  deps::require iptables iproute2 jq openssl mount util-linux procps
  cluster::check_binaries
  if [[ -f ${SETTINGS_FILE} ]]; then
    dead=$(cluster::dead)
    stale=$(cluster::stale)
    if [[ $(wc -w <<<"${dead}") == $(components | wc -l) ]]; then
      log::step "cleaning up a previous cluster"
      cluster::remove
      settings::load
    elif [[ -n ${dead} ]]; then
      log::step "components not running: ${dead//$'\n'/ }"
    elif [[ -z ${stale} ]]; then
      # An interrupted 'up' may have skipped these steps.
      ! component_enabled containerd || images::import
      [[ ${START_MODE} == kubeletonly ]] || cluster::objects
      if (( ${#CHANGED_SETTINGS[@]} > 0 )); then
        log::warn "the cluster was started with different values for ${CHANGED_SETTINGS[*]}; to apply the new values, run 'restart <component>', or 'down' and 'up'"
      fi
      log::step "the cluster is already running; export KUBECONFIG=${KUBECONFIG_FILE}"
      return 0
    fi
    if [[ -n ${stale} ]]; then
      log::step "restarting rebuilt components: ${stale//$'\n'/ }"
      # shellcheck disable=SC2086 # Split into one argument per component.
      daemon::stop ${stale}
    fi
  elif [[ -n $(host::leftovers) ]]; then
    log::step "cleaning up a previous cluster"
    cluster::remove
  fi

  if [[ ! -f ${SETTINGS_FILE} ]]; then
    cluster::check_ports
    # Delete old logs only inside CLUSTER_DIR, because LOG_DIR may be shared, such as /var/log.
    [[ ${LOG_DIR} != "${CLUSTER_DIR}"/* ]] || rm -rf "${LOG_DIR}"
    mkdir -p "${RUN_DIR}" "${LOG_DIR}" "${ETCD_DIR}"
    chmod 700 "${RUN_DIR}" "${ETCD_DIR}"
    host::save_state
    settings::save
    log::step "preparing the host: cgroup v$(host::cgroup_version), driver ${CGROUP_DRIVER}, feature gates ${FEATURE_GATES}"
    host::prepare
    pki::create
  fi

  # Start containerd first, so that the images are available before any pod starts.
  if component_enabled containerd; then
    cluster::start containerd
    images::import
  fi
  # shellcheck disable=SC2046 # Split into one argument per component.
  cluster::start $(components)
  if [[ ${START_MODE} != kubeletonly ]]; then
    cluster::objects
    if component_enabled kubelet; then
      daemon::wait kubelet "${START_TIMEOUT}" "node ${HOSTNAME_OVERRIDE} to be Ready" node_ready
      cluster::warn_pressure
    fi
  fi
  dead=$(cluster::dead)
  [[ -z ${dead} ]] || log::die "components exited shortly after starting: ${dead//$'\n'/ }; see ${LOG_DIR}"
  cat <<END
Local Kubernetes cluster is running (no cluster DNS; use IP addresses to reach services).

  export KUBECONFIG=${KUBECONFIG_FILE}
  ${GO_OUT}/kubectl get nodes

Logs: ${LOG_DIR}/{$(components | paste -sd,)}.log
END
  log::step "up"
}

# cluster::warn_pressure warns if the node is Ready but rejects pods because of resource pressure.
cluster::warn_pressure() {
  local pressure
  pressure=$("${KUBECTL[@]}" get node "${HOSTNAME_OVERRIDE}" \
    -o jsonpath='{range .status.conditions[?(@.status=="True")]}{.type}{"\n"}{end}' | grep Pressure || true)
  if [[ -n ${pressure} ]]; then
    log::warn "the node has ${pressure//$'\n'/ } and rejects pods; free up resources or change EVICTION_HARD (currently ${EVICTION_HARD})"
  fi
}
