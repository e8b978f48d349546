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

# Regenerates pkg/controller/testdata/upstream_writes.txt by running the unpatched controllers.
# pkg/controller/writes_test.go compares the patched controllers' API writes with that file.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

PACKAGE=pkg/controller

tree=$(mktemp --directory "${REPO_ROOT}/_output/upstream-writes.XXXXXX")
trap 'rm -rf "${tree}"' EXIT
git -C "${TREE}" archive upstream | tar --extract --directory="${tree}"
mkdir -p "${tree}/${PACKAGE}/testdata"
cp "${REPO_ROOT}/${PACKAGE}/writes_test.go" "${tree}/${PACKAGE}/"
UPDATE_UPSTREAM_WRITES=true go test -C "${tree}" -vet=off -count=1 -run=TestControllerWritesMatchUpstream "./${PACKAGE}"
cp "${tree}/${PACKAGE}"/testdata/upstream_writes.txt "${REPO_ROOT}/${PACKAGE}/testdata/"
