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

# Builds the kind node image kindest/node:dynamic and its binaries. Use it like any other node
# image: kind create cluster --image kindest/node:dynamic
#
# Usage: hack/kind-image.sh [upstream]
#
# With 'upstream', builds kindest/node:upstream instead. That image contains unpatched Kubernetes,
# built with the same flags, and is otherwise identical.
#
# Environment:
#   KIND_BASE   the source of kind's base image and of the add-ons, such as etcd and CoreDNS:
#                 registry   pull them, as kind does
#                 local      build replacements, which requires root
#               The default is registry if Docker has the base image or can pull it, and else local.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"

# The packages from kind's images/base/Dockerfile, except those that only storage tests use. In
# addition, crun needs dbus to talk to systemd, and kube-proxy needs ipset for IPVS mode.
PACKAGES=(systemd systemd-sysv conntrack ipset iptables nftables iproute2 ethtool util-linux mount kmod libseccomp2
  dbus e2fsprogs bash ca-certificates curl jq procps)

BINARIES=(kube-apiserver kubelet kube-controller-manager kube-scheduler kube-proxy kubectl kubeadm)

# image::select_base sets KIND_BASE, unless the user has.
image::select_base() {
  local error
  [[ -z ${KIND_BASE:-} ]] || return 0
  KIND_BASE=registry
  if [[ ${RUNTIME:-} == crun ]]; then
    log::step "using KIND_BASE=local, because crun needs D-Bus"
    KIND_BASE=local
  elif ! error=$(docker::ensure_image "$(docker::kind_base)" 2>&1); then
    log::warn "Docker cannot pull kind's base image: ${error##*$'\n'}"
    log::warn "using KIND_BASE=local, whose clusters support neither IPv6 nor NetworkPolicies"
    KIND_BASE=local
  fi
}

# image::build_local_base builds the base image $1, and the binaries for kind's other images.
image::build_local_base() {
  local pause old
  kind::debian kindest/base:debian "${PACKAGES[@]}"
  "${REPO_ROOT}/hack/build.sh" etcd runtime addons
  log::step "building $1"
  old=$(image::id "$1")
  pause=$(tar --extract --to-stdout --file="${IMAGES_OUT}/pause.tar" manifest.json | jq --raw-output '.[0].RepoTags[0]')
  tar --create --directory="${REPO_ROOT}/build/kind" Dockerfile --directory="$(docker::kind_source)/images/base" files \
      --directory="${GO_OUT}" containerd containerd-shim-runc-v2 ctr crictl runc cni |
    logged "${KIND_DIR}/base.log" docker build --tag="$1" --build-arg=PAUSE="${pause}" -
  kind::remove_images "${old}"
}

