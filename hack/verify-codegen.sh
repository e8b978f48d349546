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

# Runs upstream's generators on a copy of the composed tree and fails if any generated file is out
# of date. Takes about three minutes on 2 cores.
#
# The protobuf generator runs only for core/v1, and with Debian's protoc instead of the version that
# upstream requires. protoc only parses the messages: a plugin in the tree generates the code.
#
# Environment:
#   FIX   true updates the generated files in the tree; run 'make save' afterward

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TREE=${TREE:-${REPO_ROOT}/_output/tree}
GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
COPY=${REPO_ROOT}/_output/codegen

if [[ -n $(git -C "${TREE}" status --porcelain) ]]; then
  log::die "the composed tree has unsaved edits; run: make save"
fi
deps::require jq curl openssl protobuf-compiler

rm -rf "${COPY}"
git clone --quiet "${TREE}" "${COPY}"
cd "${COPY}"

# Upstream's scripts expect a hack/tools module for goimports, in-tree binaries and network access.
# Work around all three.
mkdir -p hack/tools
sed -i '/kube::protoc::install/d' hack/update-codegen.sh
sed -i '/^make -C/d; /kube::etcd::install/d' hack/update-openapi-spec.sh
sed -i '/kube::protoc::check_protoc/d' hack/_update-generated-protobuf-dockerized.sh
git update-index --assume-unchanged hack/update-codegen.sh hack/update-openapi-spec.sh \
  hack/_update-generated-protobuf-dockerized.sh
GOMODCACHE=$(go env GOMODCACHE) GOCACHE=$(go env GOCACHE) GOTOOLCHAIN=$(go env GOVERSION)
export GOMODCACHE GOCACHE GOTOOLCHAIN FORCE_HOST_GO=1

codegen::run() {
  log::step "$*"
  if ! "$@" >"${COPY}.log" 2>&1; then
    tail -n 20 "${COPY}.log" >&2
    log::die "$* failed; see ${COPY}.log"
  fi
}

# Download the modules first, because upstream builds its generators with GOPROXY=off.
codegen::run go list -deps k8s.io/code-generator/... k8s.io/kube-openapi/cmd/... ./cmd/...
codegen::run hack/update-codegen.sh deepcopy conversions validation swagger openapi applyconfigs client
# Upstream imports gogo.proto from its vendor directory, which the composed tree does not have.
mkdir -p third_party/protobuf/github.com/gogo
ln -s "$(go list -m -f '{{.Dir}}' github.com/gogo/protobuf)" third_party/protobuf/github.com/gogo/protobuf
echo /third_party/protobuf/github.com >>.git/info/exclude
codegen::run hack/_update-generated-protobuf-dockerized.sh k8s.io/api/core/v1
codegen::run hack/update-featuregates.sh
ETCD_PORT=23790 PATH=${GO_OUT}:${PATH} codegen::run hack/update-openapi-spec.sh

# The go command prunes checksums that the generators do not need.
git checkout --quiet go.work.sum

if [[ ${FIX:-} == true ]]; then
  git add --all
  git diff --cached --binary | git -C "${TREE}" apply --allow-empty --stat --apply
elif [[ -n $(git status --porcelain) ]]; then
  git --no-pager diff | head -n 100
  git status --short
  log::die "generated files are out of date; run: make update-codegen"
fi
log::step "generated files are up to date"
rm -rf "${COPY}" "${COPY}.log"
