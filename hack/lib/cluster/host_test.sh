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

# Tests how the local cluster shares the host. Usage: host_test.sh ownership | sysctls

# shellcheck disable=SC2034,SC2317 # The code under test uses the variables and the fakes.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
source "${REPO_ROOT}/hack/lib/cluster/cgroup.sh"
source "${REPO_ROOT}/hack/lib/cluster/host.sh"

directory=$(mktemp --directory)
trap 'rm -rf "${directory}"' EXIT

# test::ownership validates that the cluster does not touch another cluster's processes, the
# filesystem mounted at CLUSTER_DIR, or unrelated files in CLUSTER_DIR.
test::ownership() {
  SYSCTLS_DIR=${directory} CGROUP_ROOT=/test

  # Simulate a second cluster that starts while the first cluster is stopped.
  host::cgroup_pids() { echo 1; }
  host::cgroup_mounts() { :; }
  host::cgroup_version() { echo 1; }
  CGROUP_DRIVER=cgroupfs DAEMONS_CGROUP=${directory}/daemons
  for CLUSTER_DIR in /clusters/first /clusters/second; do
    host::cgroup_create
  done
  if host::is_foreign; then
    log::die "expected the second cluster to own the cgroup"
  fi
  CLUSTER_DIR=/clusters/first
  host::is_foreign || log::die "expected the first cluster not to own the cgroup"
  [[ $(host::owner) == /clusters/second ]] || log::die "expected owner /clusters/second, got $(host::owner)"

  CLUSTER_DIR=/proc
  if host::mounts | grep --line-regexp /proc >/dev/null; then
    log::die "expected host::mounts to exclude the mount at CLUSTER_DIR itself"
  fi

  touch "${directory}/unrelated file"
  if (CLUSTER_DIR=${directory} source "${REPO_ROOT}/hack/lib/cluster/settings.sh") 2>/dev/null; then
    log::die "expected a CLUSTER_DIR with unrelated files to be rejected, because 'down' would delete them"
  fi
}

# test::sysctls runs test::restoration in a new network namespace, to avoid changing the host.
test::sysctls() {
  if ! unshare --user --map-root-user --net sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward' 2>/dev/null; then
    echo "skipped: cannot create a network namespace and change its sysctls (common inside containers)" >&2
    exit 77
  fi
  unshare --user --map-root-user --net "$0" restoration
}

# test::restoration validates that concurrent clusters restore the host's sysctls, regardless of the
# order in which they stop.
test::restoration() {
  SYSCTLS_DIR=${directory}/sysctls MACHINE_SYSCTLS=(net/ipv4/ip_forward)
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
}

"test::$1"
