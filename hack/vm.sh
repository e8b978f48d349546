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

# Manages a cluster whose node is a virtual machine (VM). Like most production nodes, the VM uses
# cgroup v2 and systemd. Tests can also safely cut its power. The control plane runs on the host,
# because the VM is slow without KVM.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/image.sh"
source "${REPO_ROOT}/hack/lib/cluster/commands.sh"

VM_IMAGE=${VM_DIR}/debian.img
# Copy-on-write layer that receives the VM's writes. VM_IMAGE is never modified.
VM_DISK_LAYER=${VM_DIR}/written.qcow2
VM_KEY=${VM_DIR}/key
VM_SSH_PORT=${VM_SSH_PORT:-10022}
VM_MEMORY=${VM_MEMORY:-4096}
KUBECONFIG_FILE=${VM_DIR}/cluster/kubeconfig
PID_FILE=${VM_DIR}/qemu.pid
CONSOLE=${VM_DIR}/console.log
RUNTIME_SOCKET=${VM_DIR}/containerd.sock
# The directory in the VM that holds the required parts of this repository.
VM_ROOT=/opt/dynamic-containers
CONTROL_PLANE=(etcd kube-apiserver kube-controller-manager kube-scheduler)
NODE=(containerd kubelet)
COMPONENTS=("${CONTROL_PLANE[@]}" "${NODE[@]}" machine)
# The hack/local-up-cluster.sh variables that are forwarded to the VM.
VARIABLES=(RUNTIME FEATURE_GATES LOG_LEVEL KUBELET_FLAGS CPUMANAGER_POLICY EVICTION_HARD LIMITED_SWAP)
SSH=(
  ssh -F none -i "${VM_KEY}" -p "${VM_SSH_PORT}"
  -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR -o ConnectTimeout=10
  -o ControlMaster=auto -o ControlPath="${VM_DIR}/ssh" -o ControlPersist=yes
  -o StreamLocalBindUnlink=yes
  root@127.0.0.1
)

usage() {
  cat <<END
'exec [command...]' runs a command in the VM, or opens a shell. The paths in the status are those
in the VM. 'start' and 'restart' apply these variables of hack/local-up-cluster.sh:
  ${VARIABLES[*]:1}

The component 'machine' is the VM. Killing it simulates a power loss: unflushed data is lost.

Environment:
  VM_MEMORY      memory in MiB (currently ${VM_MEMORY})
  VM_SSH_PORT    SSH port on the host's loopback interface (currently ${VM_SSH_PORT})
  RUNTIME        OCI runtime for 'up': runc (default) or crun; crun needs a tenth of the CPU
                 time to start a container process, which helps without KVM

The control plane accepts all hack/local-up-cluster.sh variables and uses the same ports as the
local cluster. To run both clusters, give one its own network namespace and CGROUP_ROOT.
END
}

# vm::image builds the disk image: Debian with a kernel, systemd and the dependencies of
# hack/local-up-cluster.sh. To rebuild the image, run 'make vm-down' and delete _output/vm.
vm::image() {
  local root=${VM_DIR}/root packages=linux-image-amd64,systemd,systemd-sysv,dbus,openssh-server,kmod
  packages+=,iptables,nftables,conntrack,iproute2,ethtool,procps,socat,ca-certificates,jq,openssl
  preflight::run vm-up
  log::step "building the VM disk image"
  mkdir -p "${VM_DIR}"
  rm -rf --one-file-system "${root}" "${VM_KEY}" "${VM_IMAGE}.next"
  image::debian "${root}" minbase bookworm "${packages}"
  echo dynamic >"${root}/etc/hostname"
  echo "127.0.0.1 localhost dynamic" >"${root}/etc/hosts"
  printf '%s\n' '/dev/vda / ext4 defaults 0 1' '/dev/vdb none swap defaults 0 0' >"${root}/etc/fstab"
  # Use QEMU's user network addresses. Without a default route, the VM can reach only the host.
  printf '%s\n' '[Match]' 'Name=en* eth*' '[Network]' 'Address=10.0.2.15/24' 'LinkLocalAddressing=no' \
    >"${root}/etc/systemd/network/user.network"
  systemctl --quiet --root="${root}" enable systemd-networkd
  systemctl --quiet --root="${root}" mask apt-daily.timer apt-daily-upgrade.timer \
    e2scrub_all.timer e2scrub_reap.service systemd-networkd-wait-online.service
  ssh-keygen -q -t ed25519 -N '' -C dynamic -f "${VM_KEY}"
  install -D -m 600 "${VM_KEY}.pub" "${root}/root/.ssh/authorized_keys"
  cp "${root}"/boot/vmlinuz-* "${VM_DIR}/vmlinuz"
  cp "${root}"/boot/initrd.img-* "${VM_DIR}/initrd"
  # The image is a sparse file, so it uses only as much space as its contents.
  logged "${VM_DIR}/mke2fs.log" mke2fs -t ext4 -d "${root}" "${VM_IMAGE}.next" 16G
  mv "${VM_IMAGE}.next" "${VM_IMAGE}"
  rm -rf --one-file-system "${root}"
}

