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

# Builds the release archives in _output/release. The first two have upstream's names and layout,
# but contain only the components that this project patches.
#
#   kubernetes-server-<platform>.tar.gz   the kubelet and kubelet-hold, the control plane and its
#                                         images, kubectl, and the files from build/kubeadm
#   kubernetes-client-<platform>.tar.gz   kubectl, kubectl-convert and kubectl-dynamic
#   kubernetes-<platform>.spdx.json       software bill of materials
#   integrations-<platform>.tar.gz        mcp and, for Linux, broker and slurm-dynamic
#   ray_worker_container-*.whl            the plugin for Ray
#   dynamic-containers-src.tar.gz         this repository, including the documentation
#   kubectl-dynamic-<platform>.tar.gz     the plugin, and dynamic.yaml, its manifest for krew
#   SHA256SUMS
#
# Usage: hack/release.sh [publish]
#
# 'publish' adds the kind node image, and uploads everything as a draft release with GitHub's gh.
# The commit must have the tags that hack/tag-release.sh creates.
#
# The output is reproducible for the same commit and the same versions of Go and pigz.
#
# Environment:
#   KUBE_BUILD_PLATFORMS   for example, "linux/amd64 darwin/arm64" (default: the host platform)
#   TREE_GOTOOLCHAIN       the Go version of the Kubernetes binaries, such as go1.26.12 (default:
#                          upstream's); the plugin and the integrations use the installed Go
#   KUBE_GIT_VERSION       the version (default: v1.37.3+dynamic.N)
#   RELEASE_INTEGRATIONS   false omits the archives of the integrations and the wheel

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

[[ $* =~ ^(publish)?$ ]] || log::die "usage: hack/release.sh [publish]"
deps::tree

RELEASE_OUT=${REPO_ROOT}/_output/release
RELEASE_INTEGRATIONS=${RELEASE_INTEGRATIONS:-true}
REPOSITORY=$(sed -n 's/^module //p' "${REPO_ROOT}/go.mod")
WORK=${REPO_ROOT}/_output/release-work
TREE_GOTOOLCHAIN=$(version::tree_toolchain)
export TREE_GOTOOLCHAIN
HOST=$(go env GOHOSTOS)/$(go env GOHOSTARCH)
export KUBE_GIT_VERSION=${KUBE_GIT_VERSION:-$(version::default)}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "${REPO_ROOT}" log -1 --format=%ct)}
# File sort order must not depend on the user's locale.
export SOURCE_DATE_EPOCH LC_ALL=C

# release::compress compresses stdin. The output does not depend on the CPU count or the time.
release::compress() {
  pigz --no-name --no-time --processes 2
}

# release::archive archives the contents of the directory $2 as $1.tar.gz.
release::archive() {
  log::step "  $1.tar.gz"
  tar --create --sort=name --format=gnu --mtime="@${SOURCE_DATE_EPOCH}" \
    --owner=0 --group=0 --numeric-owner --mode='u=rwX,go=rX' \
    --directory="$2" --files-from=<(ls "$2") | release::compress >"${RELEASE_OUT}/$1.tar.gz"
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
  # The release also has binaries whose source is not in the composed tree.
  git -C "${REPO_ROOT}" archive --prefix=dynamic-containers/ HEAD |
    release::compress >"${RELEASE_OUT}/dynamic-containers-src.tar.gz"
  tar --extract --to-stdout --file="${archive}" hack/lib/version.sh |
    grep --fixed-strings "'tag: ${KUBE_GIT_VERSION}'" >/dev/null ||
    log::die "hack/lib/version.sh in the source archive does not contain the tag ${KUBE_GIT_VERSION}"
}

