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

# Tests how the local cluster shares the host.
#
# Usage: host_test.sh ownership | release | network
#
# The network tests require root.

# shellcheck disable=SC2034,SC2317 # The code under test uses the variables and the fakes.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../common.sh"
source "${REPO_ROOT}/hack/lib/cluster/cgroup.sh"
source "${REPO_ROOT}/hack/lib/cluster/host.sh"
source "${REPO_ROOT}/hack/lib/cluster/network.sh"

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

# test::release validates that a test isolates its cluster, and leaves the cluster as it found it.
test::release() {
  CLUSTER=fake_cluster
  unset ISOLATED
  fake_cluster() { calls+="$1(${ISOLATED:-})"; }
  cluster::exists() { "${exists}"; }
  while read -r exists exists_afterward expected; do
    calls=''
    cluster::acquire
    "${CLUSTER}" up
    exists=${exists_afterward}
    cluster::release
    [[ ${calls} == "${expected}" ]] || log::die "expected the calls ${expected}, got ${calls}"
  done <<END
false  true   up(true)down()
true   true   up(true)up()
true   false  up(true)
END
}

# test::network runs each network test in new namespaces, to avoid changing the host.
test::network() {
  local name
  for name in restoration isolation kind_isolation; do
    unshare --mount --net "$0" "${name}"
    log::step "passed: ${name}"
  done
}

# network::create connects the current network namespace to three new ones: a pod, a container that
# is not part of the cluster, and the outside world, behind the default route.
network::create() {
  local name link network
  mount -t tmpfs run /run
  echo 1 >/proc/sys/net/ipv4/ip_forward
  ip link set lo up
  while read -r name link network; do
    ip netns add "${name}"
    ip link add "${link}" up type veth peer eth0 netns "${name}"
    ip address add "${network}.1/30" dev "${link}"
    ip -netns "${name}" address add "${network}.2/30" dev eth0
    ip -netns "${name}" link set eth0 up
    ip -netns "${name}" link set lo up
    ip -netns "${name}" route add default via "${network}.1"
  done <<END
pod      veth1    10.1.0
other    docker0  172.17.0
outside  eth0     198.51.100
END
  ip route add default via 198.51.100.2
  for name in 203.0.113.1 10.0.0.9 10.1.9.9; do
    ip -netns outside address add "${name}" dev lo
  done
}

# network::expect exits unless a connection from namespace $2 to address $3 is $1: delivered or
# blocked. Nothing listens, so the destination rejects each connection that it receives.
network::expect() {
  local enter=() result=blocked
  if [[ $2 != host ]]; then
    enter=(nsenter --net="/run/netns/$2")
  fi
  # A delivered connection returns at once, so only a blocked one needs a short timeout.
  local -A timeouts=([delivered]=30 [blocked]=1)
  if [[ $(LC_ALL=C "${enter[@]}" timeout "${timeouts[$1]}" bash -c ": </dev/tcp/$3/80" 2>&1) == \
    *"Connection refused"* ]]; then
    result=delivered
  fi
  [[ ${result} == "$1" ]] || log::die "line ${BASH_LINENO[0]}: the connection from $2 to $3 was ${result}"
}

# test::isolation validates that ISOLATED restricts only the local cluster's own networks.
test::isolation() {
  CLUSTER_CIDR=10.1.0.0/16 SERVICE_CLUSTER_IP_RANGE=10.0.0.0/24 API_SECURE_PORT=6443
  network::create
  host::network
  ISOLATED=true host::set_isolation
  ISOLATED=true host::set_isolation
  network::expect blocked pod 203.0.113.1
  network::expect blocked host 10.0.0.9
  network::expect blocked host 10.1.9.9
  network::expect delivered host 10.1.0.2
  network::expect delivered host 203.0.113.1
  network::expect delivered other 203.0.113.1

  ISOLATED=false host::set_isolation
  network::expect delivered pod 203.0.113.1
  network::expect delivered host 10.0.0.9
  network::expect delivered host 10.1.9.9
}

# test::kind_isolation validates that an isolated kind node reaches only its own networks.
test::kind_isolation() {
  network::create
  # The script writes to /etc.
  mkdir /run/{upper,work}
  mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
  "${REPO_ROOT}/hack/lib/kind/set-isolation.sh" true
  network::expect blocked pod 203.0.113.1
  network::expect blocked host 203.0.113.1
  network::expect blocked host 10.1.9.9
  [[ -f /etc/containerd/certs.d/_default/hosts.toml ]] || log::die "image pulls are still enabled"
  network::expect delivered pod 198.51.100.2

  "${REPO_ROOT}/hack/lib/kind/set-isolation.sh" false
  network::expect delivered pod 203.0.113.1
  network::expect delivered host 203.0.113.1
  [[ ! -L /etc/containerd/certs.d/_default/hosts.toml ]] || log::die "image pulls are still disabled"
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
