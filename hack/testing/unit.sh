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

# Runs all unit tests, including upstream's, in every package that the overlay changes. Without
# arguments, also runs upstream's check of the feature gate lists.
#
# Usage: hack/testing/unit.sh [package...] [go test flag...]
#
# Writes a JUnit report to _output/test/unit.xml.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/test.sh"

# test::packages prints the packages that the overlay changes and that have tests.
test::packages() {
  local dir
  git -C "${TREE}" diff --name-only upstream composed -- cmd pkg plugin staging test/dynamic_{fuzz,perf} |
    grep '\.go$' | xargs -r dirname | sort -u |
    while IFS= read -r dir; do
      if compgen -G "${TREE}/${dir}/*_test.go" >/dev/null; then
        echo "./${dir}"
      fi
    done
}

# With this variable, the package of the spec fuzzer would run the fuzzer on a cluster.
unset LOCAL_UP_CLUSTER
# As in upstream's unit tests, panic if code modifies an object in an informer's cache.
export KUBE_CACHE_MUTATION_DETECTOR=${KUBE_CACHE_MUTATION_DETECTOR:-true}
packages=()
if [[ $# == 0 || $1 == -* ]]; then
  mapfile -t packages < <(test::packages)
fi
# Some of upstream's tests sleep for minutes, so run one more package than there are CPUs.
gotest::run unit "-p=$(($(nproc) + 1))" "${packages[@]}" "$@"
if (( $# > 0 )) || [[ ${COMPILE_ONLY:-} == true ]]; then
  exit
fi

log::step "checking the feature gate lists"
cd "${TREE}"
go run ./test/compatibility_lifecycle/main.go feature-gates verify
