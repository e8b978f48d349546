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

# Validates that concurrent clusters restore the host's sysctls, regardless of the order in which
# they stop. Runs in a new network namespace to avoid changing the host.

set -o errexit -o nounset -o pipefail

if [[ ${1:-} != inside ]]; then
  if ! unshare --user --map-root-user --net sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward' 2>/dev/null; then
    echo "skipped: cannot create a network namespace and change its sysctls (common inside containers)" >&2
    exit 77
  fi
  exec unshare --user --map-root-user --net "$0" inside
fi

source "$(dirname "${BASH_SOURCE[0]}")/common.sh"
source "${REPO_ROOT}/hack/lib/cluster/host.sh"

SYSCTLS_DIR=$(mktemp --directory)/sysctls
trap 'rm -rf "$(dirname "${SYSCTLS_DIR}")"' EXIT
# shellcheck disable=SC2034 # Used by the code under test.
MACHINE_SYSCTLS=(net/ipv4/ip_forward)

expect() {
  [[ $(</proc/sys/net/ipv4/ip_forward) == "$1" ]] || log::die "$2: expected ip_forward to be $1"
}

echo 0 >/proc/sys/net/ipv4/ip_forward
for order in "local kind" "kind local"; do
  read -r first last <<<"${order}"
  for cluster in local kind; do
    sysctls::save "/clusters/${cluster}"
    echo 1 >/proc/sys/net/ipv4/ip_forward
  done
  sysctls::restore "/clusters/${first}"
  expect 1 "${last} is still running"
  sysctls::restore "/clusters/${last}"
  expect 0 "${last} stopped last"
done
