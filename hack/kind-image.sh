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

# Builds a node image for kind, kindest/node:dynamic, from what 'make build' made. It can be
# used like any other: kind create cluster --image kindest/node:dynamic
#
# Usage: hack/kind-image.sh [upstream]
#
# With 'upstream' it builds kindest/node:upstream: Kubernetes as it was released, without our changes, from the same
# tree with the same flags; all else in it is the same.
#
# kind does it, from its own base image, and pulls the images of its network, of DNS and of
# storage. Where no registry is reached, all of these are built here; that needs root.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/kind.sh
source "${REPO_ROOT}/hack/lib/kind.sh"
# shellcheck source=hack/lib/iptables.sh
source "${REPO_ROOT}/hack/lib/iptables.sh"

IMAGES_OUT=${IMAGES_OUT:-${REPO_ROOT}/_output/images}
# Those of kind's images/base/Dockerfile, without what only its storage tests use. crun reaches systemd only through dbus.
PACKAGES=(systemd systemd-sysv conntrack ipset iptables nftables iproute2 ethtool util-linux mount kmod libseccomp2
  dbus e2fsprogs bash ca-certificates curl jq procps)

# image::base makes kindest/base:dynamic.
image::base() {
  local pause
  log::step "  kind's base image"
  pause=$(tar --extract --to-stdout --file="${IMAGES_OUT}/pause.tar" manifest.json | jq --raw-output '.[0].RepoTags[0]')
  tar --create --directory="${REPO_ROOT}/build/kind" Dockerfile --directory="${KIND_SOURCE}/images/base" files \
      --directory="${GO_OUT}" containerd containerd-shim-runc-v2 ctr crictl runc cni |
    docker build --tag=kindest/base:dynamic --build-arg=PAUSE="${pause}" - >"${KIND_DIR}/base.log" 2>&1 ||
    log::die "docker build failed, see ${KIND_DIR}/base.log: $(tail -n 1 "${KIND_DIR}/base.log")"
}

# image::iptables prints a tar of what kube-proxy runs from the base image $1.
image::iptables() {
  docker run --rm --entrypoint=bash "$1" -c "$(declare -f iptables::files)
    iptables::files | sed 's|^/||' | tar --create --dereference --ignore-failed-read --directory=/ --files-from=-"
}

