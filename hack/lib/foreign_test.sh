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

# Validates that the local cluster does not touch resources that it does not own: another cluster's
# processes, the filesystem mounted at CLUSTER_DIR, and unrelated files in CLUSTER_DIR.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/common.sh"
for file in cgroup host settings; do
  # shellcheck source=/dev/null
  source "${REPO_ROOT}/hack/lib/cluster/${file}.sh"
done

directory=$(mktemp --directory)
trap 'rm -rf "${directory}"' EXIT
# shellcheck disable=SC2034 # Used by the code under test.
SYSCTLS_DIR=${directory} CGROUP_ROOT=/test

# Simulate a second cluster that starts while the first cluster is stopped.
host::cgroup_pids() { echo 1; }
host::cgroup_mounts() { :; }
host::cgroup_version() { echo 1; }
# shellcheck disable=SC2034 # Used by the code under test.
CGROUP_DRIVER=cgroupfs DAEMONS_CGROUP=${directory}/daemons
for CLUSTER_DIR in /clusters/first /clusters/second; do
  host::cgroup_create
done
! host::is_foreign || log::die "expected the second cluster to own the cgroup"
CLUSTER_DIR=/clusters/first
host::is_foreign || log::die "expected the first cluster not to own the cgroup"
[[ $(host::owner) == /clusters/second ]] || log::die "expected owner /clusters/second, got $(host::owner)"

CLUSTER_DIR=/proc
! host::mounts | grep --line-regexp /proc >/dev/null || log::die "expected host::mounts to exclude the mount at CLUSTER_DIR itself"

touch "${directory}/unrelated file"
if (CLUSTER_DIR=${directory} source "${REPO_ROOT}/hack/lib/cluster/settings.sh") 2>/dev/null; then
  log::die "expected a CLUSTER_DIR with unrelated files to be rejected, because 'down' would delete them"
fi