# vm::pid prints the PID of the VM. It fails if the VM is not running.
vm::pid() {
  local pid
  pid=$(cat "${PID_FILE}" 2>/dev/null) || return 1
  # Another process may have reused the PID.
  grep --quiet --no-messages --fixed-strings "${VM_DISK_LAYER}" "/proc/${pid}/cmdline" || return 1
  echo "${pid}"
}

vm::require_running() {
  vm::pid >/dev/null ||
    log::die "the VM is not running; start it with 'hack/vm.sh start machine', or create it with 'make vm-up'"
}

# vm::accel prints the QEMU accelerator to use: kvm or tcg. Some hosts have /dev/kvm but cannot boot
# a kernel with it, so probe by booting without a disk. If KVM works, the kernel panics within
# seconds because it has no root filesystem.
vm::accel() {
  local accel=tcg console
  if [[ ! -f ${VM_DIR}/accel ]]; then
    if [[ -w /dev/kvm ]]; then
      console=$(timeout 10 qemu-system-x86_64 -accel kvm -cpu max -m 512 \
        -kernel "${VM_DIR}/vmlinuz" -append 'console=ttyS0 panic=-1' \
        -display none -serial stdio -no-reboot </dev/null 2>&1 | tr -d '\0' || true)
      if [[ ${console} == *"Kernel panic"* ]]; then
        accel=kvm
      fi
    fi
    echo "${accel}" >"${VM_DIR}/accel"
  fi
  cat "${VM_DIR}/accel"
}

# vm::boot starts the VM.
vm::boot() {
  local accel cpu=max kernel_args='root=/dev/vda rw console=ttyS0 panic=-1 psi=1'
  accel=$(vm::accel)
  if (exec 3<>"/dev/tcp/127.0.0.1/${VM_SSH_PORT}") 2>/dev/null; then
    log::die "port ${VM_SSH_PORT} is already in use; set VM_SSH_PORT to a free port"
  fi
  log::step "booting the VM with ${accel}"
  if [[ ${accel} != kvm ]]; then
    log::warn "KVM is not available; the VM will run about ten times slower"
    # Debian 12's QEMU 7.2 can miss that the kernel has patched its own code, which hangs the VM.
    if [[ $(qemu-system-x86_64 --version) == *+deb12u* ]]; then
      grep -rqs '^[^#]*bookworm-backports' /etc/apt/sources.list* ||
        echo 'deb http://deb.debian.org/debian bookworm-backports main' >/etc/apt/sources.list.d/backports.list
      logged "${VM_DIR}/apt.log" sh -c 'apt-get update &&
        apt-get install --yes --no-install-recommends --target-release=bookworm-backports qemu-system-x86'
    fi
    # Avoid what is slow to emulate: AVX, five-level paging, the HPET as a clock, and the
    # mitigations for CPU bugs. With fixed addresses, QEMU can also reuse its translated code.
    cpu=Nehalem kernel_args+=' tsc=reliable mitigations=off norandmaps'
    # If the host preempts QEMU while the kernel measures its timers, the kernel panics, and might
    # miscalibrate its clock. Skip both measurements. The VM reads the host's TSC (BogoMIPS/2 MHz).
    kernel_args+=" no_timer_check tsc_early_khz=$(awk '/^bogomips/ { print int($3 * 500); exit }' /proc/cpuinfo)"
  fi
  # QEMU persists the qcow2 metadata for new data only on a flush. Killing QEMU therefore loses
  # unflushed writes, like a power loss on a disk with a write cache.
  qemu-system-x86_64 -accel "${accel}" -cpu "${cpu}" -smp "$(nproc)" -m "${VM_MEMORY}" \
    -kernel "${VM_DIR}/vmlinuz" -initrd "${VM_DIR}/initrd" \
    -append "${kernel_args}" \
    -drive "file=${VM_DISK_LAYER},if=virtio,format=qcow2,cache=writeback" \
    -drive "file=${VM_DIR}/swap.img,if=virtio,format=raw,cache=unsafe" \
    -virtfs "local,path=${REPO_ROOT},mount_tag=repository,security_model=none,readonly=on,multidevs=remap" \
    -device virtio-rng-pci -device virtio-net-pci,netdev=user \
    -netdev "user,id=user,hostfwd=tcp:127.0.0.1:10250-:10250,hostfwd=tcp:127.0.0.1:${VM_SSH_PORT}-:22" \
    -display none -no-reboot -serial "file:${CONSOLE}" -pidfile "${PID_FILE}" -daemonize ||
    log::die "QEMU did not start"
}

