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

# Manages a kind cluster that runs the node image from hack/kind-image.sh.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/kind.sh
source "${REPO_ROOT}/hack/lib/kind.sh"

# Always override KIND_CLUSTER_NAME, because an inherited value names one of the user's own
# clusters. To run several clusters concurrently, give each its own DYNAMIC_CLUSTER_NAME and
# KIND_DIR.
export KIND_CLUSTER_NAME=${DYNAMIC_CLUSTER_NAME:-dynamic}
KUBECONFIG_FILE=${KIND_DIR}/kubeconfig
COMPONENTS=(containerd kubelet)
RUNTIME=${RUNTIME:-runc}

usage() {
  cat <<END
Usage: hack/kind.sh <command>

Commands:
  up                      create the cluster, or start its stopped nodes and components
  down                    delete the cluster
  status [-o json]        show the cluster's status, and fail if it is not running; the JSON
                          format is the same as for hack/local-up-cluster.sh
  start <component>...    start components on the node that runs the pods
  stop <component>...     stop components
  kill <component>...     stop components with SIGKILL
  restart <component>...  stop and start components

'start' and 'restart' apply KUBELET_FLAGS, CPUMANAGER_POLICY and EVICTION_HARD until the kubelet
next starts. See hack/local-up-cluster.sh for these variables.

Components: ${COMPONENTS[*]}
Logs: docker exec <node> journalctl --unit=<component>

Environment:
  NODES          number of nodes, including the control plane node (default: 1)
  KIND_CONFIG    kind configuration file (default: generated into _output/kind/config.yaml)
  FEATURE_GATES  feature gates; may be empty
                 (default: DynamicContainers=true,DynamicNodeLocalEphemeralVolumes=true)
  NODE_IMAGES    space-separated images, one per node (default: ${KIND_IMAGE})
  RUNTIME        runc (default) or crun; crun is linked against the host's libraries
END
}

# kind::nodes prints the names of the node containers, starting with the control plane.
kind::nodes() {
  docker ps --all --filter="label=io.x-k8s.kind.cluster=${KIND_CLUSTER_NAME}" --format='{{.Names}}' | sort
}

# kind::is_complete succeeds if any clone of this repository finished creating the cluster.
kind::is_complete() {
  docker cp "${KIND_CLUSTER_NAME}-control-plane:/kind/complete" - >/dev/null 2>&1
}

