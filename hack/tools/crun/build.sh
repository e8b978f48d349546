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

# Builds crun from a Debian source package. The crun in Debian 12 is too old for containerd 2.
#
# Usage: hack/tools/crun/build.sh <binary> [systemd]
#
# With 'systemd', the binary supports the systemd cgroup driver and is dynamically linked, so it
# runs only on hosts with compatible libraries.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"

VERSION=1.21
SHA256=4bfb700e764a4804a4de3ecf07753f4c391005356d60356df65d80ae0914c486
SOURCE=http://deb.debian.org/debian/pool/main/c/crun/crun_${VERSION}.orig.tar.gz

main() {
  local output=$1 log packages=() flags=(--enable-embedded-yajl --disable-systemd)
  if [[ $("${output}" --version 2>/dev/null) == "crun version ${VERSION}"$'\n'* ]]; then
    return 0
  fi
  if [[ ${2:-} == systemd ]]; then
    packages=(libsystemd-dev) flags=(--enable-embedded-yajl)
  fi
  deps::require gcc libc6-dev make curl ca-certificates pkg-config python3 libcap-dev libseccomp-dev "${packages[@]}"
  # Not local, because the trap runs after the function returns.
  dir=$(mktemp -d)
  trap 'rm -rf "${dir}"' EXIT
  cd "${dir}"
  curl -fsSL --retry 3 -o source.tar.gz "${SOURCE}" || log::die "cannot download ${SOURCE}"
  sha256sum --quiet -c <<<"${SHA256}  source.tar.gz" || log::die "checksum mismatch for ${SOURCE}"
  tar -xzf source.tar.gz --strip-components=1
  # Debian's source archive omits this file.
  echo "#define GIT_VERSION \"${VERSION}\"" >git-version.h
  log=${output}.log
  { ./configure "${flags[@]}" && make -j"$(nproc)"; } >"${log}" 2>&1 || log::die "cannot build crun: $(tail -n 5 "${log}")"
  if [[ ${2:-} != systemd ]]; then
    # The libraries must be built without -all-static, so relink only the binary with that flag.
    { rm crun && make LDFLAGS=-all-static crun; } >>"${log}" 2>&1 || log::die "cannot link crun: $(tail -n 5 "${log}")"
  fi
  install -s -m 755 crun "${output}"
  rm "${log}"
}

main "$@"
