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

# Builds patched release archives with the same names and layout as upstream's, in _output/release:
#
#   kubernetes-server-<platform>.tar.gz   binaries, and the control plane and kube-proxy images;
#                                         usable with 'kind build node-image --type file'
#   kubernetes-client-<platform>.tar.gz   kubectl, kubectl-convert and kubectl-dynamic
#   kubernetes-<platform>.spdx.json       software bill of materials
#   kubectl-dynamic-src.tar.gz            the client module
#   SHA256SUMS
#
# The output is reproducible for the same commit and the same versions of Go, pigz and (for the
# kube-proxy image) the Debian packages.
#
# Environment:
#   KUBE_BUILD_PLATFORMS   for example, "linux/amd64 darwin/arm64" (default: the host platform).
#                          Only the host platform's server archive includes images, because
#                          iptables is copied from the host.
#   GOTOOLCHAIN            for example, go1.26.10 (default: the Go version of the upstream release)
#   KUBE_GIT_VERSION       must have an entry in docs/CHANGELOG.md (default: v1.37.3+dynamic.N)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/iptables.sh
source "${REPO_ROOT}/hack/lib/iptables.sh"

TREE=${TREE:-${REPO_ROOT}/_output/tree}
RELEASE_OUT=${RELEASE_OUT:-${REPO_ROOT}/_output/release}
WORK=${REPO_ROOT}/_output/release-work
GOTOOLCHAIN=$(version::toolchain)
export GOTOOLCHAIN
HOST=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
export KUBE_GIT_VERSION=${KUBE_GIT_VERSION:-$(version::default)}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "${REPO_ROOT}" log -1 --format=%ct)}
# File sort order must not depend on the user's locale.
export SOURCE_DATE_EPOCH LC_ALL=C

# release::compress compresses stdin. The output does not depend on the CPU count or the time.
release::compress() {
  pigz --no-name --no-time --processes 2
}

# release::archive archives the directory $2/kubernetes as $1.tar.gz.
release::archive() {
  log::step "  $1.tar.gz"
  tar --create --sort=name --format=gnu --mtime="@${SOURCE_DATE_EPOCH}" --owner=0 --group=0 --numeric-owner --mode='u=rwX,go=rX' \
    --directory="$2" kubernetes | release::compress >"${RELEASE_OUT}/$1.tar.gz"
}

# release::source archives the sources as upstream does. 'git archive' writes tag and branch names
# into hack/lib/version.sh, which determines the version of a build from these sources. The function
# therefore uses a temporary repository that contains only the release tag.
release::source() {
  local repository=${WORK}/src.git archive=${WORK}/kubernetes-src.tar.gz
  git init --quiet --bare --template= "${repository}"
  mkdir -p "${repository}/objects/info"
  realpath "${TREE}/.git/objects" >"${repository}/objects/info/alternates"
  git -C "${repository}" update-ref "refs/tags/${KUBE_GIT_VERSION}" "$(git -C "${TREE}" rev-parse "composed^{commit}")"
  git -C "${repository}" archive "refs/tags/${KUBE_GIT_VERSION}" | release::compress >"${archive}"
  # The release also has kubectl-dynamic, whose source is not in the composed tree.
  git -C "${REPO_ROOT}" archive HEAD client LICENSE | release::compress >"${RELEASE_OUT}/kubectl-dynamic-src.tar.gz"
  tar --extract --to-stdout --file="${archive}" hack/lib/version.sh | grep --fixed-strings "'tag: ${KUBE_GIT_VERSION}'" >/dev/null ||
    log::die "hack/lib/version.sh in the source archive does not contain the tag ${KUBE_GIT_VERSION}"
}

