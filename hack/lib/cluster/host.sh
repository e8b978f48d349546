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

# Manages the local cluster's changes to the host outside CLUSTER_DIR: cgroups, mounts, networking,
# sysctls and a few paths that are hardcoded in Kubernetes. host::prepare makes the changes,
# host::clean reverts them from any state, and host::leftovers lists the ones that remain.
#
# A resource belongs to the cluster if it matches the cluster's root cgroup, directory or pod
# addresses, or if it did not exist before the cluster started (as recorded in BEFORE_DIR).

# Paths that the kubelet, libcni and containerd use regardless of their configuration.
HOST_PATHS=(/var/lib/kubelet /var/log/containers /var/log/pods /var/lib/cni /var/run/netns)
# Sysctls of the current network namespace. MACHINE_SYSCTLS has the host-wide sysctls.
HOST_SYSCTLS=(
  net/ipv4/ip_forward net/ipv4/conf/all/route_localnet net/netfilter/nf_conntrack_tcp_be_liberal
)

# host::mounts prints the mount points in CLUSTER_DIR, deepest first.
host::mounts() {
  awk -v a="${CLUSTER_DIR}" '{ gsub(/\\040/, " ", $5) } index($5, a "/") == 1 { print $5 }' \
    /proc/self/mountinfo | sort -r
}

host::unmount() {
  local mount
  host::mounts | while read -r mount; do
    mount=$(printf '%b' "${mount}")
    umount "${mount}" 2>/dev/null || umount -l "${mount}" || true
  done
}

# host::save_state records the state of the host before the cluster starts.
host::save_state() {
  local path name
  mkdir -p "${BEFORE_DIR}"
  host::chains >"${BEFORE_DIR}/chains"
  nft list tables >"${BEFORE_DIR}/nft" 2>/dev/null || true
  sysctls::save "${CLUSTER_DIR}"
  : >"${BEFORE_DIR}/sysctls"
  for name in "${HOST_SYSCTLS[@]}"; do
    if [[ -f /proc/sys/${name} ]]; then
      echo "${name} $(<"/proc/sys/${name}")" >>"${BEFORE_DIR}/sysctls"
    fi
  done
  : >"${BEFORE_DIR}/absent"
  for path in "${HOST_PATHS[@]}"; do
    if [[ ! -e ${path} ]]; then
      echo "${path}" >>"${BEFORE_DIR}/absent"
    fi
  done
  cat /proc/sys/kernel/random/boot_id >"${BEFORE_DIR}/boot_id"
}

host::prepare() {
  host::cgroup_create
  host::network
  # Pods with mount propagation need the kubelet's directory on a shared mount.
  mkdir -p "${KUBELET_DIR}"
  mount --bind "${KUBELET_DIR}" "${KUBELET_DIR}"
  mount --make-rshared "${KUBELET_DIR}"
  # containerd's state belongs on a tmpfs, like its default, /run/containerd. The shim syncs a file
  # there for each exit, so a busy disk would make its buffer of exits overflow.
  mkdir -p "${CLUSTER_DIR}/containerd/state"
  mount -t tmpfs -o mode=711 tmpfs "${CLUSTER_DIR}/containerd/state"
  host::runtime_mounts
}

