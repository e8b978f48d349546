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

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/lib/cluster/commands.sh"

# Always override KIND_CLUSTER_NAME, because an inherited value names one of the user's own
# clusters. To run several clusters concurrently, give each its own DYNAMIC_CLUSTER_NAME and
# KIND_DIR.
export KIND_CLUSTER_NAME=${DYNAMIC_CLUSTER_NAME:-dynamic}
KUBECONFIG_FILE=${KIND_DIR}/kubeconfig
COMPONENTS=(containerd kubelet)
RUNTIME=${RUNTIME:-runc}

usage() {
  cat <<END
'start' and 'restart' apply KUBELET_FLAGS, CPUMANAGER_POLICY and EVICTION_HARD until the kubelet
next starts. See hack/local-up-cluster.sh for these variables.

The components are those of the last node, which runs the pods.
Logs: docker exec <node> journalctl --unit=<component>

Environment:
  NODES          number of nodes, including the control plane node (default: 1)
  FEATURE_GATES  feature gates, as for hack/local-up-cluster.sh; an empty value sets none
  NODE_IMAGES    space-separated images, one per node (default: ${KIND_IMAGE})
  RUNTIME        runc (default) or crun; crun is linked against the host's libraries
END
}

# kind::nodes prints the names of the node containers, starting with the control plane.
kind::nodes() {
  docker ps --all --filter="label=io.x-k8s.kind.cluster=${KIND_CLUSTER_NAME}" --format='{{.Names}}' | sort
}

# kind::config prints the cluster's configuration.
kind::config() {
  local node images gates='' restrict=false
  # Unpatched components reject this project's gates, so their tests set an empty value.
  if [[ -n ${FEATURE_GATES-unset} ]]; then
    gates=$(cluster::feature_gates "${FEATURE_GATES:-}")
  fi
  # Lowering an OOM score requires CAP_SYS_RESOURCE.
  host::has_cap_sys_resource || restrict=true
  cat <<END
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
featureGates: {${gates//=/: }}
kubeadmConfigPatches:
- '{kind: KubeletConfiguration, failCgroupV1: false$(if ${restrict}; then echo ', oomScoreAdj: 0'; fi)}'
- '{kind: KubeProxyConfiguration$(if ${restrict}; then echo ', oomScoreAdj: 0'; fi)}'
# On a busy host with few CPUs, startup can exceed kubeadm's default timeouts.
- '{kind: InitConfiguration, timeouts: {kubernetesAPICall: 5m,
  controlPlaneComponentHealthCheck: 15m, kubeletHealthCheck: 15m}}'
containerdConfigPatches:
- |-
  [plugins."io.containerd.grpc.v1.cri"]
    restrict_oom_score_adj = ${restrict}
END
  # kind's base spec has a hook that writes the node's UUID into each container. crun runs the hook
  # after the root filesystem has become read-only, so the write would fail.
  if [[ ${RUNTIME} == crun ]]; then
    printf '    containerd.runtimes.runc.%s\n' 'options.BinaryName = "/opt/crun"' 'base_runtime_spec = ""'
  fi
  read -ra images <<<"${NODE_IMAGES:-}"
  echo "nodes:"
  for ((node = 0; node < ${NODES:-1}; node++)); do
    echo "- role: $( ((node == 0)) && echo control-plane || echo worker)"
    echo "  image: ${images[node]:-${KIND_IMAGE}}"
    if [[ ${RUNTIME} == crun ]]; then
      cat <<END
  extraMounts:
  - hostPath: "${GO_OUT}/crun-systemd"
    containerPath: /opt/crun
    readOnly: true
  - hostPath: "${REPO_ROOT}/hack/lib/kind/crun.conf"
    containerPath: /etc/systemd/system/containerd.service.d/crun.conf
    readOnly: true
END
    fi
  done
}

kind::kubectl() {
  "${GO_OUT}/kubectl" --kubeconfig="${KUBECONFIG_FILE}" "$@"
}

