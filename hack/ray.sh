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

# Builds the Ray images, starts the local cluster, runs a demo, the tests or a shell, and stops the
# cluster. Ray contacts cloud metadata addresses when it starts, so the cluster runs in a network
# namespace that has no route out.
#
# Usage: hack/ray.sh demo | shell | test [pytest flag...] | kuberay [pytest flag...]
#
# 'kuberay' tests KubeRay and Kueue on a temporary kind cluster, whose nodes have no route out.
#
# Environment:
#   RAY_VERSION   the release from PyPI (default: 2.61.0)

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/controllers.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"

RAY_VERSION=${RAY_VERSION:-2.61.0}
OTHER_RAY_VERSION=2.59.0
INTEGRATION=${REPO_ROOT}/integrations/ray
OUT=${REPO_ROOT}/_output/ray/${RAY_VERSION}
CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
SITE=usr/local/lib/python3.11/dist-packages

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

ray::build() {
  local config='{"User": "1000", "Env": ["PATH=/usr/bin:/bin", "HOME=/tmp"]}'
  if [[ ! -x venv/bin/pytest ]]; then
    /usr/bin/python3 -m venv venv &&
      venv/bin/pip install --quiet --no-compile "ray==${RAY_VERSION}" --editable="${INTEGRATION}[test]"
  fi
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
    ray::layer humanize humanize==4.12.3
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
}

ray::demo() {
  kubectl create namespace ray
  kubectl label namespace ray pod-security.kubernetes.io/enforce=restricted
  kubectl create secret generic ray-token --namespace=ray --from-literal=token="$(</proc/sys/kernel/random/uuid)"
  kubectl apply --namespace=ray --filename="${INTEGRATION}"/{../broker/rbac,ray}.yaml
  kubectl wait --namespace=ray --for=condition=Ready pod/ray --timeout=5m
  log::step "running integrations/ray/demo.py"
  kubectl exec --stdin --namespace=ray ray -- python -u - <"${INTEGRATION}/demo.py"
  kubectl dynamic list --namespace=ray ray
}

ray::shell() {
  log::step "the cluster runs until you exit this shell"
  "${SHELL:-bash}"
}

ray::test() {
  local -x PATH=${OUT}/venv/bin:${PATH} PYTHONDONTWRITEBYTECODE=1
  cd "${INTEGRATION}"
  ruff check --no-cache
  ruff format --no-cache --check
  mypy --cache-dir="${OUT}/mypy"
  pytest -p no:cacheprovider --verbose -rP --durations=0 --ignore=tests/test_kuberay.py "$@"
}

ray::kuberay() {
  export DYNAMIC_CLUSTER_NAME=kuberay KIND_DIR=${REPO_ROOT}/_output/kind-kuberay NODES=3 ISOLATED=true
  export KUBECONFIG=${KIND_DIR}/kubeconfig PATH=${OUT}/venv/bin:${GO_OUT}:${PATH} KUBERAY=true PYTHONDONTWRITEBYTECODE=1
  local archive
  controllers::build kuberay kueue
  trap '"${REPO_ROOT}/hack/kind.sh" down' EXIT
  "${REPO_ROOT}/hack/kind.sh" up
  kind::enable_create_equivalent_admission
  log::step "importing the images"
  for archive in "${OUT}"/image-{node,humanize}.tar "${CONTROLLERS_OUT}"/{kuberay,kueue}.tar; do
    kind::run load image-archive --name=kuberay --nodes=kuberay-worker,kuberay-worker2 "${archive}"
  done
  # Kueue looks for KubeRay's CRDs when it starts.
  controllers::install kuberay kueue
  pytest -p no:cacheprovider --verbose --durations=0 "${INTEGRATION}/tests/test_kuberay.py" "$@"
}

if [[ ${1:-} != --isolated ]]; then
  [[ ${1:-} =~ ^(demo|shell|test|kuberay)$ ]] || log::die "usage: hack/ray.sh demo | shell | test | kuberay"
  preflight::run demo-ray
  mkdir -p "${OUT}"
  (cd "${OUT}"; umask 022; ray::build)
  if [[ $1 == kuberay ]]; then
    ray::kuberay "${@:2}"
    exit
  fi
  if cluster::exists; then
    log::die "the local cluster is running, but Ray needs one without a route out; run: make down"
  fi
  exec unshare --net "$0" --isolated "$@"
fi
shift

if [[ -n $(ip route) ]]; then
  log::die "this network namespace has routes; omit --isolated"
fi
ip link set lo up
cluster::use
RAY_RUNTIME_ENDPOINT=$(cluster::get .runtimeEndpoint)
export RAY_RUNTIME_ENDPOINT
log::step "importing the images"
for archive in "${OUT}"/image-*.tar; do
  cluster::ctr images import "${archive}" >/dev/null
done
("ray::$1" "${@:2}")
