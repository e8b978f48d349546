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

# Builds the Ray images and starts a cluster for them, for the demo and the tests.
#
# Environment:
#   RAY_VERSION   the release from PyPI (default: 2.61.0)

source "${REPO_ROOT}/hack/lib/image.sh"

RAY_VERSION=${RAY_VERSION:-2.61.0}
# The tests need an image whose Ray differs from that of the node.
OTHER_RAY_VERSION=2.59.0
INTEGRATION=${REPO_ROOT}/integrations/ray
OUT=${REPO_ROOT}/_output/ray/${RAY_VERSION}
# shellcheck disable=SC2034 # Used by cluster::use.
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
SITE=usr/local/lib/python3.11/dist-packages

# ray::venv creates the Python environment for the tests and the linters in ${OUT}/venv, unless it
# has the current pins. It needs no root.
ray::venv() {
  local venv=${OUT}/venv
  if cmp --silent "${INTEGRATION}/pyproject.toml" "${venv}/pyproject.toml"; then
    return
  fi
  log::step "installing Ray ${RAY_VERSION}, pytest and the linters from PyPI"
  python::venv "${venv}" &&
    "${venv}/bin/pip" install --quiet --no-compile "ray==${RAY_VERSION}" --editable="${INTEGRATION}[test]" &&
    cp "${INTEGRATION}/pyproject.toml" "${venv}"
}

# ray::layer installs the pip requirements after $1 for the images' Python, and writes $1.tar.
ray::layer() {
  rm -rf "$1"
  venv/bin/pip install --quiet --no-compile --python-version=3.11 --only-binary=:all: --target="$1/${SITE}" "${@:2}"
  ray::pack "$1"
}

# ray::pack writes the directory $1 to $1.tar. Without bytecode, each worker would compile Ray.
ray::pack() {
  unshare --mount sh -c "mount --bind '$1' debian/mnt &&
    chroot debian python -m compileall -qq -s /mnt -p / --invalidation-mode=unchecked-hash /mnt/usr"
  tar --sort=name --mtime=@0 -C "$1" -cf "$1.tar.next" .
  mv "$1.tar.next" "$1.tar"
}

# ray::build writes the images, and a Python environment for the tests, to ${OUT}.
ray::build() (
  local config='{"User": "1000", "Env": ["PATH=/usr/bin:/bin", "HOME=/tmp"]}'
  preflight::run demo-ray
  mkdir -p "${OUT}"
  cd "${OUT}" || exit
  umask 022
  ray::venv
  if [[ ! -f debian.tar ]]; then
    log::step "downloading Python from Debian 12"
    image::debian packages.tar extract bookworm base-files,bash,busybox-static,libstdc++6,python-is-python3
    rm -rf debian && mkdir -p debian/mnt && tar -xf packages.tar --exclude=./dev/* -C debian
    chroot debian /bin/busybox --install -s /bin
    echo 'ray:x:1000:1000::/tmp:/bin/bash' >debian/etc/passwd
    ray::pack debian
  fi
  if [[ ! -f serve.tar ]]; then
    log::step "downloading Ray ${RAY_VERSION} from PyPI"
    ray::layer humanize humanize==4.17.0
    ray::layer other-ray --no-deps "ray==${OTHER_RAY_VERSION}"
    rm -f image-*.tar
    ray::layer serve "ray[serve]==${RAY_VERSION}"
  fi
  rm -rf plugin
  mkdir -p plugin/usr/bin "plugin/${SITE}"
  cp -r "${INTEGRATION}/ray_worker_container" "plugin/${SITE}"
  # The script that pip generates names the host's interpreter.
  printf '#!/usr/bin/python\nfrom ray.scripts.scripts import main\nmain()\n' | install /dev/stdin plugin/usr/bin/ray
  go build -C "${REPO_ROOT}/integrations" -ldflags='-s -w' -o "${OUT}/plugin/usr/bin/" ./broker
  ray::pack plugin
  image::write image-node.tar localhost/ray:node "${config}" debian.tar serve.tar plugin.tar
  if [[ ! -f image-humanize.tar ]]; then
    image::write image-humanize.tar localhost/ray:humanize "${config}" debian.tar serve.tar humanize.tar
  fi
  if [[ ! -f image-no-python.tar ]]; then
    image::write image-no-python.tar localhost/ray:no-python "${config}" humanize.tar
  fi
  if [[ ! -f image-other.tar ]]; then
    image::write image-other.tar "localhost/ray:${OTHER_RAY_VERSION}" "${config}" debian.tar other-ray.tar
  fi
)

# ray::use_cluster starts the local cluster with the images, until the script exits. Ray contacts
# cloud metadata addresses when it starts. The function therefore first restarts the script, with
# the given arguments, in a network namespace that has no route out.
ray::use_cluster() {
  local archive
  if [[ -z ${IN_NETWORK_NAMESPACE:-} ]]; then
    if cluster::exists; then
      log::die "the local cluster is running, but Ray needs one without a route out; run: make down"
    fi
    ray::build
    IN_NETWORK_NAMESPACE=true exec unshare --net "$0" "$@"
  fi
  if [[ -n $(ip route) ]]; then
    log::die "this network namespace has routes; unset IN_NETWORK_NAMESPACE"
  fi
  ip link set lo up
  cluster::use
  RAY_RUNTIME_ENDPOINT=$(cluster::get .runtimeEndpoint)
  export RAY_RUNTIME_ENDPOINT
  log::step "importing the images"
  for archive in "${OUT}"/image-*.tar; do
    cluster::ctr images import "${archive}" >/dev/null
  done
}