# release::images builds the control plane and kube-proxy images from the binaries in $1 and adds
# them to the server archive directory $2.
release::images() {
  iptables::files | sed 's|^/||' | tar --create --sort=name --format=gnu --mtime=@0 --owner=0 --group=0 --numeric-owner --dereference \
    --directory=/ --files-from=- >"${WORK}/iptables.tar"
  go build -C "${REPO_ROOT}/build/images" -o "${WORK}/assemble" .
  # Point -out at an empty directory, because assemble bundles any e2e images in that directory with
  # the kube-proxy image.
  mkdir -p "${WORK}/none"
  "${WORK}/assemble" -server "$2" -bin "$1" -iptables "${WORK}/iptables.tar" -out "${WORK}/none"
  local image
  for image in "$2"/kubernetes/server/bin/*.tar; do
    echo "${KUBE_GIT_VERSION/+/_}" >"${image%.tar}.docker_tag"
  done
  iptables::licenses "$2/kubernetes/LICENSES/debian"
}

# release::platform builds the archives for one platform, such as linux/arm64.
release::platform() {
  local platform=$1 tag=${1/\//-}
  local bin=${WORK}/bin/${tag} client=${WORK}/client/${tag} server=${WORK}/server/${tag} targets=(kubectl kubectl-convert kubectl-dynamic) binaries debian=''
  if [[ ${platform} == linux/* ]]; then
    targets+=(kubernetes)
    if [[ ${platform} == "${HOST}" ]]; then
      deps::require iptables nftables ipset kmod
      # shellcheck disable=SC2016 # Expanded by dpkg-query.
      debian=$(iptables::packages | xargs dpkg-query --show --showformat='${Package}=${Version} ')
    fi
  fi
  log::step "${platform}"
  GOTAGS=notest GOOS=${platform%/*} GOARCH=${platform#*/} GO_OUT=${bin} "${REPO_ROOT}/hack/build.sh" "${targets[@]}"
  mkdir -p "${client}/kubernetes/client/bin" "${server}/kubernetes/server/bin"
  # Exclude the shell completion script, which is not a Go binary.
  mapfile -t binaries < <(printf '%s\n' "${bin}"/kube* | grep --invert-match _complete-)
  "${WORK}/sbom" -version "${KUBE_GIT_VERSION}" -epoch "${SOURCE_DATE_EPOCH}" -licenses "${client}/kubernetes/LICENSES/vendor" \
    -debian "${debian}" "${binaries[@]}" >"${RELEASE_OUT}/kubernetes-${tag}.spdx.json"
  cp "${REPO_ROOT}/LICENSE" "${client}/kubernetes/LICENSES/"
  cp -r "${TREE}/LICENSES/third_party" "${client}/kubernetes/LICENSES/"
  cp --link "${bin}"/kubectl* "${client}/kubernetes/client/bin/"
  release::archive "kubernetes-client-${tag}" "${client}"

  if [[ ${platform} == linux/* ]]; then
    cp -r "${client}/kubernetes/LICENSES" "${server}/kubernetes/"
    if [[ ${platform} == "${HOST}" ]]; then
      release::images "${bin}" "${server}"
    else
      log::warn "kubernetes-server-${tag}.tar.gz has no images; to include them, build on a ${platform} host"
    fi
    cp --link --force "${bin}"/kube* "${server}/kubernetes/server/bin/"
    echo "${KUBE_GIT_VERSION}" >"${server}/kubernetes/version"
    cp --link "${WORK}/kubernetes-src.tar.gz" "${server}/kubernetes/"
    release::archive "kubernetes-server-${tag}" "${server}"
  fi
}

main() {
  local platform platforms
  read -ra platforms <<<"${KUBE_BUILD_PLATFORMS:-${HOST}}"
  if ! grep --quiet --line-regexp --fixed-strings "## ${KUBE_GIT_VERSION}" "${REPO_ROOT}/docs/CHANGELOG.md"; then
    log::die "docs/CHANGELOG.md has no entry '## ${KUBE_GIT_VERSION}'; add the release notes"
  fi
  if [[ -n $(git -C "${REPO_ROOT}" status --porcelain) ]]; then
    log::warn "the working tree has uncommitted changes, so this release is not reproducible"
  fi
  deps::require pigz
  log::step "building ${KUBE_GIT_VERSION} with $(go env GOVERSION)"
  rm -rf "${RELEASE_OUT}" "${WORK}"
  mkdir -p "${RELEASE_OUT}" "${WORK}"
  go build -C "${REPO_ROOT}/build/sbom" -o "${WORK}/sbom" .
  release::source
  for platform in "${platforms[@]}"; do
    release::platform "${platform}"
  done
  rm -rf "${WORK}"
  cd "${RELEASE_OUT}"
  sha256sum -- * >"${WORK}.sums"
  mv "${WORK}.sums" SHA256SUMS
  log::step "wrote ${KUBE_GIT_VERSION} to ${RELEASE_OUT}"
  ls -l
}

main "$@"
