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

# Builds gVisor, crun and HAProxy for hack/build.sh. Each needs more than 'go build'.

# build::gvisor builds runsc, its containerd shim, and the helpers that runsc expects in the
# directory gvisor-bin.
build::gvisor() {
  local repo=gvisor.dev/gvisor helpers=${GO_OUT}/gvisor-bin copy=${REPO_ROOT}/_output/gvisor
  local ldflags source helper
  ldflags="-s -w -X=${repo}/runsc/version.version=$(build::version gvisor "${repo}")"
  build::tool gvisor "${repo}/runsc/cmd/sentry" "${helpers}/gvisor_sentry" -ldflags "${ldflags}"
  source=$(go list -C "${REPO_ROOT}/hack/tools/gvisor" -m -f '{{.Dir}}' "${repo}")/runsc
  for helper in prewarmer:gvisor-sentry-prewarmer fdparking:runsc-fd-parking procumounter:gvisor-proc-umounter; do
    gcc -O2 -s -static -nostdlib -ffreestanding -fno-stack-protector \
      -o "${helpers}/${helper#*:}" "${source}/${helper%:*}"/*.c
  done
  # The module cache is read-only, so patch the shim in a vendored copy.
  rm -rf "${copy}"
  cp -r "${REPO_ROOT}/hack/tools/gvisor" "${copy}"
  go mod vendor -C "${copy}"
  patch --quiet --strip=1 --directory="${copy}/vendor/${repo}" <"${copy}/shim.diff"
  build::go containerd-shim-runsc-v1 build "${copy}" -o "${GO_OUT}/containerd-shim-runsc-v1" \
    -ldflags "${ldflags}" "${repo}/shim"
  rm -rf "${copy}"
  # Build runsc last, because the local cluster enables gVisor if that binary exists.
  build::tool gvisor "${repo}/runsc" "${GO_OUT}/runsc" -ldflags "${ldflags}"
}

# build::crun builds the binary $1 from a Debian source package, because the crun in Debian 12 is
# too old for containerd 2. crun is static. crun-systemd supports the systemd cgroup driver, and
# runs only on nodes whose libraries are compatible with the host's.
build::crun() (
  # Use the version in Debian 13. The pool drops the newer ones as soon as they are superseded.
  version=1.21 sha256=4bfb700e764a4804a4de3ecf07753f4c391005356d60356df65d80ae0914c486 flags=(--enable-embedded-yajl)
  if [[ $("${GO_OUT}/$1" --version 2>/dev/null) == "crun version ${version}"$'\n'* ]]; then
    exit 0
  fi
  log::step "building $1"
  work=${REPO_ROOT}/_output/$1
  rm -rf "${work}" && mkdir -p "${work}"
  cd "${work}" || exit
  curl -fsSL --retry 3 -o source.tar.gz "http://deb.debian.org/debian/pool/main/c/crun/crun_${version}.orig.tar.gz"
  sha256sum --quiet -c <<<"${sha256}  source.tar.gz"
  tar -xzf source.tar.gz --strip-components=1
  # Debian's source archive omits this file.
  echo "#define GIT_VERSION \"${version}\"" >git-version.h
  if [[ $1 == crun ]]; then
    flags+=(--disable-systemd)
  fi
  logged "${work}/build.log" ./configure "${flags[@]}"
  logged "${work}/build.log" make -j"$(nproc)"
  # The libraries must be built without -all-static, so relink only the binary with that flag.
  if [[ $1 == crun ]]; then
    rm crun && logged "${work}/build.log" make LDFLAGS=-all-static crun
  fi
  install -s -m 755 crun "${GO_OUT}/$1"
  rm -rf "${work}"
)

# build::haproxy builds the image of HAProxy $2 from Debian $1. To update it, delete the archive.
build::haproxy() (
  archive=${IMAGES_OUT}/haproxy-$2.tar work=${REPO_ROOT}/_output/haproxy
  if [[ -f ${archive} ]]; then
    exit 0
  fi
  log::step "downloading HAProxy $2 from Debian $1"
  mkdir -p "${work}"
  cd "${work}" || exit
  image::debian debian.tar extract "$1" base-files,haproxy
  # Every cluster imports the image, so omit the documentation and the install scripts' interpreter.
  tar --list --file=debian.tar | grep -E '^\./usr/share/|perl' | grep -v '/$' >unused
  tar --delete --file=debian.tar --verbatim-files-from --files-from=unused
  # As in the official image, the stop signal makes HAProxy drain its connections.
  image::write "${archive}" "localhost/haproxy:$2" \
    '{"Entrypoint": ["/usr/sbin/haproxy"], "StopSignal": "SIGUSR1"}' debian.tar
  rm -rf "${work}"
)