# image::iptables_files lists the binaries that kube-proxy runs, and their libraries: iptables, nft,
# and (for IPVS mode) ipset and modprobe.
image::iptables_files() {
  local binaries=(/usr/sbin/{ip,ip6}tables{,-save,-restore} /usr/sbin/{nft,modprobe} /usr/lib/*/xtables/*.so)
  # kind's own base image lacks ipset.
  if [[ -e /usr/sbin/ipset ]]; then
    binaries+=(/usr/sbin/ipset)
  fi
  { printf '%s\n' "${binaries[@]}"; ldd "${binaries[@]}" | grep -o '/[^ :]*'; } | sort -u
}

# image::iptables prints a tar archive of kube-proxy's dependencies, taken from base image $1.
image::iptables() {
  docker run --rm --entrypoint=bash "$1" -c "$(declare -f image::iptables_files)
    image::iptables_files | sed 's|^/||' |
      tar --create --dereference --directory=/ --files-from=-"
}

# image::inputs prints a checksum of all inputs of the node image. $1 is the base image.
image::inputs() {
  (
    cd "${REPO_ROOT}"
    docker image inspect --format='{{.RootFS.Layers}}' "$1"
    cat hack/kind-image.sh hack/tools/kind/go.mod build/kind/* build/images/*.go \
      "${KUBERNETES_OUT}"/{kubeadm,kubelet*,kubectl,kube-*}
    if [[ ${KIND_BASE} == local ]]; then
      cat "${GO_OUT}"/{etcd,addons/*} "${IMAGES_OUT}/pause.tar"
    fi
  ) | b2sum
}

# image::upstream builds unpatched Kubernetes from the first commit of the composed tree.
image::upstream() {
  local tree=${KIND_DIR}/tree commit
  commit=$(git -C "${TREE}" rev-parse upstream)
  if [[ -f ${KUBERNETES_OUT}/commit && $(<"${KUBERNETES_OUT}/commit") == "${commit}" ]]; then
    return 0
  fi
  log::step "building unpatched Kubernetes"
  rm -rf "${tree}" "${KUBERNETES_OUT}"
  mkdir -p "${tree}"
  git -C "${TREE}" archive upstream | tar --extract --directory="${tree}"
  TREE=${tree} GO_OUT=${KUBERNETES_OUT} KUBE_GIT_COMMIT=${commit} KUBE_GIT_VERSION=$(version::upstream) \
    "${REPO_ROOT}/hack/build.sh" "${BINARIES[@]}"
  rm -rf "${tree}"
  echo "${commit}" >"${KUBERNETES_OUT}/commit"
}

# image::id prints the ID of the image $1, if Docker has that image.
image::id() {
  docker image inspect --format='{{.Id}}' "$1" 2>/dev/null || true
}

# image::add_hold adds kubelet-hold to KIND_IMAGE. kind takes only kubeadm, the kubelet and kubectl
# from the server archive.
image::add_hold() {
  local container
  container=$(docker create "${KIND_IMAGE}")
  docker cp "${KUBERNETES_OUT}/kubelet-hold" "${container}:/usr/bin/" >/dev/null
  docker commit "${container}" "${KIND_IMAGE}" >/dev/null
  docker rm --volumes "${container}" >/dev/null
}

# image::build_node builds KIND_IMAGE on the base image $1. The remaining arguments are flags of
# build/images. kind pulls each image that the server archive lacks.
image::build_node() {
  local base=$1 server=${KIND_DIR}/server inputs old
  inputs=$(image::inputs "${base}")
  old=$(image::id "${KIND_IMAGE}")
  if [[ -f ${KIND_DIR}/image && $(<"${KIND_DIR}/image") == "${inputs} ${old}" ]]; then
    log::step "${KIND_IMAGE} is up to date"
    return 0
  fi

  log::step "building the control plane and kube-proxy images"
  rm -rf "${server}"
  mkdir -p "${server}"
  image::iptables "${base}" >"${server}/iptables.tar"
  "${IMAGES_OUT}/assemble" -out "${IMAGES_OUT}" -server "${server}" -bin "${KUBERNETES_OUT}" \
    -iptables "${server}/iptables.tar" "${@:2}"
  # Skip compression because kind extracts the archive immediately.
  tar --create --directory="${server}" kubernetes | pigz -0 >"${server}/server.tar.gz"
  log::step "building the node image"
  # Remove the build container that an interrupted run may have left behind.
  sed -n 's/^Building in container: //p' "${KIND_DIR}/image.log" 2>/dev/null |
    xargs --no-run-if-empty docker rm --force --volumes >/dev/null 2>&1 || true
  # Set TMPDIR because kind does not delete the files that it extracts.
  TMPDIR=${server} logged "${KIND_DIR}/image.log" kind::run build node-image --type=file \
    --base-image="${base}" --image="${KIND_IMAGE}" "${server}/server.tar.gz"
  rm -rf "${server}"
  if [[ ${KIND_IMAGE} != "${KIND_UPSTREAM_IMAGE}" ]]; then
    image::add_hold
  fi
  echo "${inputs} $(image::id "${KIND_IMAGE}")" >"${KIND_DIR}/image"
  kind::remove_images "${old}"
  log::step "built ${KIND_IMAGE}"
}

main() {
  local targets=(kind images)
  preflight::run kind-image
  case "$*" in
    "") KUBERNETES_OUT=${GO_OUT} targets+=("${BINARIES[@]}") ;;
    upstream)
      KIND_IMAGE=${KIND_UPSTREAM_IMAGE}
      KIND_DIR=${REPO_ROOT}/_output/upstream
      KUBERNETES_OUT=${KIND_DIR}/bin
      image::upstream ;;
    *) log::die "invalid argument '$*'; usage: hack/kind-image.sh [upstream]" ;;
  esac
  mkdir -p "${KIND_DIR}"
  "${REPO_ROOT}/hack/build.sh" "${targets[@]}"

  image::select_base
  if [[ ${KIND_BASE} == local ]]; then
    image::build_local_base kindest/base:dynamic
    image::build_node kindest/base:dynamic -addons "${GO_OUT}" -kind "$(docker::kind_source)"
  else
    trap 'log::warn "to build without the images from the registry, set KIND_BASE=local and run as root"' EXIT
    docker::ensure_image "$(docker::kind_base)"
    image::build_node "$(docker::kind_base)"
    trap - EXIT
  fi
}

main "$@"
