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

# Helpers for the scripts that use kind. Source common.sh first.

source "${REPO_ROOT}/hack/lib/cluster/host.sh"
source "${REPO_ROOT}/hack/lib/image.sh"

KIND_DIR=${KIND_DIR:-${REPO_ROOT}/_output/kind}
# shellcheck disable=SC2034 # Used by the scripts that source this file.
KIND_IMAGE=kindest/node:dynamic KIND_UPSTREAM_IMAGE=kindest/node:upstream

# kind::run runs kind. If the host lacks CAP_SYS_RESOURCE, kind uses the wrapper
# hack/lib/kind/docker.
kind::run() {
  local path=${PATH}
  host::has_cap_sys_resource || path=${REPO_ROOT}/hack/lib/kind:${path}
  PATH=${path} KIND_EXPERIMENTAL_PROVIDER='' "${GO_OUT}/kind" "$@"
}

# kind::has_booted succeeds if systemd has started in node $1. Running 'docker exec' any earlier
# fails or breaks the node's cgroup v2 setup.
kind::has_booted() {
  docker logs --since="$(docker inspect --format='{{.State.StartedAt}}' "$1")" "$1" 2>&1 |
    grep 'Reached target.*Multi-User'
}

kind::is_create_equivalent() {
  "${GO_OUT}/kubectl" get --raw /flagz 2>/dev/null | grep --quiet 'enable-create-equivalent-admission.*true'
}

# kind::enable_create_equivalent_admission restarts the API server of ${DYNAMIC_CLUSTER_NAME}.
kind::enable_create_equivalent_admission() {
  docker exec "${DYNAMIC_CLUSTER_NAME}-control-plane" \
    sed -i 's/^\( *\)- kube-apiserver$/&\n\1- --enable-create-equivalent-admission/' \
    /etc/kubernetes/manifests/kube-apiserver.yaml
  eventually kind::is_create_equivalent
}

# kind::debian builds a Debian image named $1. The remaining arguments are packages to install.
kind::debian() (
  local packages lock
  packages=$(IFS=,; echo "${*:2}")
  # Take a lock, because a background build may outlive the script that started it.
  mkdir -p "${KIND_DIR}"
  exec {lock}>"${KIND_DIR}/debian.lock"
  flock "${lock}"
  if [[ $(docker image inspect --format='{{.Config.Labels.packages}}' "$1" 2>/dev/null) == "${packages}" ]]; then
    return 0
  fi
  (( EUID == 0 )) || log::die "building $1 requires root; rerun as root"
  log::step "  bootstrapping Debian for $1"
  image::debian "${KIND_DIR}/debian.tar" minbase bookworm "${packages}"
  docker import --change="LABEL packages='${packages}'" "${KIND_DIR}/debian.tar" "$1" >/dev/null
  rm "${KIND_DIR}/debian.tar"
)

# kind::remove_images removes the images with the IDs in $1 if a later build has left them untagged,
# and no cluster uses them. Each has about 1 GB.
kind::remove_images() {
  docker images --quiet --no-trunc --filter=dangling=true | grep --fixed-strings "${1:-none}" |
    xargs --no-run-if-empty docker rmi &>/dev/null || true
}
