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

# Runs a Kubernetes cluster from the image that hack/kind-image.sh built. Each node is a
# Docker container that kind makes.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/kind.sh
source "${REPO_ROOT}/hack/lib/kind.sh"

# kind takes the name of the cluster from it, and its users do so as well: what they have there is a cluster of theirs. Others
# of ours can run beside this one, if they have a KIND_DIR of their own.
export KIND_CLUSTER_NAME=${DYNAMIC_CLUSTER_NAME:-dynamic}
KUBECONFIG_FILE=${KIND_DIR}/kubeconfig
COMPONENTS=(containerd kubelet)
RUNTIME=${RUNTIME:-runc}

usage() {
  cat <<END
Usage: hack/kind.sh <command>

Commands:
  up                      create the cluster, or start what of it does not run
  down                    delete it
  status [-o json]        show what runs; fails if anything does not; for programs the
                          same as hack/local-up-cluster.sh
  start <component>...    start components of the node on which pods run
  stop <component>...     end them
  kill <component>...     end them with SIGKILL
  restart <component>...  end and start them; for 'start', too: these variables hold for
                          as long as the kubelet runs, with the meaning that they have for
                          hack/local-up-cluster.sh: KUBELET_FLAGS CPUMANAGER_POLICY EVICTION_HARD

Components: ${COMPONENTS[*]}; their logs: docker exec <node> journalctl --unit=<component>

Environment:
  NODES          the number of nodes (1); the first one has the control plane
  KIND_CONFIG    a configuration of kind, in place of that which 'up' writes for this
                 machine to _output/kind/config.yaml
  FEATURE_GATES  DynamicContainers=true,KubeletAllocatedPodsEndpoint=true; may be empty
  NODE_IMAGES    the images of the nodes, in their order, in place of ${KIND_IMAGE}
  RUNTIME        runc, or crun, which is built for the libraries of this machine
END
}

# kind::nodes prints the names of the nodes' containers, that of the control plane first.
kind::nodes() {
  docker ps --all --filter="label=io.x-k8s.kind.cluster=${KIND_CLUSTER_NAME}" --format='{{.Names}}' | sort
}

# kind::is_complete returns true if some clone of this repository has completed the cluster that is there.
kind::is_complete() {
  docker cp "${KIND_CLUSTER_NAME}-control-plane:/kind/complete" - >/dev/null 2>&1
}