# release::images builds the control plane images from the binaries in $1, which are for the
# architecture $3. It adds them, and the kubeadm patches that select them, to the directory $2.
release::images() {
  local image tag=${KUBE_GIT_VERSION/+/_}
  go run -C "${REPO_ROOT}" ./build/images -bin "$1" -out "$2/server/bin" -release-tag "${tag}" -release-arch "$3"
  for image in "$2"/server/bin/*.tar; do
    echo "${tag}" >"${image%.tar}.docker_tag"
  done
  cp -r "${REPO_ROOT}/build/kubeadm" "$2"
  sed -i "s/:TAG$/:${tag}/" "$2"/kubeadm/*-image.yaml
}

# release::licenses copies the licenses of Go and of the modules in the binaries in $1 to $2.
release::licenses() {
  local module directory
  install -D --mode=644 --target-directory="$2/vendor/golang.org/std" "$(go env GOROOT)"/{LICENSE,PATENTS}
  go version -m "$1" |
    awk '$1 == "dep" && $3 ~ /^v/ && $2 != "'"${REPOSITORY}"'/client" { print $2 "@" $3 }' | sort -u |
    xargs go -C / mod download -json |
    jq --raw-output '"\(.Path) \(.Dir)"' | while read -r module directory; do
      find "${directory}" -maxdepth 1 -type f \
        -iregex '.*/\(licen[cs]e\|copying\|notice\|copyright\|patents\)[^/]*' -print0 |
        xargs -0 install -D --mode=644 --target-directory="$2/vendor/${module}" ||
        log::die "${module} has no license file"
    done
  cp -r "${REPO_ROOT}/LICENSE" "${TREE}/LICENSES/third_party" "$2"
}

# release::sbom prints the reproducible SBOM of the directory $1 for platform $2.
release::sbom() {
  SYFT_CHECK_FOR_APP_UPDATE=false "${GO_OUT}/syft" scan "dir:$1" --quiet \
    --source-name="kubernetes-$2" --source-version="${KUBE_GIT_VERSION}" --output=spdx-json |
    jq --arg id "$2-$(cat "$1"/kube* | sha256sum | cut -c -32)" --from-file "${REPO_ROOT}/hack/lib/sbom.jq"
}

