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

# Runs a single-node Kubernetes cluster on the host: etcd, the control plane, containerd with runc
# and CNI, the kubelet and kube-proxy. The cluster has no DNS, because no CoreDNS image is
# available.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# Each component has a file that defines start::<name> and the readiness check ready::<name>. The
# other files contain shared helpers.
for file in "${REPO_ROOT}"/hack/lib/cluster/*.sh; do
  # shellcheck source=/dev/null
  source "${file}"
done

usage() {
  cat <<END
Usage: hack/local-up-cluster.sh [-o <dir with binaries>] [command]

Commands:
  (none)                  start the cluster in the foreground, and stop it on Ctrl-C
                          (with ENABLE_DAEMON=true, the same as 'up')
  up                      start the cluster in the background; if it already exists, restart
                          the components that have stopped or were rebuilt
  down                    stop the cluster and revert its changes to the host
  status [-o json]        show the status of each component, and fail if any is not running;
                          JSON includes the kubeconfig, runtime and kubelet paths, and each
                          component's name, state ("running" or "stopped"), pid (or null)
                          and log
  restart <component>...  restart components with the current binaries; environment
                          variables (FEATURE_GATES, KUBELET_FLAGS, ...) override the values
                          from 'up' until the component next starts
  stop <component>...     stop components
  kill <component>...     stop components with SIGKILL
  start <component>...    start stopped components; after a host reboot, start all of them
                          to resume the cluster

Components: ${COMPONENTS[*]}

Environment variables have the same meaning as in upstream's script. For the full list, see
hack/lib/cluster/settings.sh.
  FEATURE_GATES RUNTIME_CONFIG LOG_LEVEL KUBELET_FLAGS CONTAINER_RUNTIME_ENDPOINT
  API_SECURE_PORT SERVICE_CLUSTER_IP_RANGE ALLOW_PRIVILEGED ENABLE_ADMISSION_PLUGINS
  KUBE_CONTROLLERS START_MODE ENABLE_DAEMON GO_OUT CERT_DIR LOG_DIR ...
To pass additional flags to a component:
  ETCD_FLAGS CONTAINERD_FLAGS APISERVER_FLAGS CONTROLLER_MANAGER_FLAGS SCHEDULER_FLAGS
  KUBELET_FLAGS PROXY_FLAGS
END
}

cluster::lock() {
  exec 9>"${CLUSTER_DIR}/lock"
  flock -w 300 9 || log::die "another hack/local-up-cluster.sh process holds the lock on ${CLUSTER_DIR}"
}

cluster::require_up() {
  [[ -f ${SETTINGS_FILE} ]] || log::die "the cluster is not running"
  local name
  (( $# > 0 )) || log::die "specify at least one component: ${COMPONENTS[*]}"
  for name in "$@"; do
    component_enabled "${name}" || log::die "component '${name}' is not part of this cluster; valid components: $(components | paste -sd ' ')"
  done
}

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
        daemon::pid "${name}" >/dev/null || { log::warn "${name} exited unexpectedly, see ${LOG_DIR}/${name}.log"; reported+="${name} "; }
        flock -u 9
      fi
    done
  done
}

main() {
  local command option
  [[ ${1:-} != --help ]] || set -- -h
  while getopts "ho:" option; do
    case "${option}" in
      h) usage; exit 0 ;;
      o) GO_OUT=${OPTARG} ;;
      *) usage >&2; exit 2 ;;
    esac
  done
  shift $((OPTIND - 1))
  command=${1:-}
  (( $# == 0 )) || shift
  if (( EUID != 0 )); then
    command -v sudo >/dev/null || log::die "must run as root to create containers, networks and cgroups"
    exec sudo --preserve-env PATH="${PATH}" "${REPO_ROOT}/hack/local-up-cluster.sh" ${GO_OUT:+-o "${GO_OUT}"} ${command:+"${command}"} "$@"
  fi
  if [[ -z ${command} && ${ENABLE_DAEMON:-false} == true ]]; then
    command=up
  fi
  settings::load
  case "${command}" in
    "") cluster::foreground ;;
    up) cluster::lock; cluster::up ;;
    down) cluster::lock; cluster::down ;;
    status) cluster::status "$@" ;;
    restart) cluster::require_up "$@"; cluster::lock; daemon::stop "$@"; cluster::start "$@" ;;
    kill) cluster::require_up "$@"; cluster::lock; daemon::kill "$@" ;;
    stop) cluster::require_up "$@"; cluster::lock; daemon::stop "$@" ;;
    start) cluster::require_up "$@"; cluster::lock; host::prepare_after_reboot; cluster::start "$@" ;;
    *) usage >&2; exit 2 ;;
  esac
}

main "$@"