# kind::config prints a kind configuration with the workarounds that this host needs.
kind::config() {
  local node gate gates images containerd=() kubelet=() proxy=() init=()
  cat <<'END'
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
featureGates:
END
  IFS=, read -ra gates <<<"${FEATURE_GATES-DynamicContainers=true,DynamicNodeLocalEphemeralVolumes=true}"
  for gate in "${gates[@]}"; do
    echo "  ${gate%=*}: ${gate#*=}"
  done
  read -ra images <<<"${NODE_IMAGES:-}"
  echo "nodes:"
  for ((node = 0; node < ${NODES:-1}; node++)); do
    echo "- role: $( ((node == 0)) && echo control-plane || echo worker)"
    echo "  image: ${images[node]:-${KIND_IMAGE}}"
    [[ ${RUNTIME} != crun ]] || cat <<END
  extraMounts:
  - {hostPath: "${KIND_DIR}/crun", containerPath: /opt/crun, readOnly: true}
  - {hostPath: "${REPO_ROOT}/hack/lib/kind/crun.conf", containerPath: /etc/systemd/system/containerd.service.d/crun.conf, readOnly: true}
END
  done
  if [[ ${RUNTIME} == crun ]]; then
    containerd+=('containerd.runtimes.runc.options.BinaryName = "/opt/crun"')
    # kind's base spec has a hook that writes the node's UUID into each container. crun runs the
    # hook after the root filesystem has become read-only, so the write would fail.
    containerd+=('containerd.runtimes.runc.base_runtime_spec = ""')
  fi
  if [[ $(host::cgroup_version) == 1 ]]; then
    kubelet+=("failCgroupV1: false")
  fi
  if ! host::has_cap_sys_resource; then
    # Lowering an OOM score requires CAP_SYS_RESOURCE.
    kubelet+=("oomScoreAdj: 0")
    proxy+=("oomScoreAdj: 0")
    containerd+=("restrict_oom_score_adj = true")
  fi
  if (( ${#containerd[@]} > 0 )); then
    printf '%s\n' "containerdConfigPatches:" "- |-" '  [plugins."io.containerd.grpc.v1.cri"]' "${containerd[@]/#/    }"
  fi
  if (( $(nproc) < 4 )); then
    # On a busy host with few CPUs, startup can exceed kubeadm's default timeouts.
    init+=("timeouts: {kubernetesAPICall: 5m, controlPlaneComponentHealthCheck: 15m, kubeletHealthCheck: 15m}")
  fi
  if (( ${#kubelet[@]} + ${#proxy[@]} + ${#init[@]} > 0 )); then
    echo "kubeadmConfigPatches:"
    kind::patch KubeletConfiguration "${kubelet[@]}"
    kind::patch KubeProxyConfiguration "${proxy[@]}"
    kind::patch InitConfiguration "${init[@]}"
  fi
}

# kind::patch prints a patch for the kubeadm configuration whose 'kind' field is $1. The remaining
# arguments are the lines of the patch. If there are none, it prints nothing.
kind::patch() {
  local kind=$1
  shift
  (( $# == 0 )) || printf '%s\n' "- |" "  kind: ${kind}" "${@/#/  }"
}

kind::kubectl() {
  "${GO_OUT}/kubectl" --kubeconfig="${KUBECONFIG_FILE}" "$@"
}

kind::create() {
  local image=()
  log::step "creating a cluster of ${NODES:-1} node(s)"
  if [[ -n ${KIND_CONFIG:-} ]]; then
    # If the configuration names no image, kind would pull its default node image.
    grep -q '^[^#]*image:' "${KIND_CONFIG}" || image=(--image="${KIND_IMAGE}")
  else
    case "${RUNTIME}" in
      runc) ;;
      crun) "${REPO_ROOT}/hack/tools/crun/build.sh" "${KIND_DIR}/crun" systemd ;;
      *) log::die "RUNTIME must be runc or crun, not '${RUNTIME}'" ;;
    esac
    KIND_CONFIG=${KIND_DIR}/config.yaml
    kind::config >"${KIND_CONFIG}"
  fi
  if [[ $(docker info --format='{{.Driver}}') == fuse-overlayfs ]]; then
    # Override the fuse-overlayfs snapshotter that kind would select, because containerd's data is
    # on a volume, where overlayfs works.
    export KIND_EXPERIMENTAL_CONTAINERD_SNAPSHOTTER=overlayfs
  fi
  docker network inspect kind >/dev/null 2>&1 || touch "${KIND_DIR}/network"
  # Only root can restore sysctls.
  (( EUID != 0 )) || sysctls::save "kind/${KIND_CLUSTER_NAME}"
  if ! kind::run create cluster --config="${KIND_CONFIG}" "${image[@]}" --kubeconfig="${KUBECONFIG_FILE}" --retain >"${KIND_DIR}/up.log" 2>&1; then
    rm -rf "${KIND_DIR}/logs"
    kind::run export logs "${KIND_DIR}/logs" >/dev/null 2>&1 || true
    grep -i '^error' "${KIND_DIR}/up.log" >&2 || true
    kind::down >/dev/null
    log::die "failed to create the cluster; see ${KIND_DIR}/up.log and the node logs in ${KIND_DIR}/logs"
  fi
}

kind::up() {
  local nodes node deadline
  kind::require_docker
  [[ -x ${GO_OUT}/kind && -n $(docker images --quiet "${KIND_IMAGE}") ]] || log::die "kind or image ${KIND_IMAGE} not found; run: make kind-image"
  if [[ -f ${KIND_DIR}/creating ]] && ! kind::is_complete; then
    log::step "deleting a partially created cluster"
    kind::down >/dev/null
  fi
  rm -f "${KIND_DIR}/creating"
  mapfile -t nodes < <(kind::nodes)
  if (( ${#nodes[@]} == 0 )); then
    mkdir -p "${KIND_DIR}"
    touch "${KIND_DIR}/creating"
    kind::create
    docker exec "${KIND_CLUSTER_NAME}-control-plane" touch /kind/complete
    rm "${KIND_DIR}/creating"
  else
    [[ ${NODES:-${#nodes[@]}} == "${#nodes[@]}" ]] || log::warn "the cluster has ${#nodes[@]} node(s), not ${NODES}; to change the number, first run: make kind-down"
    docker start "${nodes[@]}" >/dev/null
    for node in "${nodes[@]}"; do
      kind::wait_for_boot "${node}"
    done
    # Another clone of this repository may have created the cluster.
    kind::is_complete || log::die "cluster ${KIND_CLUSTER_NAME} is only partially created; unless another clone is still creating it, run: make kind-down"
    kind::run export kubeconfig --kubeconfig="${KUBECONFIG_FILE}" >/dev/null 2>&1 || log::die "failed to write ${KUBECONFIG_FILE}"
    if [[ $(docker inspect --format='{{.Image}}' "${nodes[0]}") != $(docker image inspect --format='{{.Id}}' "${KIND_IMAGE}") ]]; then
      log::warn "the cluster runs an older ${KIND_IMAGE}; to update it, run: make kind-down kind-up"
    fi
    kind::start "${COMPONENTS[@]}"
  fi
  log::step "waiting for the nodes to be Ready"
  # kubectl handles Ctrl-C itself, so the loop would otherwise continue.
  trap 'exit 130' INT
  # Retry because the API server may still be starting if the nodes were stopped.
  deadline=$((SECONDS + 600))
  until kind::kubectl wait --for=condition=Ready node --all --timeout=60s >/dev/null 2>&1; do
    (( SECONDS < deadline )) || log::die "timed out waiting for the nodes to be Ready: $(kind::kubectl get nodes 2>&1)"
    sleep 1
  done
  cat <<END
The kind cluster ${KIND_CLUSTER_NAME} is running.

  export KUBECONFIG=${KUBECONFIG_FILE}
  ${GO_OUT}/kubectl get nodes

END
  log::step "up"
}

kind::down() {
  local images
  kind::require_docker
  if [[ -n $(kind::nodes) ]]; then
    log::step "deleting the cluster"
    images=$(kind::nodes | xargs docker inspect --format='{{.Image}}' | sort --unique)
    # Equivalent to 'kind delete cluster', but also works if the kind binary was deleted.
    kind::nodes | xargs docker rm --force --volumes >/dev/null || log::die "failed to delete the nodes"
    # Remove node images (about 1 GB each) that a later build has left untagged.
    docker images --quiet --no-trunc --filter=dangling=true | grep --fixed-strings "${images}" | xargs --no-run-if-empty docker rmi >/dev/null 2>&1 || true
  fi
  # Keep the network if another cluster uses it. Docker allows removing the network of a stopped
  # cluster, which then cannot start again.
  if [[ -f ${KIND_DIR}/network && -z $(docker ps --all --quiet --filter=network=kind) ]]; then
    docker network rm kind >/dev/null 2>&1 || true
  fi
  rm -f "${KUBECONFIG_FILE}" "${KIND_DIR}"/{network,creating}
  (( EUID != 0 )) || sysctls::restore "kind/${KIND_CLUSTER_NAME}"
  log::step "down"
}

# kind::node prints the name of the last node. With at most one worker, that node runs the test
# pods.
kind::node() {
  local node
  node=$(kind::nodes | sed -n '$p')
  [[ -n ${node} ]] || log::die "the cluster is not running"
  echo "${node}"
}

kind::start() {
  local name node flags=()
  node=$(kind::node)
  [[ -z ${CPUMANAGER_POLICY:-} ]] || flags+=("--cpu-manager-policy=${CPUMANAGER_POLICY}")
  [[ -z ${EVICTION_HARD:-} ]] || flags+=("--eviction-hard=${EVICTION_HARD}")
  for name in "$@"; do
    if [[ ${name} == kubelet ]]; then
      # These flags override the node's own flags until the next start.
      # shellcheck disable=SC2016 # Expanded by the node's shell.
      docker exec "${node}" bash -o errexit -c '
        mkdir -p /run/systemd/system/kubelet.service.d
        printf "[Service]\nEnvironmentFile=/run/kubelet.env\n" >/run/systemd/system/kubelet.service.d/20-flags.conf
        echo "KUBELET_EXTRA_ARGS=$(sed -n "s/^KUBELET_EXTRA_ARGS=//p" /etc/default/kubelet) $*" >/run/kubelet.env
        systemctl daemon-reload' bash "${flags[@]}" "${KUBELET_FLAGS:-}"
    fi
    docker exec "${node}" systemctl start "${name}"
  done
  # Only the kubelet needs polling, because containerd notifies systemd when it is ready.
  if [[ $* == *kubelet* ]]; then
    docker exec "${node}" timeout 600 bash -c 'until curl --noproxy 127.0.0.1 --silent --fail --output /dev/null http://127.0.0.1:10248/healthz; do sleep 0.1; done' ||
      log::die "the kubelet on ${node} did not become healthy; see: docker exec ${node} journalctl --unit=kubelet"
  fi
}

kind::stop() {
  docker exec "$(kind::node)" systemctl stop "$@"
}

kind::kill() {
  # 'systemctl stop' prevents systemd from restarting the killed units.
  docker exec "$(kind::node)" bash -c 'systemctl kill --kill-who=main --signal=KILL "$@"; systemctl stop "$@"' bash "$@"
}

kind::status() {
  case "$*" in
    "") kind::node >/dev/null; kind::kubectl get nodes --request-timeout=5s ;;
    "-o json") kind::status_json ;;
    *) log::die "invalid arguments '$*'; usage: status [-o json]" ;;
  esac
}

# kind::status_json prints the status in the format of hack/local-up-cluster.sh. The paths point
# into the node's filesystem.
kind::status_json() {
  local node init name
  node=$(kind::node)
  init=$(docker inspect --format='{{.State.Pid}}' "${node}")
  for name in "${COMPONENTS[@]}"; do
    # Use 'docker top', because 'pgrep --ns' would require root to read the namespaces of root's
    # processes.
    echo "${name} $(docker top "${node}" -eo pid,comm | awk -v name="${name}" '$2 == name && !found++ { print $1 }')"
  done | jq --raw-input --null-input --arg kubeconfig "${KUBECONFIG_FILE}" --arg root "/proc/${init}/root" --argjson workers "$(kind::nodes | grep -vc control-plane || true)" '
    {
      up: true,
      nodes: ([$workers, 1] | max),
      kubeconfig: $kubeconfig,
      runtimeEndpoint: "unix://\($root)/run/containerd/containerd.sock",
      kubeletDir: "\($root)/var/lib/kubelet",
      podLogsDir: "\($root)/var/log/pods",
      components: [inputs / " " | {
        name: .[0],
        state: (if .[1] == "" then "stopped" else "running" end),
        pid: (if .[1] == "" then null else .[1] | tonumber end)
      }]
    }
    | ., if any(.components[]; .pid == null) then "" | halt_error(3) else empty end'
}

main() {
  local command=${1:-} name
  (( $# == 0 )) || shift
  case "${command}" in
    start|stop|kill|restart)
      (( $# > 0 )) || log::die "specify at least one component: ${COMPONENTS[*]}"
      for name in "$@"; do
        [[ " ${COMPONENTS[*]} " == *" ${name} "* ]] || log::die "unknown component '${name}'; valid components: ${COMPONENTS[*]}"
      done ;;&
    up|down)
      mkdir -p "${KIND_DIR}"
      exec 9>"${KIND_DIR}/lock"
      flock -w 1200 9 || log::die "another hack/kind.sh process holds the lock on ${KIND_DIR}" ;;&
    restart) kind::stop "$@"; kind::start "$@" ;;
    up|down|status|start|stop|kill) "kind::${command}" "$@" ;;
    -h|--help) usage ;;
    *) usage >&2; exit 2 ;;
  esac
}

main "$@"
