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

# Measures how long the local cluster takes to add and remove containers, compared with the runtime
# baseline (the container runtime alone).
#
# If the cluster is not running, the script starts it at log level 2, as in production, and stops it
# afterward. At the default level 3, logging takes as long as the kubelet's own work to add a
# container. A cluster that is already running keeps its settings.
#
# Usage: hack/bench/run.sh [test/dynamic_perf flag...]
#        hack/bench/run.sh clients [go test flag...]
#
# Prints a summary. Writes dynamic_perf.txt, dynamic_perf.json (PerfData) and summary.txt (for
# benchstat) to BENCH_OUT, by default _output/bench/<run>.
#
# The second form instead compares the plugin, the library and the MCP server with their plain
# equivalents, and writes clients.txt.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

CLUSTER=${REPO_ROOT}/hack/local-up-cluster.sh
OUT=${BENCH_OUT:-${REPO_ROOT}/_output/bench/$(date +%Y%m%d-%H%M%S)}

if [[ ${1:-} != clients ]]; then
  deps::built dynamic_perf
  if [[ " $* " == *" --help "* || " $* " == *" -h "* ]]; then
    exec "${GO_OUT}/dynamic_perf" --help
  fi
  (( EUID == 0 )) ||
    log::die "must run as root: the benchmark calls the container runtime directly and briefly suspends the kubelet"
  "${GO_OUT}/dynamic_perf" --check-flags "$@"
fi

cluster='{}' child_pid=''
cleanup() {
  # The benchmark may have been killed while the kubelet was suspended.
  jq '.components[]? | select(.name == "kubelet").pid' <<<"${cluster}" | xargs --no-run-if-empty kill -CONT || true
  cluster::release
}
# interrupt forwards the signal to the running command and waits for the command to clean up.
interrupt() {
  trap '' INT TERM HUP
  if [[ -n ${child_pid} ]]; then
    kill -TERM "${child_pid}" 2>/dev/null || true
    wait "${child_pid}" || true
  fi
  exit 130
}
# run runs a command so that the interrupt function can terminate it. The command gets its own
# process group so that Ctrl-C does not signal it twice.
run() {
  set -o monitor
  "$@" &
  child_pid=$!
  wait "${child_pid}"
  child_pid=''
}
trap cleanup EXIT
trap interrupt INT TERM
# After a hangup, discard all output, because writes to the closed terminal would fail.
trap 'exec >/dev/null 2>&1; interrupt' HUP
if ! cluster::exists; then
  export LOG_LEVEL=${LOG_LEVEL:-2}
else
  for setting in RUNTIME LOG_LEVEL FEATURE_GATES RUNTIME_CONFIG KUBELET_FLAGS APISERVER_FLAGS CONTAINERD_FLAGS; do
    if [[ -n ${!setting:-} ]]; then
      log::die "${setting} has no effect on a cluster that is already running; unset it, or run: make down"
    fi
  done
fi
cluster::acquire
# If the cluster is already running, this restarts components that were rebuilt.
"${CLUSTER}" up
cluster=$("${CLUSTER}" status -o json)
if [[ ${1:-} == clients ]]; then
  mkdir -p "${OUT}"
  CLIENT_KUBECONFIG=$(jq --raw-output .kubeconfig <<<"${cluster}") GO_OUT=${GO_OUT} GOWORK=$(go::workspace) \
    CLIENT_RUNTIME_ENDPOINT=$(jq --raw-output .runtimeEndpoint <<<"${cluster}") \
    run go test -C "${REPO_ROOT}" -vet=off -p=1 -timeout=1h -run='^$' -bench=. -benchtime=9x \
    ./{client,integrations}/e2e "${@:2}" > >(tee "${OUT}/clients.txt")
  exit
fi
mapfile -t flags < <(jq --raw-output --from-file "${REPO_ROOT}/hack/bench/flags.jq" <<<"${cluster}")
# The controlplane scenario looks up kwok in PATH.
export PATH=${GO_OUT}:${PATH}
run "${GO_OUT}/dynamic_perf" "${flags[@]}" --output-dir="${OUT}" "$@"
