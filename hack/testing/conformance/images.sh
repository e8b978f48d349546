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

# Prepares the images for hack/testing/conformance/run.sh, in that script's directory ${OUT}.

DEBIAN_IMAGE=kindest/e2e:debian
# Debian equivalents of the Alpine packages that the specs use, plus nginx for the nginx image.
PACKAGES=(bash bind9-dnsutils busybox-static ca-certificates curl iproute2 netcat-openbsd nginx-light)

# images::refs prints the full references of the e2e image $1. Some images have two versions.
images::refs() {
  "${GO_OUT}/e2e.test" --list-images | grep "/e2e-test-images/$1:"
}

# images::build builds every version of image $1. Remaining arguments are passed to 'docker build'.
images::build() {
  local ref
  for ref in $(images::refs "$1"); do
    # Without a distinct label, the container runtime would treat both versions as one image.
    logged "${OUT}/images.log" docker build --tag="${ref}" --label="ref=${ref}" "${@:2}"
    built+=("${ref}")
  done
}

# images::build_all builds the images that nodes would pull, from upstream's Dockerfiles.
images::build_all() {
  local work agnhost name
  work=$(mktemp --directory)
  log::step "  building the Debian base image"
  kind::debian "${DEBIAN_IMAGE}" "${PACKAGES[@]}"
  log::step "  building upstream's images"
  cp "${IMAGES_OUT}/agnhost" "${TREE}"/test/images/agnhost/porter/localhost.{crt,key} \
    "${REPO_ROOT}/build/conformance/Dockerfile" "${work}/"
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
    images::build "${name}" --build-arg="BASEIMAGE=${DEBIAN_IMAGE}" \
      --file="${TREE}/test/images/${name}/Dockerfile" "${work}"
  done
  rm -rf "${work}"
}

# images::save writes images.tar. The archive always has the full agnhost image, because the
# preloaded one has no tools. If the registry is unreachable, it also has the other images, and the
# function sets HAS_REGISTRY to false.
images::save() {
  local built platform=()
  log::step "preparing images for the conformance specs"
  mapfile -t built < <(images::refs agnhost)
  if ! printf '%s\n' "${built[@]}" | xargs --max-args=1 docker pull &>"${OUT}/images.log"; then
    # shellcheck disable=SC2034 # Used by hack/testing/conformance/run.sh.
    built=() HAS_REGISTRY=false
    images::build_all
  fi
  # By default, the archive lists every platform of a pulled image but contains only one. Nodes
  # reject such an archive.
  if [[ $(docker info --format='{{.DriverStatus}}') == *io.containerd.snapshotter* ]]; then
    platform=(--platform="linux/$(go env GOARCH)")
  fi
  docker save "${platform[@]}" --output="${OUT}/images.tar" "${built[@]}"
}
