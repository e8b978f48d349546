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

# Builds and runs a single-node Kubernetes cluster on the host: etcd, the control plane, containerd
# with runc and CNI, the kubelet and kube-proxy. The cluster has no DNS, because no CoreDNS image is
# available.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# Without GO_OUT in the environment, a running cluster uses the binaries that it started with.
GO_OUT=$(printenv GO_OUT || true)
source "${REPO_ROOT}/hack/lib/cluster/cgroup.sh"
source "${REPO_ROOT}/hack/lib/cluster/commands.sh"
source "${REPO_ROOT}/hack/lib/cluster/components.sh"
source "${REPO_ROOT}/hack/lib/cluster/daemon.sh"
source "${REPO_ROOT}/hack/lib/cluster/host.sh"
source "${REPO_ROOT}/hack/lib/cluster/network.sh"
source "${REPO_ROOT}/hack/lib/cluster/pki.sh"
source "${REPO_ROOT}/hack/lib/cluster/settings.sh"

usage() {
  cat <<END
Without a command, the script builds the binaries, and runs the cluster until you press Ctrl-C. As
in upstream's script, ENABLE_DAEMON=true leaves the cluster running instead. To skip the build, use
-O for the binaries in _output/bin, or '-o <directory>' or GO_OUT for others.
With a command, such as 'up', the script does not build.

'up' also restarts components that were rebuilt. After a reboot of the host, 'start' all components
to resume the cluster. With 'start' and 'restart', environment variables override the values from
'up' until the component next starts. hack/lib/cluster/settings.sh defines these variables:

$(fmt --width=100 <<<"  ${SETTINGS[*]}")

Upstream's other variables cause an error that names their replacement.
END
}

cluster::lock() {
  exec 9>"${CLUSTER_DIR}/lock"
  flock -w 300 9 || log::die "another hack/local-up-cluster.sh process holds the lock on ${CLUSTER_DIR}"
}

cluster::check_binaries() {
  # shellcheck disable=SC2046 # Split into one argument per component.
  deps::built kubectl $(components)
  if component_enabled containerd; then
    deps::built ctr "${RUNTIME}" containerd-shim-runc-v2 cni/ptp
  fi
}

# cluster::check_ports fails early if a port is in use or a socket path is too long.
cluster::check_ports() {
  local entry name ports=(
    etcd:{"${ETCD_PORT}",$((ETCD_PORT + 1))} "kube-apiserver:${API_SECURE_PORT}" kube-controller-manager:10257
    kube-scheduler:10259 kubelet:{10248,10250} kube-proxy:{10249,10256}
  )
  for entry in "${ports[@]}"; do
    if component_enabled "${entry%:*}" && (exec 3<>"/dev/tcp/127.0.0.1/${entry#*:}") 2>/dev/null; then
      log::die "port ${entry#*:}, which ${entry%:*} needs, is already in use;" \
        "stop the other process, or use another network namespace"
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
      daemon::wait "${name}" "${name}" "ready::${name}"
    fi
  done
  for name in "${started[@]}"; do
    daemon::wait "${name}" "${name}" "ready::${name}"
  done
}

# cluster::objects lets the API server call the kubelet, and creates a RuntimeClass if gVisor is
# built.
cluster::objects() {
  {
    "${KUBECTL[@]}" create clusterrolebinding kube-apiserver-kubelet-admin \
      --clusterrole=system:kubelet-api-admin --user=kube-apiserver --dry-run=client -o json
    if containerd::has_gvisor; then
      echo '{"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "gvisor"},'
      echo '"handler": "runsc"}'
    fi
  } | logged "${LOG_DIR}/objects.log" "${KUBECTL[@]}" apply -f -
}

