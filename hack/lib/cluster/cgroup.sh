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

# Manages the local cluster's cgroups: one for all pods and one for the daemons.

# host::cgroup_mounts prints the mount point of every cgroup hierarchy.
host::cgroup_mounts() {
  awk '{ for (i = 7; $i != "-"; i++); if ($(i+1) ~ /^cgroup2?$/) print $5 }' /proc/self/mountinfo | sort -u
}

# host::slice prints the slice name that the systemd cgroup driver derives from CGROUP_ROOT. With
# that driver, pods run in the slice, and the daemons run in CGROUP_ROOT, outside systemd's control.
host::slice() {
  local name=${CGROUP_ROOT#/}
  printf '%s.slice' "${name//-/_}"
}

# host::cgroup_roots prints the cluster's existing root cgroups in every hierarchy.
host::cgroup_roots() {
  local mount root
  host::cgroup_mounts | while read -r mount; do
    for root in "${mount}${CGROUP_ROOT}" "${mount}/$(host::slice)"; do
      if [[ -d ${root} ]]; then
        echo "${root}"
      fi
    done
  done
}

# host::cgroup_create creates the kubelet's root cgroup, and a cgroup that tracks the daemons and
# the containerd shims.
host::cgroup_create() {
  local mount file
  echo "${CLUSTER_DIR}" >"${SYSCTLS_DIR}/owner${CGROUP_ROOT//\//_}"
  while read -r mount; do
    mkdir -p "${mount}${CGROUP_ROOT}"
    for file in cpuset.cpus cpuset.mems; do
      # With cgroup v1, a new cpuset is empty and cannot run processes.
      if [[ $(host::cgroup_version) == 1 && -f ${mount}/${file} ]]; then
        cat "${mount}/${file}" >"${mount}${CGROUP_ROOT}/${file}"
      fi
    done
  done < <(host::cgroup_mounts)
  if [[ $(host::cgroup_version) == 2 ]]; then
    host::cgroup_enable /sys/fs/cgroup
    host::cgroup_enable "/sys/fs/cgroup${CGROUP_ROOT}"
  fi
  if [[ ${CGROUP_DRIVER} == systemd ]]; then
    systemctl start "$(host::slice)" || log::die "CGROUP_DRIVER=systemd requires a host that runs systemd"
  fi
  mkdir -p "${DAEMONS_CGROUP}"
}

# host::runtime_mounts creates a mount namespace for containerd that hides the cgroup v2 hierarchy,
# because crun does not support hybrid cgroup mode. The namespace persists until its file is
# unmounted, so containerd's mounts survive a restart.
host::runtime_mounts() {
  if [[ ${RUNTIME} != crun || $(host::cgroup_version) != 1 || ! -d /sys/fs/cgroup/unified ]]; then
    return 0
  fi
  mkdir -p "${RUN_DIR}/namespaces"
  mount --bind "${RUN_DIR}/namespaces" "${RUN_DIR}/namespaces"
  mount --make-private "${RUN_DIR}/namespaces"
  touch "${RUNTIME_MOUNTS}"
  unshare --mount="${RUNTIME_MOUNTS}" --propagation unchanged \
    sh -ec 'mount --make-private /sys/fs/cgroup; umount /sys/fs/cgroup/unified'
}

# host::cgroup_enable enables all cgroup v2 controllers for the children of cgroup $1.
host::cgroup_enable() {
  local controllers
  controllers=$(sed -e 's/^/+/' -e 's/ / +/g' "$1/cgroup.controllers")
  if ! echo "${controllers}" >"$1/cgroup.subtree_control" 2>/dev/null; then
    # Inside a container, the root cgroup may contain processes, which prevents enabling controllers
    # for its children. Move the processes to a child cgroup.
    mkdir -p "$1/init"
    xargs -rn1 <"$1/cgroup.procs" >"$1/init/cgroup.procs" 2>/dev/null || true
    echo "${controllers}" >"$1/cgroup.subtree_control" ||
      log::die "cannot enable the cgroup controllers (${controllers}) in $1"
  fi
}

# host::cgroup_pids prints the IDs of the processes in the cluster's cgroups.
host::cgroup_pids() {
  local roots
  mapfile -t roots < <(host::cgroup_roots)
  if (( ${#roots[@]} > 0 )); then
    find "${roots[@]}" -name cgroup.procs -exec cat {} + 2>/dev/null | grep -vx 0 | sort -un || true
  fi
}

# host::owner prints the directory of the cluster that most recently started in CGROUP_ROOT.
host::owner() {
  cat "${SYSCTLS_DIR}/owner${CGROUP_ROOT//\//_}" 2>/dev/null || true
}

# host::is_foreign succeeds if a cluster with a different CLUSTER_DIR is running in CGROUP_ROOT.
host::is_foreign() {
  [[ -n $(host::cgroup_pids) && $(host::owner) != "${CLUSTER_DIR}" ]]
}

# host::cgroup_kill kills all containers, shims and daemons in the cluster's cgroups.
host::cgroup_kill() {
  local deadline=$((SECONDS + 20)) pids root
  while read -r root; do
    # A frozen process cannot be killed.
    find "${root}" -name freezer.state -exec sh -c 'echo THAWED >"$1"' _ {} \; 2>/dev/null || true
    find "${root}" -name cgroup.freeze -exec sh -c 'echo 0 >"$1"' _ {} \; 2>/dev/null || true
  done < <(host::cgroup_roots)
  while mapfile -t pids < <(host::cgroup_pids); (( ${#pids[@]} > 0 )); do
    if (( SECONDS > deadline )); then
      log::warn "processes still running after SIGKILL: ${pids[*]}"
      return 1
    fi
    kill -KILL "${pids[@]}" 2>/dev/null || true
    sleep 0.1
  done
}

host::cgroup_remove() {
  local deadline=$((SECONDS + 10)) roots
  if [[ ${CGROUP_DRIVER} == systemd ]]; then
    systemctl stop "$(host::slice)" || true
  fi
  while mapfile -t roots < <(host::cgroup_roots); (( ${#roots[@]} > 0 )); do
    find "${roots[@]}" -depth -type d -exec rmdir {} + 2>/dev/null || true
    (( SECONDS < deadline )) || return 1
    sleep 0.05
  done
}
