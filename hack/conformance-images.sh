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

# Writes an archive of images that upstream's conformance specs run, and that the nodes of hack/kind.sh do not have:
# agnhost with all of its tools, which nodes have without; where no registry is reached, also those that nodes would
# pull, from packages of Debian and upstream's Dockerfiles.
#
# Usage: hack/conformance-images.sh <archive>

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/kind.sh
source "${REPO_ROOT}/hack/lib/kind.sh"

TREE=${REPO_ROOT}/_output/tree
IMAGES_OUT=${IMAGES_OUT:-${REPO_ROOT}/_output/images}
DEBIAN_IMAGE=kindest/e2e:debian
# Of Alpine's, those that specs run; nginx for the image of that name.
PACKAGES=(bash bind9-dnsutils busybox-static ca-certificates curl iproute2 netcat-openbsd nginx-light)

# images::refs prints the full names of the image $1 of the specs; of some there are two versions.
images::refs() {
  "${GO_OUT}/e2e.test" --list-images | grep "/e2e-test-images/$1:"
}

# images::build builds the image $1, in all its versions. The other arguments are for 'docker build'.
images::build() {
  local ref
  for ref in $(images::refs "$1"); do
    # Two names of the same image would be one to the runtime.
    docker build --tag="${ref}" --label="ref=${ref}" "${@:2}" >>"${log}" 2>&1 ||
      log::die "docker build failed, see ${log}: $(tail -n 1 "${log}")"
    built+=("${ref}")
  done
}

images::build_all() {
  local work agnhost name
  work=$(mktemp --directory)
  log::step "  Debian"
  kind::debian "${DEBIAN_IMAGE}" "${PACKAGES[@]}"
  log::step "  upstream's images"
  cp "${IMAGES_OUT}/agnhost" "${TREE}"/test/images/agnhost/porter/localhost.{crt,key} "${REPO_ROOT}/build/conformance/Dockerfile" "${work}/"
  images::build agnhost "${work}"
  agnhost=${built[0]}
  for name in kitten nautilus; do
    images::build "${name}" --build-arg="BASEIMAGE=${agnhost}" "${TREE}/test/images/${name}"
  done
  images::build nonroot --build-arg="BASEIMAGE=${DEBIAN_IMAGE}" "${TREE}/test/images/nonroot"
  echo "FROM ${DEBIAN_IMAGE}" >"${work}/glibc-dns-testing"
  printf 'FROM %s\nCMD ["nginx", "-g", "daemon off;"]\n' "${DEBIAN_IMAGE}" >"${work}/nginx"
  for name in glibc-dns-testing nginx; do
    images::build "${name}" --file="${work}/${name}" "${work}"
  done
  go build -C "${TREE}" -o "${work}/" k8s.io/sample-apiserver ./test/images/nonewprivs
  mv "${work}/nonewprivs" "${work}/nnp"
  for name in sample-apiserver nonewprivs; do
    images::build "${name}" --build-arg="BASEIMAGE=${DEBIAN_IMAGE}" --file="${TREE}/test/images/${name}/Dockerfile" "${work}"
  done
  rm -rf "${work}"
}

main() {
  local archive=${1:?"usage: hack/conformance-images.sh <archive>"} log built=() platform=()
  kind::require_docker
  log=${archive%.tar}.log
  mkdir -p "$(dirname "${archive}")"
  : >"${log}"
  log::step "images for the conformance specs"
  mapfile -t built < <(images::refs agnhost)
  if ! printf '%s\n' "${built[@]}" | xargs --max-args=1 docker pull >>"${log}" 2>&1; then
    built=()
    images::build_all
  fi
  if [[ $(docker info --format='{{.DriverStatus}}') == *io.containerd.snapshotter* ]]; then
    # The archive would name all platforms of a pulled image, and have only this one, which nodes refuse.
    platform=(--platform="linux/$(go env GOARCH)")
  fi
  docker save "${platform[@]}" --output="${archive}" "${built[@]}"
}

main "$@"