# kind::lock waits for other runs. Clones of this repository share the cluster, and so the lock.
kind::lock() {
  local file=/tmp/kind-${KIND_CLUSTER_NAME}.lock
  mkdir -p "${KIND_DIR}"
  if [[ ! -e ${file} ]]; then
    install --mode=644 /dev/null "${file}"
  fi
  exec 9<"${file}"
  flock -w 1200 9 || log::die "another hack/kind.sh process holds ${file}"
}

# kind::set_isolation applies ISOLATED to all nodes. It fails if they have not booted yet.
kind::set_isolation() {
  local node nodes
  nodes=$(kind::nodes)
  [[ -n ${nodes} ]] || return
  for node in ${nodes}; do
    kind::has_booted "${node}" >/dev/null || return
    docker exec --interactive "${node}" bash -s "${ISOLATED:-false}" \
      <"${REPO_ROOT}/hack/lib/kind/set-isolation.sh" || return
  done
}

# kind::isolate_new_nodes copies the output of 'kind create', and applies ISOLATED after the step
# that boots the nodes. Pods start before that command returns, so afterward would be too late.
kind::isolate_new_nodes() {
  local line
  while IFS= read -r line; do
    echo "${line}"
    if kind::set_isolation; then
      break
    fi
  done
  cat
}