# vm::wait waits until the VM accepts SSH connections and sets up forwarding. It is idempotent.
vm::wait() {
  local deadline=$((SECONDS + 600)) port
  until "${SSH[@]}" true 2>/dev/null; do
    vm::pid >/dev/null || log::die "the VM exited; see ${CONSOLE}: $(tail -n 3 "${CONSOLE}")"
    (( SECONDS < deadline )) || log::die "timed out waiting for SSH access to the VM; see ${CONSOLE}"
    sleep 1
  done
  # Forward the API server's loopback port in the VM to the host, which is 10.0.2.2 in QEMU.
  port=$(sed -n 's/^ *server: .*:\([0-9]*\)$/\1/p' "${KUBECONFIG_FILE}")
  vm::exec systemctl --quiet is-active kube-apiserver ||
    vm::exec systemd-run --quiet --unit=kube-apiserver \
      socat TCP-LISTEN:6443,bind=127.0.0.1,reuseaddr,fork "TCP:10.0.2.2:${port}"
  # Expose the VM's container runtime socket on the host.
  "${SSH[@]}" -O forward -L "${RUNTIME_SOCKET}:${VM_ROOT}/_output/cluster/containerd.sock"
  log::step "the VM is reachable"
}

# vm::exec runs a command in the VM. It quotes the arguments because ssh passes them to a shell.
vm::exec() {
  "${SSH[@]}" "${@@Q}"
}