# release::krew archives the plugin in the directory $1, and adds platform $2 to the krew manifest.
release::krew() {
  local name=kubectl-dynamic-${2/\//-} url=file://${RELEASE_OUT} plugin=("$1"/kubectl-dynamic*)
  if [[ ${REPOSITORY} == */* ]]; then
    url=https://${REPOSITORY}/releases/download/${KUBE_GIT_VERSION/+/%2B}
  fi
  install -D --target-directory="${WORK}/${name}" "${plugin[0]}"
  cp "${REPO_ROOT}/LICENSE" "${WORK}/${name}"
  release::archive "${name}" "${WORK}/${name}"
  cat >>"${RELEASE_OUT}/dynamic.yaml" <<END
  - selector: {matchLabels: {os: ${2%/*}, arch: ${2#*/}}}
    uri: ${url}/${name}.tar.gz
    sha256: $(sha256sum <"${RELEASE_OUT}/${name}.tar.gz" | cut -d ' ' -f 1)
    bin: ${plugin[0]##*/}
END
}

# release::integrations builds the archive of the integrations for platform $1. It also links their
# binaries into the directory $2, so that the SBOM lists their modules.
release::integrations() {
  local name=integrations-${1/\//-}
  local bin=${WORK}/${name}/integrations/bin
  GOOS=${1%/*} GOARCH=${1#*/} GO_OUT=${bin} "${REPO_ROOT}/hack/build.sh" integrations
  release::licenses "${bin}" "${WORK}/${name}/integrations/LICENSES"
  # Omit the READMEs, whose links work only in the source archive.
  git -C "${REPO_ROOT}" archive HEAD 'integrations/*.yaml' | tar --extract --directory="${WORK}/${name}"
  release::archive "${name}" "${WORK}/${name}"
  cp --link "${bin}"/* "$2"
}

release::wheel() {
  python::venv "${WORK}/python"
  "${WORK}/python/bin/pip" wheel --quiet --no-deps --wheel-dir="${RELEASE_OUT}" "${REPO_ROOT}/integrations/ray"
  # The build backend leaves the wheel readable only by its owner.
  chmod 644 "${RELEASE_OUT}"/*.whl
}

# release::platform builds the archives for one platform, such as linux/arm64.
release::platform() {
  local platform=$1 tag=${1/\//-}
  local bin=${WORK}/bin/${tag} client=${WORK}/client/${tag} server=${WORK}/server/${tag}
  local targets=(kubectl kubectl-convert kubectl-dynamic)
  if [[ ${platform} == linux/* ]]; then
    targets+=(kube-apiserver kube-controller-manager kube-scheduler kubelet kubelet-hold)
  fi
  log::step "${platform}"
  GOTAGS=notest GOOS=${platform%/*} GOARCH=${platform#*/} GO_OUT=${bin} "${REPO_ROOT}/hack/build.sh" "${targets[@]}"
  mkdir -p "${client}/kubernetes/client/bin" "${server}/kubernetes/server/bin"
  release::licenses "${bin}" "${client}/kubernetes/LICENSES"
  cp --link "${bin}"/kubectl* "${client}/kubernetes/client/bin/"
  release::archive "kubernetes-client-${tag}" "${client}"
  release::krew "${bin}" "${platform}"
  if [[ ${RELEASE_INTEGRATIONS} == true ]]; then
    release::integrations "${platform}" "${bin}"
  fi

  if [[ ${platform} == linux/* ]]; then
    cp -r "${client}/kubernetes/LICENSES" "${server}/kubernetes/"
    release::images "${bin}" "${server}/kubernetes" "${platform#*/}"
    cp --link "${bin}"/kube* "${server}/kubernetes/server/bin/"
    echo "${KUBE_GIT_VERSION}" >"${server}/kubernetes/version"
    cp --link "${WORK}/kubernetes-src.tar.gz" "${server}/kubernetes/"
    release::archive "kubernetes-server-${tag}" "${server}"
  fi
  release::sbom "${bin}" "${tag}" >"${RELEASE_OUT}/kubernetes-${tag}.spdx.json"
}

read -ra platforms <<<"${KUBE_BUILD_PLATFORMS:-${HOST}}"
[[ ${RELEASE_INTEGRATIONS} =~ ^(true|false)$ ]] ||
  log::die "RELEASE_INTEGRATIONS must be true or false, not '${RELEASE_INTEGRATIONS}'"
if [[ $* == publish ]]; then
  [[ ${REPOSITORY} == */* ]] || log::die "the repository has no address; see: hack/set-repository.sh"
  notes=$(awk -v heading="## ${KUBE_GIT_VERSION}" '/^## / { show = $0 == heading; next } show' \
    "${REPO_ROOT}/docs/CHANGELOG.md")
  [[ -n ${notes} ]] || log::die "docs/CHANGELOG.md has no entry '## ${KUBE_GIT_VERSION}'; add the release notes"
  "${REPO_ROOT}/hack/tag-release.sh" --check
  # Build here to use the same Go version as the archives. Never publish the local replacements for
  # kind's images, which have the names of the originals.
  make -C "${REPO_ROOT}" kind-image KIND_BASE=registry
fi
if [[ -n $(git -C "${REPO_ROOT}" status --porcelain) ]]; then
  log::warn "the working tree has uncommitted changes, so this release is not reproducible"
fi
log::step "building ${KUBE_GIT_VERSION} with ${TREE_GOTOOLCHAIN} for Kubernetes, and otherwise $(go env GOVERSION)"
"${REPO_ROOT}/hack/build.sh" syft
rm -rf "${RELEASE_OUT}" "${WORK}"
mkdir -p "${RELEASE_OUT}" "${WORK}"
release::source
if [[ ${RELEASE_INTEGRATIONS} == true ]]; then
  release::wheel
fi
# krew ignores build metadata after a plus sign, so it would never detect an upgrade.
sed "s/VERSION/${KUBE_GIT_VERSION/+/-}/" "${REPO_ROOT}/build/krew.yaml" >"${RELEASE_OUT}/dynamic.yaml"
for platform in "${platforms[@]}"; do
  release::platform "${platform}"
done
rm -rf "${WORK}"
cd "${RELEASE_OUT}"
if [[ $* == publish ]]; then
  docker save kindest/node:dynamic | release::compress >"kind-node-${HOST/\//-}.tar.gz"
fi
sums=$(sha256sum -- *)
echo "${sums}" >SHA256SUMS
log::step "wrote ${KUBE_GIT_VERSION} to ${RELEASE_OUT}"
ls -l
if [[ $* == publish ]]; then
  gh release create "${KUBE_GIT_VERSION}" --repo="${REPOSITORY}" --draft --verify-tag --notes="${notes}" ./*
fi