# kind::import_test_images gives each node the images of hack/build.sh. The node image omits them,
# because busybox and agnhost differ from the published images of the same names. An isolated node
# cannot pull an image again, so the label prevents garbage collection.
kind::import_test_images() {
  local node archive
  for node in $(kind::nodes); do
    for archive in "${IMAGES_OUT}"/*.tar; do
      logged "${KIND_DIR}/images.log" docker exec --interactive "${node}" \
        ctr --namespace=k8s.io images import --label=io.cri-containerd.pinned=pinned --no-unpack - <"${archive}"
    done
  done
}

kind::create() {
  log::step "creating a cluster of ${NODES:-1} node(s)"
  [[ ${RUNTIME} =~ ^(runc|crun)$ ]] || log::die "RUNTIME must be runc or crun, not '${RUNTIME}'"
  if [[ ${RUNTIME} == crun ]]; then
    "${REPO_ROOT}/hack/build.sh" crun-systemd
  fi
  kind::config >"${KIND_DIR}/config.yaml"
  if [[ $(docker info --format='{{.Driver}}') == fuse-overlayfs ]]; then
    # Override the fuse-overlayfs snapshotter that kind would select, because containerd's data is
    # on a volume, where overlayfs works.
    export KIND_EXPERIMENTAL_CONTAINERD_SNAPSHOTTER=overlayfs
  fi
  docker network inspect kind >/dev/null 2>&1 || touch "${KIND_DIR}/network"
  # Only root can restore sysctls.
  if (( EUID == 0 )); then
    sysctls::save "kind/${KIND_CLUSTER_NAME}"
  fi
  if ! kind::run create cluster --config="${KIND_DIR}/config.yaml" --kubeconfig="${KUBECONFIG_FILE}" \
    --retain 2>&1 | kind::isolate_new_nodes &>"${KIND_DIR}/up.log"; then
    rm -rf "${KIND_DIR}/logs"
    kind::run export logs "${KIND_DIR}/logs" >/dev/null 2>&1 || true
    grep -i '^error' "${KIND_DIR}/up.log" >&2 || true
    kind::delete
    log::die "failed to create the cluster; see ${KIND_DIR}/up.log and the node logs in ${KIND_DIR}/logs"
  fi
  kind::import_test_images
  docker exec "${KIND_CLUSTER_NAME}-control-plane" touch /kind/complete
}

kind::up() {
  local nodes node deadline image
  read -r image _ <<<"${NODE_IMAGES:-${KIND_IMAGE}}"
  preflight::run check:docker
  [[ -x ${GO_OUT}/kind && -n $(docker images --quiet "${image}") ]] ||
    log::die "kind or image ${image} not found; run: make kind-image"
  kind::lock
  mapfile -t nodes < <(kind::nodes)
  if ! docker cp "${KIND_CLUSTER_NAME}-control-plane:/kind/complete" - &>/dev/null; then
    # Delete only a cluster that an interrupted run has left.
    if [[ ${#nodes[@]} != 0 && ! -f ${KIND_DIR}/creating ]]; then
      log::die "the cluster ${KIND_CLUSTER_NAME} is incomplete or has another owner; to delete it, run: make kind-down"
    fi
    kind::delete
    touch "${KIND_DIR}/creating"
    kind::create
    rm "${KIND_DIR}/creating"
  else
    if [[ ${NODES:-${#nodes[@]}} != "${#nodes[@]}" ]]; then
      log::warn "the cluster has ${#nodes[@]} node(s), not ${NODES}; to change the number, first run: make kind-down"
    fi
    docker start "${nodes[@]}" >/dev/null
    for node in "${nodes[@]}"; do
      eventually kind::has_booted "${node}"
    done
    kind::run export kubeconfig --kubeconfig="${KUBECONFIG_FILE}" >/dev/null 2>&1 ||
      log::die "failed to write ${KUBECONFIG_FILE}"
    if [[ $(docker inspect --format='{{.Image}}' "${nodes[0]}") != \
      $(docker image inspect --format='{{.Id}}' "${image}") ]]; then
      log::warn "the cluster runs an older ${image}; to update it, run: make kind-down kind-up"
    fi
    kind::start "${COMPONENTS[@]}"
  fi
  kind::set_isolation || log::die "failed to apply ISOLATED=${ISOLATED:-false} to the nodes"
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
  preflight::run check:docker
  kind::lock
  kind::delete
  log::step "down"
}

kind::delete() {
  local images
  if [[ -n $(kind::nodes) ]]; then
    log::step "deleting the cluster"
    images=$(kind::nodes | xargs docker inspect --format='{{.Image}}' | sort --unique)
    # Equivalent to 'kind delete cluster', but also works if the kind binary was deleted.
    kind::nodes | xargs docker rm --force --volumes >/dev/null || log::die "failed to delete the nodes"
    kind::remove_images "${images}"
  fi
  # Keep the network if another cluster uses it. Docker allows removing the network of a stopped
  # cluster, which then cannot start again.
  if [[ -f ${KIND_DIR}/network && -z $(docker ps --all --quiet --filter=network=kind) ]]; then
    docker network rm kind >/dev/null 2>&1 || true
  fi
  rm -f "${KUBECONFIG_FILE}" "${KIND_DIR}"/{network,creating}
  if (( EUID == 0 )); then
    sysctls::restore "kind/${KIND_CLUSTER_NAME}"
  fi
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
  if [[ -n ${CPUMANAGER_POLICY:-} ]]; then
    flags+=("--cpu-manager-policy=${CPUMANAGER_POLICY}")
  fi
  if [[ -n ${EVICTION_HARD:-} ]]; then
    flags+=("--eviction-hard=${EVICTION_HARD}")
  fi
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
    docker exec "${node}" timeout 600 bash -c '
      until curl --noproxy 127.0.0.1 --silent --fail --output /dev/null http://127.0.0.1:10248/healthz; do
        sleep 0.1
      done' ||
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

kind::restart() {
  kind::stop "$@"
  kind::start "$@"
}

kind::status() {
  kind::node >/dev/null
  kind::kubectl get nodes --request-timeout=5s
}

# kind::status_json prints paths that point into the node's filesystem.
kind::status_json() {
  local node name
  node=$(kind::node)
  for name in "${COMPONENTS[@]}"; do
    # Unlike 'pgrep --ns', 'docker top' does not require root.
    docker top "${node}" -eo pid,comm |
      awk -v name="${name}" '$2 == name && !pid { pid = $1 } END { print name, pid ? pid : "null" }' || true
  done | commands::status_json "$(<"${REPO_ROOT}/hack/lib/kind/status.jq")" \
    --arg kubeconfig "${KUBECONFIG_FILE}" \
    --arg root "/proc/$(docker inspect --format='{{.State.Pid}}' "${node}")/root" \
    --argjson workers "$(kind::nodes | grep -vc control-plane || true)"
}

commands::run kind "$@"