# image::inputs prints a checksum of all that the node image is made from. Its argument is the base image.
image::inputs() {
  (
    cd "${REPO_ROOT}"
    echo "$1"
    cat hack/kind-image.sh hack/tools/kind/go.mod build/kind/* build/images/*.go "${IMAGES_OUT}"/*.tar \
      "${KUBERNETES_OUT}"/{kubeadm,kubelet,kubectl,kube-*} "${GO_OUT}"/{etcd,containerd*,ctr,crictl,runc,cni/*}
    # There are none where all can be pulled.
    (( ${#addons[@]} == 0 )) || cat "${GO_OUT}"/addons/*
  ) | b2sum
}

# image::upstream builds Kubernetes from the first commit of the tree, which is what was released.
image::upstream() {
  local tree=${KIND_DIR}/tree commit
  commit=$(git -C "${REPO_ROOT}/_output/tree" rev-parse upstream)
  if [[ -f ${KUBERNETES_OUT}/commit && $(<"${KUBERNETES_OUT}/commit") == "${commit}" ]]; then
    return 0
  fi
  log::step "Kubernetes without our changes"
  rm -rf "${tree}" "${KUBERNETES_OUT}"
  mkdir -p "${tree}"
  git -C "${REPO_ROOT}/_output/tree" archive upstream | tar --extract --directory="${tree}"
  TREE=${tree} GO_OUT=${KUBERNETES_OUT} KUBE_GIT_COMMIT=${commit} \
    KUBE_GIT_VERSION=$(sed -n 's/^[[:space:]]*k8s\.io\/kubernetes //p' "${REPO_ROOT}/go.mod") "${REPO_ROOT}/hack/build.sh" \
    kube-apiserver kubelet kube-controller-manager kube-scheduler kube-proxy kubectl kubeadm
  rm -rf "${tree}"
  ln "${GO_OUT}/etcd" "${KUBERNETES_OUT}/etcd"
  echo "${commit}" >"${KUBERNETES_OUT}/commit"
}

image::id() {
  docker image inspect --format='{{.Id}}' "${KIND_IMAGE}" 2>/dev/null || true
}

main() {
  local base what=(kind) addons=() debian='' inputs old server why
  kind::require_docker
  deps::require jq pigz
  case "$*" in
    "") KUBERNETES_OUT=${GO_OUT} ;;
    upstream)
      KIND_IMAGE=${KIND_UPSTREAM_IMAGE}
      KIND_DIR=${REPO_ROOT}/_output/upstream
      KUBERNETES_OUT=${KIND_DIR}/bin
      image::upstream ;;
    *) log::die "the node image is built with our changes, or 'upstream', not '$*'" ;;
  esac
  server=${KIND_DIR}/server
  mkdir -p "${KIND_DIR}"
  KIND_SOURCE=$(go mod download -C "${REPO_ROOT}/hack/tools/kind" -json sigs.k8s.io/kind | jq --raw-output .Dir) ||
    log::die "Go cannot download kind; see: go mod download -C hack/tools/kind sigs.k8s.io/kind"
  base=$(sed -n 's/^const DefaultBaseImage = "\(.*\)"/\1/p' "${KIND_SOURCE}/pkg/build/nodeimage/defaults.go")
  if ! docker image inspect "${base}" >/dev/null 2>&1 && ! why=$(docker pull "${base}" 2>&1); then
    log::step "${base} cannot be pulled (${why##*$'\n'}); all that kind would pull is built here"
    base=kindest/base:dynamic
    what+=(addons)
    addons=(-addons "${GO_OUT}/addons" -kind "${KIND_SOURCE}")
    # Beside the build: it spends much of its time on the network and the disk.
    kind::debian kindest/base:debian "${PACKAGES[@]}" &
    debian=$!
  fi
  "${REPO_ROOT}/hack/build.sh" "${what[@]}"
  [[ -z ${debian} ]] || wait "${debian}" || log::die "kindest/base:debian was not built; the reason is above"

  inputs=$(image::inputs "${base}")
  if [[ -f ${KIND_DIR}/image && $(<"${KIND_DIR}/image") == "${inputs} $(image::id)" ]]; then
    log::step "${KIND_IMAGE} is up to date"
    return 0
  fi
  old=$(docker image inspect --format='{{.Id}}' "${KIND_IMAGE}" kindest/base:dynamic 2>/dev/null || true)
  if (( ${#addons[@]} > 0 )); then
    image::base
  fi

  log::step "the images of the control plane and of kube-proxy"
  rm -rf "${server}"
  mkdir -p "${server}"
  image::iptables "${base}" >"${server}/iptables.tar"
  "${IMAGES_OUT}/assemble" -out "${IMAGES_OUT}" -server "${server}" -bin "${KUBERNETES_OUT}" -iptables "${server}/iptables.tar" "${addons[@]}"
  # Not compressed: kind unpacks it again at once.
  tar --create --directory="${server}" kubernetes | pigz -0 >"${server}/server.tar.gz"
  log::step "the node image"
  # Of a build that was interrupted.
  sed -n 's/^Building in container: //p' "${KIND_DIR}/image.log" 2>/dev/null | xargs --no-run-if-empty docker rm --force --volumes >/dev/null 2>&1 || true
  # kind leaves there what it unpacks.
  TMPDIR=${server} kind::run build node-image --type=file --base-image="${base}" --image="${KIND_IMAGE}" "${server}/server.tar.gz" >"${KIND_DIR}/image.log" 2>&1 ||
    log::die "kind build node-image failed, see ${KIND_DIR}/image.log: $(tail -n 1 "${KIND_DIR}/image.log")"
  rm -rf "${server}"
  echo "${inputs} $(image::id)" >"${KIND_DIR}/image"
  # Each takes a gigabyte. One that a cluster still runs stays.
  docker images --quiet --no-trunc --filter=dangling=true | grep --fixed-strings "${old:-none}" | xargs --no-run-if-empty docker rmi >/dev/null 2>&1 || true
  log::step "built ${KIND_IMAGE}"
}

main "$@"
