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

# Builds Kubernetes 1.38, which has its own alpha of Dynamic Containers. Source common.sh first.

UPSTREAM_VERSION=${UPSTREAM_VERSION:-v1.38.0-rc.0}
UPSTREAM=${REPO_ROOT}/_output/upstream/${UPSTREAM_VERSION}
# shellcheck disable=SC2034 # Used by the scripts that source this file.
UPSTREAM_COMPONENTS=(kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl)

# upstream::copy copies the module $1 (path@version) to the directory $2.
upstream::copy() {
  local module
  module=$(go -C / mod download -json "$1") || log::die "cannot download $1: $(jq --raw-output .Error <<<"${module}")"
  mkdir -p "$2"
  cp --recursive --no-preserve=mode "$(jq --raw-output .Dir <<<"${module}")/." "$2"
}

# upstream::build builds the named binaries into ${UPSTREAM}/bin, unless they exist. The sources are
# the release's Go modules, without this project's patches.
upstream::build() {
  local tree=${UPSTREAM}/tree module binary missing=()
  local -x TREE_GOTOOLCHAIN='' KUBE_RACE=''
  for binary in "$@"; do
    [[ -x ${UPSTREAM}/bin/${binary} ]] || missing+=("${binary}")
  done
  (( ${#missing[@]} > 0 )) || return 0
  log::step "downloading Kubernetes ${UPSTREAM_VERSION}"
  rm -rf "${tree}"
  upstream::copy "k8s.io/kubernetes@${UPSTREAM_VERSION}" "${tree}"
  rm -rf "${tree}/vendor"
  # These two examples are not published for every release, and nothing imports them.
  sed -i -E '/k8s\.io\/sample-(controller|cli-plugin)/d' "${tree}/go.mod" "${tree}/go.work"
  sed -n 's|^\t\./staging/src/||p' "${tree}/go.work" | while read -r module; do
    upstream::copy "${module}@v0${UPSTREAM_VERSION#v1}" "${tree}/staging/src/${module}"
  done
  TREE=${tree} GO_OUT=${UPSTREAM}/bin KUBE_GIT_VERSION=${UPSTREAM_VERSION} KUBE_GIT_COMMIT=unknown \
    "${REPO_ROOT}/hack/build.sh" "${missing[@]}"
  rm -rf "${tree}"
}