# host::prepare_after_reboot restores the host state that a reboot discards. Only the 'start'
# command calls it, because after a reboot, 'up' creates a new cluster instead.
host::prepare_after_reboot() {
  if [[ $(<"${BEFORE_DIR}/boot_id") == "$(</proc/sys/kernel/random/boot_id)" ]]; then
    return 0
  fi
  log::step "preparing the host after a reboot"
  # Discard the state of the OCI runtimes, which most hosts store on a tmpfs.
  rm -rf "${RUN_DIR}"/*.{pid,start} "${CLUSTER_DIR}/containerd"/{runc,crun,runsc}
  sysctls::save "${CLUSTER_DIR}"
  host::prepare
  cat /proc/sys/kernel/random/boot_id >"${BEFORE_DIR}/boot_id"
}

# host::absent prints the paths that did not exist before the cluster started. The cluster's kubelet
# does not use /var/lib/kubelet/pods, so if that directory exists, the host has another kubelet. In
# that case, the function omits the paths that the other kubelet needs.
host::absent() {
  if [[ -d /var/lib/kubelet/pods ]]; then
    grep -v -e '^/var/lib/kubelet$' -e '^/var/log/' "${BEFORE_DIR}/absent" || true
  else
    cat "${BEFORE_DIR}/absent"
  fi
}

# host::clean reverts all changes to the host, from any state. host::leftovers reports anything that
# could not be removed.
host::clean() {
  local table interface name value path
  host::cgroup_kill || true
  host::unmount
  while read -r interface; do
    ip link delete "${interface}" 2>/dev/null || true
  done < <(host::interfaces)
  host::cgroup_remove || true
  rm -rf "${SHIM_DIR}"
  [[ -d ${BEFORE_DIR} ]] || return 0
  host::remove_chains || true
  while read -r table; do
    # shellcheck disable=SC2086 # Split into separate arguments.
    nft delete ${table} || true
  done < <(host::nft_tables)
  host::cni_results | xargs -r rm -f
  while read -r path; do
    case "${path}" in
      # Other software may have started using these directories.
      /var/lib/cni|/var/run/netns) find "${path}" -depth -type d -empty -delete 2>/dev/null || true ;;
      *) rm -rf --one-file-system "${path}" ;;
    esac
  done < <(host::absent)
  find /var/log/containers -maxdepth 1 -lname "${CLUSTER_DIR}/*" -delete 2>/dev/null || true
  sysctls::restore "${CLUSTER_DIR}"
  if [[ $(<"${BEFORE_DIR}/boot_id") == "$(</proc/sys/kernel/random/boot_id)" ]]; then
    while read -r name value; do
      # Leave IP forwarding enabled if the host has a bridge. The cluster creates no bridges, so a
      # bridge indicates software such as Docker, which may now rely on the cluster's setting.
      if [[ ${name} == net/ipv4/ip_forward ]] && compgen -G '/sys/class/net/*/bridge' >/dev/null; then
        continue
      fi
      if [[ $(<"/proc/sys/${name}") != "${value}" ]]; then
        echo "${value}" >"/proc/sys/${name}" || true
      fi
    done <"${BEFORE_DIR}/sysctls"
  fi
}

# host::leftovers lists the cluster's remaining resources on the host, one per line.
host::leftovers() {
  host::cgroup_pids | sed 's/^/process /'
  host::mounts | sed 's/^/mount /'
  host::interfaces | sed 's/^/interface /'
  host::cgroup_roots | sed 's/^/cgroup /'
  [[ -d ${BEFORE_DIR} ]] || return 0
  host::cluster_chains | sed 's/^/chain /'
  host::nft_tables | sed 's/^/nft /'
  host::cni_results | sed 's/^/path /'
  local path
  while read -r path; do
    if [[ ${path} != /var/lib/cni && ${path} != /var/run/netns && -e ${path} ]]; then
      echo "path ${path}"
    fi
  done < <(host::absent)
}

# The kubelet sets these host-wide sysctls. Clusters can run concurrently and stop in any order, so
# the first cluster saves the values and the last cluster restores them.
MACHINE_SYSCTLS=(
  vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops
  kernel/keys/root_maxkeys kernel/keys/root_maxbytes
)
# A reboot clears this directory and also resets the sysctls.
SYSCTLS_DIR=/run/dynamic-containers-sysctls

# sysctls::save must be called before a cluster starts. $1 is a unique name for the cluster, such as
# its directory.
sysctls::save() {
  local name
  mkdir -p "${SYSCTLS_DIR}/clusters"
  if [[ ! -f ${SYSCTLS_DIR}/before ]]; then
    for name in "${MACHINE_SYSCTLS[@]}"; do
      echo "${name} $(<"/proc/sys/${name}")"
    done >"${SYSCTLS_DIR}/before"
  fi
  touch "${SYSCTLS_DIR}/clusters/${1//\//_}"
}

# sysctls::restore must be called after cluster $1 has stopped.
sysctls::restore() {
  local name value
  rm -f "${SYSCTLS_DIR}/clusters/${1//\//_}"
  # rmdir fails while another cluster is still registered.
  rmdir "${SYSCTLS_DIR}/clusters" 2>/dev/null || return 0
  while read -r name value; do
    if [[ $(<"/proc/sys/${name}") != "${value}" ]]; then
      echo "${value}" >"/proc/sys/${name}" || true
    fi
  done <"${SYSCTLS_DIR}/before"
  rm -rf "${SYSCTLS_DIR}"
}
