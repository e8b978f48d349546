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

# Runs upstream's hack/verify-<name>.sh scripts in the composed tree.
#
# Usage: hack/verify-upstream.sh <name>...

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

TREE=${TREE:-${REPO_ROOT}/_output/tree}
deps::require jq

# By default, upstream's scripts download their own Go toolchain and use a separate build cache.
GOCACHE=$(go env GOCACHE) GOMODCACHE=$(go env GOMODCACHE) GOTOOLCHAIN=$(go env GOVERSION)
export GOCACHE GOMODCACHE FORCE_HOST_GO=1 GOTOOLCHAIN
cd "${TREE}"
# Download the modules first. Upstream assumes a vendor directory and builds with GOPROXY=off.
go list -deps ./cmd/... >/dev/null
for name in "$@"; do
  "hack/verify-${name}.sh"
done