# kind::config prints a configuration for this machine: kind's defaults, if it lacks nothing.
kind::config() {
  local node gate gates images containerd=() kubelet=() proxy=() init=()
  cat <<'END'
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
featureGates:
END
  IFS=, read -ra gates <<<"${FEATURE_GATES-DynamicContainers=true,KubeletAllocatedPodsEndpoint=true}"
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
    # kind's has a hook that writes the node's UUID into each container. crun runs it when a read-only one cannot be written any more.
    containerd+=('containerd.runtimes.runc.base_runtime_spec = ""')
  fi
  if [[ $(host::cgroup_version) == 1 ]]; then
    kubelet+=("failCgroupV1: false")
  fi
  if ! host::has_cap_sys_resource; then
    # Nobody may lower OOM scores.
    kubelet+=("oomScoreAdj: 0")
    proxy+=("oomScoreAdj: 0")
    containerd+=("restrict_oom_score_adj = true")
  fi
  if (( ${#containerd[@]} > 0 )); then
    printf '%s\n' "containerdConfigPatches:" "- |-" '  [plugins."io.containerd.grpc.v1.cri"]' "${containerd[@]/#/    }"
  fi
  if (( $(nproc) < 4 )); then
    # While these are busy, components may take longer to start than the minutes that kubeadm gives them.
    init+=("timeouts: {kubernetesAPICall: 5m, controlPlaneComponentHealthCheck: 15m, kubeletHealthCheck: 15m}")
  fi
  if (( ${#kubelet[@]} + ${#proxy[@]} + ${#init[@]} > 0 )); then
    echo "kubeadmConfigPatches:"
    kind::patch KubeletConfiguration "${kubelet[@]}"
    kind::patch KubeProxyConfiguration "${proxy[@]}"
    kind::patch InitConfiguration "${init[@]}"
  fi
}

# kind::patch prints a patch of the kubeadm configuration $1: the lines that follow, if there are any.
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
    # Of nodes without one, kind would pull its own.
    grep -q '^[^#]*image:' "${KIND_CONFIG}" || image=(--image="${KIND_IMAGE}")
  else
    case "${RUNTIME}" in
      runc) ;;
      crun) "${REPO_ROOT}/hack/tools/crun/build.sh" "${KIND_DIR}/crun" systemd ;;
      *) log::die "RUNTIME is runc or crun, not '${RUNTIME}'" ;;
    esac
    KIND_CONFIG=${KIND_DIR}/config.yaml
    kind::config >"${KIND_CONFIG}"
  fi
  if [[ $(docker info --format='{{.Driver}}') == fuse-overlayfs ]]; then
    # That is what kind sees, but what pods run from is on a volume.
    export KIND_EXPERIMENTAL_CONTAINERD_SNAPSHOTTER=overlayfs
  fi
  docker network inspect kind >/dev/null 2>&1 || touch "${KIND_DIR}/network"
  # Only root can restore them.
  (( EUID != 0 )) || sysctls::remember "kind/${KIND_CLUSTER_NAME}"
  if ! kind::run create cluster --config="${KIND_CONFIG}" "${image[@]}" --kubeconfig="${KUBECONFIG_FILE}" --retain >"${KIND_DIR}/up.log" 2>&1; then
    rm -rf "${KIND_DIR}/logs"
    kind::run export logs "${KIND_DIR}/logs" >/dev/null 2>&1 || true
    grep -i '^error' "${KIND_DIR}/up.log" >&2 || true
    kind::down >/dev/null
    log::die "kind could not create the cluster; see ${KIND_DIR}/up.log and the logs of the nodes in ${KIND_DIR}/logs"
  fi
}

kind::up() {
  local nodes node deadline
  kind::require_docker
  [[ -x ${GO_OUT}/kind && -n $(docker images --quiet "${KIND_IMAGE}") ]] || log::die "there is no image ${KIND_IMAGE}; run: make kind-image"
  if [[ -f ${KIND_DIR}/creating ]] && ! kind::is_complete; then
    log::step "removing a cluster that was not completed"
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
    [[ ${NODES:-${#nodes[@]}} == "${#nodes[@]}" ]] || log::warn "the cluster has ${#nodes[@]} node(s), not ${NODES}; for another one: make kind-down"
    docker start "${nodes[@]}" >/dev/null
    for node in "${nodes[@]}"; do
      kind::booted "${node}"
    done
    # Another clone of this repository may have made the cluster.
    kind::is_complete || log::die "the cluster ${KIND_CLUSTER_NAME} is not complete; unless another clone is creating it, delete it: make kind-down"
    kind::run export kubeconfig --kubeconfig="${KUBECONFIG_FILE}" >/dev/null 2>&1 || log::die "kind cannot write ${KUBECONFIG_FILE}"
    if [[ $(docker inspect --format='{{.Image}}' "${nodes[0]}") != $(docker image inspect --format='{{.Id}}' "${KIND_IMAGE}") ]]; then
      log::warn "the cluster runs an older ${KIND_IMAGE}; for the new one: make kind-down kind-up"
    fi
    kind::start "${COMPONENTS[@]}"
  fi
  log::step "waiting for the nodes"
  # kubectl catches Ctrl-C, and the loop would go on.
  trap 'exit 130' INT
  # At first there may be no answer, if they were stopped.
  deadline=$((SECONDS + 600))
  until kind::kubectl wait --for=condition=Ready node --all --timeout=60s >/dev/null 2>&1; do
    (( SECONDS < deadline )) || log::die "the nodes are not ready: $(kind::kubectl get nodes 2>&1)"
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
    # As 'kind delete cluster' does, which may not be built any more.
    kind::nodes | xargs docker rm --force --volumes >/dev/null || log::die "the nodes cannot be deleted"
    # Each takes a gigabyte, and has no name any more if it was built again since.
    docker images --quiet --no-trunc --filter=dangling=true | grep --fixed-strings "${images}" | xargs --no-run-if-empty docker rmi >/dev/null 2>&1 || true
  fi
  # Another cluster may have begun to use it since. Docker would remove it under one that is stopped, which could not start again.
  if [[ -f ${KIND_DIR}/network && -z $(docker ps --all --quiet --filter=network=kind) ]]; then
    docker network rm kind >/dev/null 2>&1 || true
  fi
  rm -f "${KUBECONFIG_FILE}" "${KIND_DIR}"/{network,creating}
  (( EUID != 0 )) || sysctls::restore "kind/${KIND_CLUSTER_NAME}"
  log::step "down"
}

# kind::node prints the node on which pods run: with one worker, that is where all of them are.
kind::node() {
  local node
  node=$(kind::nodes | sed -n '$p')
  [[ -n ${node} ]] || log::die "the cluster is not up"
  echo "${node}"
}

kind::start() {
  local name node flags=()
  node=$(kind::node)
  [[ -z ${CPUMANAGER_POLICY:-} ]] || flags+=("--cpu-manager-policy=${CPUMANAGER_POLICY}")
  [[ -z ${EVICTION_HARD:-} ]] || flags+=("--eviction-hard=${EVICTION_HARD}")
  for name in "$@"; do
    if [[ ${name} == kubelet ]]; then
      # What is given now wins over the node's own flags, until the next start.
      # shellcheck disable=SC2016 # For the node's shell.
      docker exec "${node}" bash -o errexit -c '
        mkdir -p /run/systemd/system/kubelet.service.d
        printf "[Service]\nEnvironmentFile=/run/kubelet.env\n" >/run/systemd/system/kubelet.service.d/20-flags.conf
        echo "KUBELET_EXTRA_ARGS=$(sed -n "s/^KUBELET_EXTRA_ARGS=//p" /etc/default/kubelet) $*" >/run/kubelet.env
        systemctl daemon-reload' bash "${flags[@]}" "${KUBELET_FLAGS:-}"
    fi
    docker exec "${node}" systemctl start "${name}"
  done
  # containerd says itself when it has started.
  if [[ $* == *kubelet* ]]; then
    docker exec "${node}" timeout 600 bash -c 'until curl --noproxy 127.0.0.1 --silent --fail --output /dev/null http://127.0.0.1:10248/healthz; do sleep 0.1; done' ||
      log::die "the kubelet of ${node} does not answer; its log: docker exec ${node} journalctl --unit=kubelet"
  fi
}

kind::stop() {
  docker exec "$(kind::node)" systemctl stop "$@"
}

kind::kill() {
  # Without the second command, systemd would start them again.
  docker exec "$(kind::node)" bash -c 'systemctl kill --kill-who=main --signal=KILL "$@"; systemctl stop "$@"' bash "$@"
}

kind::status() {
  case "$*" in
    "") kind::node >/dev/null; kind::kubectl get nodes --request-timeout=5s ;;
    "-o json") kind::status_json ;;
    *) log::die "status can be followed by '-o json' and nothing else, not by '$*'" ;;
  esac
}

# kind::status_json prints what hack/local-up-cluster.sh prints, with paths that lead into the node.
kind::status_json() {
  local node init name
  node=$(kind::node)
  init=$(docker inspect --format='{{.State.Pid}}' "${node}")
  for name in "${COMPONENTS[@]}"; do
    # Not pgrep --ns: to all but root, the namespaces of root's processes look the same.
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
      (( $# > 0 )) || log::die "name one or more of: ${COMPONENTS[*]}"
      for name in "$@"; do
        [[ " ${COMPONENTS[*]} " == *" ${name} "* ]] || log::die "no component '${name}' here; there are: ${COMPONENTS[*]}"
      done ;;&
    up|down)
      mkdir -p "${KIND_DIR}"
      exec 9>"${KIND_DIR}/lock"
      flock -w 1200 9 || log::die "another hack/kind.sh is at work on ${KIND_DIR}" ;;&
    restart) kind::stop "$@"; kind::start "$@" ;;
    up|down|status|start|stop|kill) "kind::${command}" "$@" ;;
    -h|--help) usage ;;
    *) usage >&2; exit 2 ;;
  esac
}

main "$@"
