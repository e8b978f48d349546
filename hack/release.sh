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

# Builds a release: what upstream publishes under the same names, in the same layout, with our changes.
#
#   _output/release/kubernetes-server-<platform>.tar.gz   the programs, and images of the control plane and kube-proxy, as
#                                                         'kind build node-image --type file' takes them
#   _output/release/kubernetes-client-<platform>.tar.gz   kubectl, kubectl-convert and kubectl-dynamic
#   _output/release/kubernetes-<platform>.spdx.json       what the programs and images are made of
#   _output/release/SHA256SUMS
#
# The same commit gives the same bytes with the same Go, pigz and (for the image of kube-proxy) Debian packages.
#
# Environment:
#   KUBE_BUILD_PLATFORMS   "linux/amd64 linux/arm64 darwin/arm64" (that of this machine). The server archive of another
#                          platform has no images: iptables cannot be built here for it. Make that one on such a machine
#   GOTOOLCHAIN            such as go1.26.10 (the Go with which upstream builds that release, which the module proxy has)
#   KUBE_GIT_VERSION       (v1.37.2+dynamic.N; docs/CHANGELOG.md says what it means, and must have an entry for it)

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
# The order of sorted files must not depend on the user's language.
export SOURCE_DATE_EPOCH LC_ALL=C

# release::compress compresses so that neither the number of cores nor the time shows.
release::compress() {
  pigz --no-name --no-time --processes 2
}

# release::archive packs the folder 'kubernetes' in $2 as $1.tar.gz.
release::archive() {
  log::step "  $1.tar.gz"
  tar --create --sort=name --format=gnu --mtime="@${SOURCE_DATE_EPOCH}" --owner=0 --group=0 --numeric-owner --mode='u=rwX,go=rX' \
    --directory="$2" kubernetes | release::compress >"${RELEASE_OUT}/$1.tar.gz"
}

# release::source packs the sources as upstream does. Git writes the names of tags and branches into hack/lib/version.sh, from which a
# build of these sources has its version. So it is asked in a repository that has the tag of the release, and nothing else.
release::source() {
  local repository=${WORK}/src.git archive=${WORK}/kubernetes-src.tar.gz
  git init --quiet --bare --template= "${repository}"
  mkdir -p "${repository}/objects/info"
  realpath "${TREE}/.git/objects" >"${repository}/objects/info/alternates"
  git -C "${repository}" update-ref "refs/tags/${KUBE_GIT_VERSION}" "$(git -C "${TREE}" rev-parse "composed^{commit}")"
  git -C "${repository}" archive "refs/tags/${KUBE_GIT_VERSION}" | release::compress >"${archive}"
  tar --extract --to-stdout --file="${archive}" hack/lib/version.sh | grep --fixed-strings "'tag: ${KUBE_GIT_VERSION}'" >/dev/null ||
    log::die "the sources do not say that they are ${KUBE_GIT_VERSION}"
}

# release::images adds the images of the control plane and of kube-proxy to the server archive in $2, from the programs in $1.
release::images() {
  iptables::files | sed 's|^/||' | tar --create --sort=name --format=gnu --mtime=@0 --owner=0 --group=0 --numeric-owner --dereference \
    --directory=/ --files-from=- >"${WORK}/iptables.tar"
  go build -C "${REPO_ROOT}/build/images" -o "${WORK}/assemble" .
  # Nothing is in -out: what is there would become part of the image of kube-proxy, for nodes that run e2e tests.
  mkdir -p "${WORK}/none"
  "${WORK}/assemble" -server "$2" -bin "$1" -iptables "${WORK}/iptables.tar" -out "${WORK}/none"
  local image
  for image in "$2"/kubernetes/server/bin/*.tar; do
    echo "${KUBE_GIT_VERSION/+/_}" >"${image%.tar}.docker_tag"
  done
  iptables::licenses "$2/kubernetes/LICENSES/debian"
}

# release::platform makes the archives of one platform, such as linux/arm64.
release::platform() {
  local platform=$1 tag=${1/\//-}
  local bin=${WORK}/bin/${tag} client=${WORK}/client/${tag} server=${WORK}/server/${tag} what=(kubectl kubectl-convert kubectl-dynamic) programs debian=''
  if [[ ${platform} == linux/* ]]; then
    what+=(kubernetes)
    if [[ ${platform} == "${HOST}" ]]; then
      deps::require iptables nftables ipset kmod
      # shellcheck disable=SC2016 # Variables of dpkg-query.
      debian=$(iptables::packages | xargs dpkg-query --show --showformat='${Package}=${Version} ')
    fi
  fi
  log::step "${platform}"
  GOTAGS=notest GOOS=${platform%/*} GOARCH=${platform#*/} GO_OUT=${bin} "${REPO_ROOT}/hack/build.sh" "${what[@]}"
  mkdir -p "${client}/kubernetes/client/bin" "${server}/kubernetes/server/bin"
  # The script for completion is no program.
  mapfile -t programs < <(printf '%s\n' "${bin}"/kube* | grep --invert-match _complete-)
  "${WORK}/sbom" -version "${KUBE_GIT_VERSION}" -epoch "${SOURCE_DATE_EPOCH}" -licenses "${client}/kubernetes/LICENSES/vendor" \
    -debian "${debian}" "${programs[@]}" >"${RELEASE_OUT}/kubernetes-${tag}.spdx.json"
  cp "${REPO_ROOT}/LICENSE" "${client}/kubernetes/LICENSES/"
  cp -r "${TREE}/LICENSES/third_party" "${client}/kubernetes/LICENSES/"
  cp --link "${bin}"/kubectl* "${client}/kubernetes/client/bin/"
  release::archive "kubernetes-client-${tag}" "${client}"

  if [[ ${platform} == linux/* ]]; then
    cp -r "${client}/kubernetes/LICENSES" "${server}/kubernetes/"
    if [[ ${platform} == "${HOST}" ]]; then
      release::images "${bin}" "${server}"
    else
      log::warn "kubernetes-server-${tag}.tar.gz has no images; make it on a machine of that platform"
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
    log::die "docs/CHANGELOG.md has no entry '## ${KUBE_GIT_VERSION}': say what is new in it"
  fi
  if [[ -n $(git -C "${REPO_ROOT}" status --porcelain) ]]; then
    log::warn "not everything is committed: nobody else can build this again"
  fi
  deps::require pigz
  log::step "${KUBE_GIT_VERSION}, with $(go env GOVERSION)"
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
  log::step "${KUBE_GIT_VERSION} is in ${RELEASE_OUT}"
  ls -l
}

main "$@"
