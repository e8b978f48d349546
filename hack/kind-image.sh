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
# kind pulls its base image and the networking, DNS and storage images. If the registry is
# unreachable, this script builds those images locally, which requires root.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"

# The packages from kind's images/base/Dockerfile, except those that only storage tests use. crun
# needs dbus to talk to systemd.
PACKAGES=(systemd systemd-sysv conntrack ipset iptables nftables iproute2 ethtool util-linux mount kmod libseccomp2
  dbus e2fsprogs bash ca-certificates curl jq procps)

BINARIES=(kube-apiserver kubelet kube-controller-manager kube-scheduler kube-proxy kubectl kubeadm)

# image::base builds kindest/base:dynamic.
image::base() {
  local pause
  log::step "  building kind's base image"
  pause=$(tar --extract --to-stdout --file="${IMAGES_OUT}/pause.tar" manifest.json | jq --raw-output '.[0].RepoTags[0]')
  tar --create --directory="${REPO_ROOT}/build/kind" Dockerfile --directory="${KIND_SOURCE}/images/base" files \
      --directory="${GO_OUT}" containerd containerd-shim-runc-v2 ctr crictl runc cni |
    logged "${KIND_DIR}/base.log" docker build --tag=kindest/base:dynamic --build-arg=PAUSE="${pause}" -
}

# image::iptables_files lists the binaries that kube-proxy runs, and their libraries: iptables, nft,
# and (for IPVS mode) ipset and modprobe.
image::iptables_files() {
  local binaries=(/usr/sbin/{ip,ip6}tables{,-save,-restore} /usr/sbin/{nft,ipset,modprobe} /usr/lib/*/xtables/*.so)
  { printf '%s\n' "${binaries[@]}"; ldd "${binaries[@]}" | grep -o '/[^ :]*'; } | sort -u
}

# image::iptables prints a tar archive of kube-proxy's dependencies, taken from base image $1.
image::iptables() {
  docker run --rm --entrypoint=bash "$1" -c "$(declare -f image::iptables_files)
    image::iptables_files | sed 's|^/||' |
      tar --create --dereference --ignore-failed-read --directory=/ --files-from=-"
}

# image::inputs prints a checksum of all inputs of the node image. $1 is the base image.
image::inputs() {
  (
    cd "${REPO_ROOT}"
    echo "$1"
    cat hack/kind-image.sh hack/tools/kind/go.mod build/kind/* build/images/*.go "${IMAGES_OUT}"/*.tar \
      "${KUBERNETES_OUT}"/{kubeadm,kubelet,kubectl,kube-*}
    # These binaries are built only if kind's images cannot be pulled.
    if (( ${#addons[@]} > 0 )); then
      cat "${GO_OUT}"/{etcd,containerd*,ctr,crictl,runc,cni/*,addons/*}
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

image::id() {
  docker image inspect --format='{{.Id}}' "${KIND_IMAGE}" 2>/dev/null || true
}

main() {
  local base targets=(kind images) addons=() debian='' inputs old server pull_error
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
  server=${KIND_DIR}/server
  mkdir -p "${KIND_DIR}"
  KIND_SOURCE=$(docker::kind_source)
  base=$(docker::kind_base)
  if ! pull_error=$(docker::ensure_image "${base}" 2>&1); then
    log::step "failed to pull ${base} (${pull_error##*$'\n'}); building kind's images locally"
    base=kindest/base:dynamic
    targets+=(etcd runtime addons)
    addons=(-addons "${GO_OUT}" -kind "${KIND_SOURCE}")
    # Run concurrently with the Go build, because bootstrapping mostly waits for I/O.
    kind::debian kindest/base:debian "${PACKAGES[@]}" &
    debian=$!
  fi
  "${REPO_ROOT}/hack/build.sh" "${targets[@]}"
  if [[ -n ${debian} ]]; then
    wait "${debian}" || log::die "failed to build kindest/base:debian; see the error above"
  fi

  inputs=$(image::inputs "${base}")
  if [[ -f ${KIND_DIR}/image && $(<"${KIND_DIR}/image") == "${inputs} $(image::id)" ]]; then
    log::step "${KIND_IMAGE} is up to date"
    return 0
  fi
  old=$(docker image inspect --format='{{.Id}}' "${KIND_IMAGE}" kindest/base:dynamic 2>/dev/null || true)
  if (( ${#addons[@]} > 0 )); then
    image::base
  fi

  log::step "building the control plane and kube-proxy images"
  rm -rf "${server}"
  mkdir -p "${server}"
  image::iptables "${base}" >"${server}/iptables.tar"
  "${IMAGES_OUT}/assemble" -out "${IMAGES_OUT}" -server "${server}" -bin "${KUBERNETES_OUT}" \
    -iptables "${server}/iptables.tar" "${addons[@]}"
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
  echo "${inputs} $(image::id)" >"${KIND_DIR}/image"
  kind::remove_images "${old}"
  log::step "built ${KIND_IMAGE}"
}

main "$@"
