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

# Finds and installs Debian packages.

# packages::has succeeds if the machine has what the scripts use of the Debian package $1. It looks
# for files instead of asking dpkg, so that it also works on other distributions.
packages::has() {
  case "$1" in
    busybox-static) command -v busybox && ! ldd /bin/busybox ;;
    debian-archive-keyring) [[ -e /usr/share/keyrings/debian-archive-keyring.gpg ]] ;;
    docker.io) command -v dockerd ;;
    e2fsprogs) command -v mke2fs ;;
    iproute2) command -v ip ;;
    libc6-dev) packages::has_library libc.a ;;
    libcap-dev) packages::has_library libcap.a ;;
    libseccomp-dev) packages::has_library libseccomp.a ;;
    libsystemd-dev) packages::has_library libsystemd.so ;;
    libxml2-utils) command -v xmllint ;;
    nftables) command -v nft ;;
    openssh-client) command -v ssh ;;
    procps) command -v pgrep ;;
    protobuf-compiler) command -v protoc ;;
    qemu-system-x86) command -v qemu-system-x86_64 ;;
    qemu-utils) command -v qemu-img ;;
    systemd) command -v systemctl ;;
    uidmap) command -v newuidmap ;;
    util-linux) command -v nsenter ;;
    *) command -v "$1" ;;
  esac &>/dev/null
}

packages::has_library() {
  [[ $(gcc -print-file-name="$1") == /* ]]
}

# packages::can_install succeeds for root on Debian and its derivatives.
packages::can_install() {
  [[ $(id -u) == 0 ]] && command -v apt-get >/dev/null
}

# packages::explain prints how the user can install the named packages.
packages::explain() {
  if command -v apt-get >/dev/null; then
    echo "Packages are missing. To install them, run:"
    echo "  sudo apt-get update && sudo apt-get install -y --no-install-recommends $*"
  else
    echo "Packages are missing. Install the equivalents of these Debian packages, with static libraries:"
    echo "  $*"
  fi
}

# packages::install installs the named packages.
packages::install() {
  local output apt=(apt-get -o Acquire::Retries=5 -o DPkg::Lock::Timeout=120)
  local -x DEBIAN_FRONTEND=noninteractive
  log::step "installing Debian packages: $*"
  output=$({ "${apt[@]}" update && "${apt[@]}" install -y --no-install-recommends "$@"; } 2>&1) ||
    log::die "apt-get could not install $*:"$'\n'"$(tail -n 20 <<<"${output}")"
}