node_ready() {
  [[ $("${KUBECTL[@]}" get node "${NODE_NAME}" \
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
    pid=$(daemon::pid "${name}") || continue
    if ! cmp --silent "/proc/${pid}/exe" "${GO_OUT}/${name}"; then
      echo "${name}"
    elif [[ ${name} == kubelet ]] && ! cmp --silent <(kubelet::hold_checksum) "${RUN_DIR}/kubelet-hold.sum"; then
      echo "${name}"
    fi
  done
}

cluster::up() {
  local dead stale
  preflight::run cluster-host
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
      host::set_isolation
      # An interrupted 'up' may have skipped these steps.
      if component_enabled containerd; then
        images::import
      fi
      if [[ ${START_MODE} != kubeletonly ]]; then
        cluster::objects
      fi
      if (( ${#CHANGED_SETTINGS[@]} > 0 )); then
        log::warn "the cluster was started with different values for ${CHANGED_SETTINGS[*]};" \
          "to apply the new values, run 'restart <component>', or 'down' and 'up'"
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
    if [[ ${LOG_DIR} == "${CLUSTER_DIR}"/* ]]; then
      rm -rf "${LOG_DIR}"
    fi
    mkdir -p "${RUN_DIR}" "${LOG_DIR}"
    chmod 700 "${RUN_DIR}"
    host::save_state
    settings::save
    log::step "preparing the host: cgroup v$(host::cgroup_version), driver ${CGROUP_DRIVER}," \
      "feature gates ${FEATURE_GATES}"
    host::prepare
    pki::create
  fi
  host::set_isolation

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
      daemon::wait kubelet "node ${NODE_NAME} to be Ready" node_ready
      cluster::warn_pressure
    fi
  fi
  dead=$(cluster::dead)
  if [[ -n ${dead} ]]; then
    log::die "components exited shortly after starting: ${dead//$'\n'/ }; see ${LOG_DIR}"
  fi
  cat <<END
Local Kubernetes cluster is running (no cluster DNS; use IP addresses to reach services).

  export KUBECONFIG=${KUBECONFIG_FILE} PATH=${GO_OUT}:\$PATH
  kubectl get nodes

Logs: ${LOG_DIR}/{$(components | paste -sd,)}.log
END
  log::step "up"
}

# cluster::warn_pressure warns if the node is Ready but rejects pods because of resource pressure.
cluster::warn_pressure() {
  local pressure
  pressure=$("${KUBECTL[@]}" get node "${NODE_NAME}" \
    -o jsonpath='{range .status.conditions[?(@.status=="True")]}{.type}{"\n"}{end}' | grep Pressure || true)
  if [[ -n ${pressure} ]]; then
    log::warn "the node has ${pressure//$'\n'/ } and rejects pods;" \
      "free up resources or change EVICTION_HARD (currently ${EVICTION_HARD})"
  fi
}

# cluster::remove stops all processes and deletes everything except the logs. It kills containers
# instead of stopping them gracefully, because their state is deleted anyway. This also works if the
# cluster is unhealthy.
cluster::remove() {
  if host::is_foreign; then
    log::die "another cluster is running in cgroup ${CGROUP_ROOT};" \
      "stop it first: CLUSTER_DIR='$(host::owner)' hack/local-up-cluster.sh down"
  fi
  daemon::stop kube-proxy kubelet
  # kube-apiserver hangs on shutdown if etcd is unavailable.
  daemon::stop kube-scheduler kube-controller-manager kube-apiserver
  daemon::stop containerd etcd
  host::clean
  local left
  left=$(host::leftovers)
  if [[ -n ${left} ]]; then
    echo "${left}" >&2
    log::die "failed to remove the cluster resources listed above"
  fi
  local keep=(! -path "${LOG_DIR}" ! -name lock)
  if [[ ${START_MODE} == kubeletonly ]]; then
    keep+=(! -path "${CERT_DIR}")
  fi
  find "${CLUSTER_DIR}" -mindepth 1 -maxdepth 1 "${keep[@]}" -exec rm -rf --one-file-system {} +
}

cluster::down() {
  if [[ ! -d ${RUN_DIR} && -z $(host::leftovers) ]]; then
    log::step "the cluster is not running"
    return 0
  fi
  log::step "stopping the cluster"
  cluster::remove
  log::step "down; the logs are in ${LOG_DIR}"
}

cluster::status() {
  local name pid result=0
  if [[ ! -f ${SETTINGS_FILE} ]]; then
    echo "the cluster is not running"
    return 3
  fi
  for name in $(components); do
    if pid=$(daemon::pid "${name}"); then
      printf '%-24s running, PID %s\n' "${name}" "${pid}"
    else
      printf '%-24s not running; log: %s\n' "${name}" "${LOG_DIR}/${name}.log"
      result=3
    fi
  done
  if component_enabled kube-apiserver; then
    "${KUBECTL[@]}" get nodes --request-timeout=5s || result=3
  fi
  return "${result}"
}

# cluster::status_json does not query the API server, because tests need an immediate result even
# while components are unresponsive.
cluster::status_json() {
  local name
  # shellcheck disable=SC2016 # Expanded by jq.
  for name in $(components); do
    echo "${name} $(daemon::pid "${name}" || echo null) ${LOG_DIR}/${name}.log"
  done | commands::status_json '{$up, nodes: 1, $kubeconfig, $runtimeEndpoint, $cgroupRoot, $kubeletDir, $podLogsDir}' \
    --argjson up "$([[ -f ${SETTINGS_FILE} ]] && echo true || echo false)" \
    --arg kubeconfig "${KUBECONFIG_FILE}" --arg runtimeEndpoint "unix://${CONTAINERD_SOCKET}" \
    --arg cgroupRoot "${CGROUP_ROOT}" --arg kubeletDir "${KUBELET_DIR}" --arg podLogsDir "${POD_LOGS_DIR}"
}

cluster::stop() { daemon::stop "$@"; }
cluster::kill() { daemon::kill "$@"; }
cluster::restart() { daemon::stop "$@"; cluster::start "$@"; }

# cluster::foreground starts the cluster, monitors it, and stops it on Ctrl-C.
cluster::foreground() {
  local name reported=" "
  trap 'echo; cluster::lock; cluster::down; trap - EXIT; exit 0' INT TERM
  trap 'cluster::lock; cluster::down' EXIT
  cluster::lock
  cluster::up
  flock -u 9
  echo "Press Ctrl-C to shut it down."
  while :; do
    # Unlike a foreground sleep, 'wait' lets the trap run immediately.
    sleep 1 9>&- & wait $! || true
    for name in $(components); do
      if [[ ${reported} != *" ${name} "* ]] && ! daemon::pid "${name}" >/dev/null; then
        # Check again under the lock, because another process may be restarting the component.
        flock 9
        if ! daemon::pid "${name}" >/dev/null; then
          log::warn "${name} exited unexpectedly, see ${LOG_DIR}/${name}.log"
          reported+="${name} "
        fi
        flock -u 9
      fi
    done
  done
}

case "${1:-}" in
  -o) GO_OUT=${2:?"-o requires a directory"} && shift 2 ;;
  -O) GO_OUT=${REPO_ROOT}/_output/bin && shift ;;
  -d) log::die "there is no dry run; for the components' flags, see hack/lib/cluster/components.sh" ;;
esac
if [[ ${1:-} =~ ^(|up|start|restart)$ ]]; then
  settings::reject_unsupported
fi
# Build before sudo, so that the build uses your Go caches.
if [[ $# == 0 && -z ${GO_OUT} ]]; then
  GO_OUT=${REPO_ROOT}/_output/bin
  preflight::run up
  go run -C "${REPO_ROOT}" ./hack/tree compose
  GO_OUT=${GO_OUT} "${REPO_ROOT}/hack/build.sh" cluster
fi
if (( EUID != 0 )) && [[ ! ${1:-} =~ ^(-h|--help)$ ]]; then
  command -v sudo >/dev/null || log::die "must run as root to create containers, networks and cgroups"
  exec sudo --preserve-env PATH="${PATH}" GO_OUT="${GO_OUT}" "${REPO_ROOT}/hack/local-up-cluster.sh" "$@"
fi
if [[ $# == 0 && ${ENABLE_DAEMON:-} == true ]]; then
  set -- up
fi
settings::load
case "${1:-}" in
  "") cluster::foreground ;;
  up|down) cluster::lock ;;
  start|stop|kill|restart)
    [[ -f ${SETTINGS_FILE} ]] || log::die "the cluster is not running"
    mapfile -t COMPONENTS < <(components)
    cluster::lock
    if [[ $1 == start ]]; then
      host::prepare_after_reboot
    fi ;;
esac
commands::run cluster "$@"
