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

# Starts containerd with runc and the CNI plugins, and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::containerd() {
  local restrict=false snapshotter=overlayfs enter=()
  host::has_cap_sys_resource || restrict=true
  # overlayfs cannot be stacked on overlayfs.
  [[ $(stat -f -c %T "${CLUSTER_DIR}") != overlayfs ]] || snapshotter=native
  # Create containerd's directory first. If containerd creates the directory, only root can access
  # it, and pods with user namespaces cannot start.
  mkdir -p "${CNI_DIR}/net.d" "${SHIM_DIR}" "${CLUSTER_DIR}/containerd"
  cat >"${CNI_DIR}/net.d/10-pods.conflist" <<END
{
  "cniVersion": "1.0.0",
  "name": "${NETWORK_NAME}",
  "plugins": [
    {
      "type": "ptp",
      "ipam": {
        "type": "host-local",
        "dataDir": "${CNI_DIR}/addresses",
        "ranges": [[{"subnet": "${CLUSTER_CIDR}"}]],
        "routes": [{"dst": "0.0.0.0/0"}]
      }
    },
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}
END
  # Override every path that defaults to a location outside CLUSTER_DIR.
  cat >"${RUN_DIR}/containerd.toml" <<END
version = 3
root = "${CLUSTER_DIR}/containerd/root"
state = "${CLUSTER_DIR}/containerd/state"
temp = "${CLUSTER_DIR}/containerd/temp"
disabled_plugins = ["io.containerd.nri.v1.nri", "io.containerd.tracing.processor.v1.otlp", "io.containerd.internal.v1.tracing"]

[grpc]
  address = "${CONTAINERD_SOCKET}"

[plugins."io.containerd.internal.v1.opt"]
  path = "${CLUSTER_DIR}/containerd/opt"

[plugins."io.containerd.shim.v1.manager"]
  socket_dir = "${SHIM_DIR}"

[plugins."io.containerd.cri.v1.images"]
  snapshotter = "${snapshotter}"

[plugins."io.containerd.cri.v1.images".pinned_images]
  # Exempt these images from garbage collection, because there may be no registry to pull from.
$(images::list | awk '{ printf "  \"%s\" = \"%s\"\n", $1 == "pause" ? "sandbox" : $1, $2 }')

[plugins."io.containerd.cri.v1.runtime"]
  restrict_oom_score_adj = ${restrict}
  netns_mounts_under_state_dir = true

[plugins."io.containerd.cri.v1.runtime".cni]
  bin_dirs = ["${GO_OUT}/cni"]
  conf_dir = "${CNI_DIR}/net.d"

[plugins."io.containerd.cri.v1.runtime".containerd]
  default_runtime_name = "runc"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  runtime_path = "${GO_OUT}/containerd-shim-runc-v2"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
  BinaryName = "${GO_OUT}/${RUNTIME}"
  Root = "${CLUSTER_DIR}/containerd/${RUNTIME}"
  SystemdCgroup = $([[ ${CGROUP_DRIVER} == systemd ]] && echo true || echo false)
END
  ! containerd::has_gvisor || containerd::configure_gvisor
  [[ ! -e ${RUNTIME_MOUNTS} ]] || enter=(nsenter --mount="${RUNTIME_MOUNTS}")
  daemon::start containerd "${enter[@]}" "${GO_OUT}/containerd" --config="${RUN_DIR}/containerd.toml" ${CONTAINERD_FLAGS}
}

# containerd::has_gvisor succeeds if 'hack/build.sh gvisor' has built runsc.
containerd::has_gvisor() {
  [[ -x ${GO_OUT}/runsc ]]
}

# containerd::configure_gvisor adds the runtime handler of the RuntimeClass gvisor.
containerd::configure_gvisor() {
  cat >>"${RUN_DIR}/containerd.toml" <<END

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc]
  runtime_type = "io.containerd.runsc.v1"
  runtime_path = "${GO_OUT}/containerd-shim-runsc-v1"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc.options]
  TypeUrl = "io.containerd.runsc.v1.options"
  ConfigPath = "${RUN_DIR}/runsc.toml"
END
  cat >"${RUN_DIR}/runsc.toml" <<END
binary_name = "${GO_OUT}/runsc"
root = "${CLUSTER_DIR}/containerd/runsc"

[runsc_config]
  systemd-cgroup = "$([[ ${CGROUP_DRIVER} == systemd ]] && echo true || echo false)"
END
}

ready::containerd() {
  ctr version
}

ctr() {
  "${GO_OUT}/ctr" --address "${CONTAINERD_SOCKET}" --namespace k8s.io "$@"
}
