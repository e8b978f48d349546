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

# Builds the binaries and e2e.test of an upstream Kubernetes release from its Go modules, without
# this project's patches. hack/test-upstream.sh runs them. The first build takes about 20 minutes on
# 2 cores. If the release is already built, the script does nothing.
#
# Usage: hack/build-upstream.sh VERSION
#
# The binaries go to _output/upstream/VERSION/bin.
#
# Environment:
#   UPSTREAM_GO   the Go toolchain for the release (default: go1.27.3)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

version=${1:-}
[[ ${version} == v1.* ]] || log::die "usage: hack/build-upstream.sh VERSION, such as v1.38.0-rc.0"
out=${REPO_ROOT}/_output/upstream/${version}
[[ ! -d ${out}/bin ]] || exit 0
tree=${out}/tree
export GOTOOLCHAIN=${UPSTREAM_GO:-go1.27.3}

# upstream::copy copies the module $1 (path@version) to the directory $2.
upstream::copy() {
  local module
  module=$(go -C / mod download -json "$1") || log::die "cannot download $1: $(jq --raw-output .Error <<<"${module}")"
  mkdir -p "$2"
  cp --recursive --no-preserve=mode "$(jq --raw-output .Dir <<<"${module}")/." "$2"
}

deps::require jq
log::step "downloading Kubernetes ${version}"
rm -rf "${out}"
upstream::copy "k8s.io/kubernetes@${version}" "${tree}"
rm -rf "${tree}/vendor"
# These two examples are not published for every release, and nothing imports them.
sed -i -E '/k8s\.io\/sample-(controller|cli-plugin)/d' "${tree}/go.mod" "${tree}/go.work"
sed -n 's|^\t\./staging/src/||p' "${tree}/go.work" | while read -r module; do
  upstream::copy "${module}@v0${version#v1}" "${tree}/staging/src/${module}"
done

TREE=${tree} GO_OUT=${out}/building KUBE_GIT_VERSION=${version} KUBE_GIT_COMMIT=unknown "${REPO_ROOT}/hack/build.sh" \
  kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl ginkgo e2e.test
mv "${out}/building" "${out}/bin"
rm -rf "${tree}"