# vm::copy copies changed scripts, binaries and images into the VM.
vm::copy() {
  "${SSH[@]}" bash -s "${VM_ROOT}" "${GO_OUT#"${REPO_ROOT}/"}" "${IMAGES_OUT#"${REPO_ROOT}/"}" <<'END'
set -o errexit
root=$1 from=/run/repository
# An interrupted copy may still be running.
exec 9>/run/copy.lock
flock 9
mkdir -p "${from}" "${root}"/_output/{bin,images}
# A power loss during a copy leaves incomplete files that --update would consider current.
update=--update
if [[ -e ${root}/copying ]]; then
  update=
fi
touch "${root}/copying"
sync "${root}/copying"
mount -t 9p -o trans=virtio,ro,msize=524288 repository "${from}"
trap 'cd /; umount "${from}"' EXIT
cp --archive ${update} "${from}/hack" "${root}"
cd "${from}/$2"
# A running binary cannot be overwritten, only replaced.
cp --archive ${update} --remove-destination \
  kubelet kubectl containerd containerd-shim-runc-v2 ctr crictl runc cni "${root}/_output/bin"
# Older releases have no kubelet-hold.
rm -f "${root}/_output/bin/kubelet-hold"
if [[ -f kubelet-hold ]]; then
  cp --archive kubelet-hold "${root}/_output/bin"
fi
cp --archive ${update} "${from}/$3"/*.tar "${root}/_output/images"
sync
rm "${root}/copying"
END
}

# vm::control_plane runs hack/local-up-cluster.sh on the host, for the control plane.
vm::control_plane() {
  CLUSTER_DIR=${VM_DIR}/cluster START_MODE=nokubelet,nokubeproxy "${REPO_ROOT}/hack/local-up-cluster.sh" "$@"
}

# vm::node runs hack/local-up-cluster.sh in the VM.
vm::node() {
  local name variables=(START_MODE=kubeletonly CGROUP_DRIVER=systemd KUBELET_HOST=0.0.0.0)
  for name in "${VARIABLES[@]}"; do
    if [[ -n ${!name:-} ]]; then
      variables+=("${name}=${!name}")
    fi
  done
  vm::exec env "${variables[@]}" "${VM_ROOT}/hack/local-up-cluster.sh" "$@"
}

# vm::each runs command $1 for the given components, on the host or in the VM as appropriate. It
# ignores the component 'machine'.
vm::each() {
  local command=$1 name control_plane=() node=()
  shift
  for name in "$@"; do
    if [[ " ${CONTROL_PLANE[*]} " == *" ${name} "* ]]; then
      control_plane+=("${name}")
    elif [[ ${name} != machine ]]; then
      node+=("${name}")
    fi
  done
  if (( ${#control_plane[@]} > 0 )); then
    vm::control_plane "${command}" "${control_plane[@]}"
  fi
  if (( ${#node[@]} > 0 )); then
    vm::require_running
    vm::node "${command}" "${node[@]}"
  fi
}

vm::up() {
  local condition
  deps::built kubelet
  if [[ ! -f ${VM_IMAGE} ]]; then
    vm::image
  fi
  log::step "starting the control plane"
  vm::control_plane up | grep --line-buffered '^\['
  if ! vm::pid >/dev/null; then
    if [[ ! -f ${VM_DISK_LAYER} ]]; then
      qemu-img create -q -f qcow2 -F raw -b "${VM_IMAGE}" "${VM_DISK_LAYER}"
      truncate --size=1G "${VM_DIR}/swap.img"
      # Suppress mkswap's warning about holes, which do not matter in a virtual disk.
      mkswap "${VM_DIR}/swap.img" >/dev/null 2>&1
    fi
    vm::boot
  fi
  vm::wait
  log::step "starting the node"
  vm::copy
  if [[ ${RUNTIME:-} == crun ]]; then
    "${REPO_ROOT}/hack/build.sh" crun-systemd
    "${SSH[@]}" "install -m 755 /dev/stdin ${VM_ROOT}/_output/bin/crun && sync" <"${GO_OUT}/crun-systemd"
  fi
  # If the control plane was recreated, its CA has changed and the node must be reset.
  local ca=${VM_ROOT}/_output/cluster/pki/ca.crt
  if ! vm::exec sh -c "if test -e ${ca%/*}; then cmp --quiet - ${ca}; fi" <"${VM_DIR}/cluster/pki/ca.crt"; then
    vm::node down >/dev/null
  fi
  tar --create --directory="${VM_DIR}/cluster" pki |
    "${SSH[@]}" "mkdir -p ${VM_ROOT}/_output/cluster && tar --extract --directory=${VM_ROOT}/_output/cluster"
  vm::node up | grep --line-buffered '^\['
  for condition in create condition=Ready; do
    "${GO_OUT}/kubectl" --kubeconfig="${KUBECONFIG_FILE}" wait --for="${condition}" node/127.0.0.1 \
      --timeout=10m >/dev/null || log::die "the node did not become Ready"
  done
  cat <<END
The VM cluster is running.

  export KUBECONFIG=${KUBECONFIG_FILE}
  ${GO_OUT}/kubectl get nodes
  hack/vm.sh exec

END
  log::step "up"
}

# vm::power_off kills the VM to simulate a power loss.
vm::power_off() {
  local pid
  while pid=$(vm::pid); do
    kill -KILL "${pid}" 2>/dev/null || true
    sleep 0.1
  done
  "${SSH[@]}" -O exit 2>/dev/null || true
}

vm::down() {
  vm::power_off
  vm::control_plane down
  rm -f "${VM_DISK_LAYER}" "${PID_FILE}" "${VM_DIR}"/{swap.img,ssh,containerd.sock,accel}
}

vm::status() {
  local result=0
  vm::control_plane status || result=3
  vm::require_running
  vm::node status || result=3
  return "${result}"
}

vm::status_json() {
  local host_status vm_status='{"components": []}' result=0 pid
  host_status=$(vm::control_plane status -o json) || result=3
  if pid=$(vm::pid); then
    vm_status=$(vm::node status -o json) || result=3
    # The output is empty if the VM is unresponsive.
    vm_status=${vm_status:-'{"components": []}'}
  else
    pid=null result=3
  fi
  jq --null-input --argjson host_status "${host_status}" --argjson vm_status "${vm_status}" --argjson pid "${pid}" \
    --arg script "${REPO_ROOT}/hack/vm.sh" --arg console "${CONSOLE}" --arg runtime "unix://${RUNTIME_SOCKET}" \
    --from-file "${REPO_ROOT}/hack/lib/vm/status.jq"
  return "${result}"
}

vm::start() {
  if [[ " $* " == *" machine "* ]]; then
    [[ -f ${VM_DISK_LAYER} ]] || log::die "the VM does not exist; run: make vm-up"
    vm::pid >/dev/null || vm::boot
    vm::wait
    set -- "$@" "${NODE[@]}"
  fi
  vm::each start "$@"
}

vm::stop() {
  vm::each stop "$@"
  if [[ " $* " == *" machine "* ]] && vm::pid >/dev/null; then
    vm::exec systemctl poweroff || true
    while vm::pid >/dev/null; do
      sleep 0.5
    done
  fi
}

vm::kill() {
  if [[ " $* " == *" machine "* ]]; then
    vm::power_off
  fi
  vm::each kill "$@"
}

vm::restart() {
  vm::each restart "$@"
  if [[ " $* " == *" machine "* ]]; then
    vm::stop machine
    vm::start machine
  fi
}

if [[ ${1:-} == exec ]]; then
  vm::require_running
  vm::exec "${@:2}"
else
  # Redirect stdin so that ssh does not consume the caller's input.
  commands::run vm "$@" </dev/null
fi
