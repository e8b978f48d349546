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

# Builds the disk image for hack/vm.sh: plain Debian with a kernel and systemd. The image is rebuilt
# only when this script changes.
#
# Usage: hack/vm-image.sh

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/vm.sh
source "${REPO_ROOT}/hack/lib/vm.sh"

DEBIAN=bookworm
# The base system and the dependencies of hack/local-up-cluster.sh.
PACKAGES=(linux-image-amd64 systemd systemd-sysv dbus openssh-server kmod
  iptables nftables conntrack iproute2 ethtool procps socat ca-certificates jq openssl)

# image::configure sets up filesystems, networking and SSH in the debootstrap root directory $1.
image::configure() {
  local root=$1
  echo dynamic >"${root}/etc/hostname"
  echo "127.0.0.1 localhost dynamic" >"${root}/etc/hosts"
  cat >"${root}/etc/fstab" <<'FSTAB'
/dev/vda / ext4 defaults 0 1
/dev/vdb none swap defaults 0 0
FSTAB
  # Use QEMU's user network addresses. Without a default route, the VM can reach only the host.
  printf '%s\n' '[Match]' 'Name=en* eth*' '[Network]' 'Address=10.0.2.15/24' 'LinkLocalAddressing=no' >"${root}/etc/systemd/network/user.network"
  systemctl --quiet --root="${root}" enable systemd-networkd
  systemctl --quiet --root="${root}" mask apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer e2scrub_reap.service \
    systemd-networkd-wait-online.service
  rm -f "${VM_KEY}" "${VM_KEY}.pub"
  ssh-keygen -q -t ed25519 -N '' -C dynamic -f "${VM_KEY}"
  install -D -m 600 "${VM_KEY}.pub" "${root}/root/.ssh/authorized_keys"
}

main() {
  local root=${VM_DIR}/root inputs
  [[ $(uname -m) == x86_64 ]] || log::die "the VM requires an x86_64 host, but this host is $(uname -m)"
  mkdir -p "${VM_DIR}"
  inputs=$(b2sum <"${BASH_SOURCE[0]}")
  if [[ -f ${VM_IMAGE} && -f ${VM_DIR}/inputs && $(<"${VM_DIR}/inputs") == "${inputs}" ]]; then
    return 0
  fi
  [[ ! -e ${VM_DISK_LAYER} ]] || log::die "hack/vm-image.sh changed after the VM was created; to delete the VM, run: make vm-down"
  (( EUID == 0 )) || log::die "building the VM disk image requires root; rerun as root"
  deps::require debootstrap e2fsprogs openssh-client
  command -v debootstrap >/dev/null || log::die "building the VM disk image requires debootstrap; install debootstrap"
  log::step "building the VM disk image (Debian ${DEBIAN})"
  rm -rf --one-file-system "${root}" "${VM_DIR}/inputs"
  debootstrap --variant=minbase --include="$(IFS=,; echo "${PACKAGES[*]}")" "${DEBIAN}" "${root}" >"${VM_DIR}/debootstrap.log" 2>&1 ||
    log::die "debootstrap failed, see ${VM_DIR}/debootstrap.log: $(tail -n 1 "${VM_DIR}/debootstrap.log")"
  image::configure "${root}"
  cp "${root}"/boot/vmlinuz-* "${VM_DIR}/vmlinuz"
  cp "${root}"/boot/initrd.img-* "${VM_DIR}/initrd"
  rm -rf "${root}"/var/cache/apt/* "${root}"/var/lib/apt/lists/*
  # The image is a sparse file, so it uses only as much space as its contents.
  rm -f "${VM_IMAGE}"
  mke2fs -q -t ext4 -d "${root}" "${VM_IMAGE}" 16G >"${VM_DIR}/mke2fs.log" 2>&1 || log::die "mke2fs failed: $(tail -n 1 "${VM_DIR}/mke2fs.log")"
  rm -rf --one-file-system "${root}"
  echo "${inputs}" >"${VM_DIR}/inputs"
  log::step "built ${VM_IMAGE}"
}

main "$@"
