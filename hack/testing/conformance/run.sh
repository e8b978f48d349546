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

# Runs upstream's conformance specs on kind clusters and compares the results:
#   off        patched, with the feature gates disabled
#   on         patched, with the feature gates enabled
#   upstream   unpatched Kubernetes, which runs only the specs that failed on a patched cluster
#
# Usage: hack/testing/conformance/run.sh
#
# By default, the script runs the same specs as upstream's jobs: [Conformance], and sig-node's
# [NodeConformance] except [Slow].
#
# Specs that already have a result are skipped, so an interrupted run resumes. To start over, delete
# _output/test/conformance. A spec that failed is not retried.
#
# Environment:
#   FOCUS    a regular expression that selects other specs
#   PROCS    number of parallel specs per cluster (default: 4)
#   TIMEOUT  timeout per cluster (default: 3h); specs that have not run by then have no result
#
# Fails unless each spec passed on both patched clusters, or also failed on the unpatched cluster.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/lib/test.sh"
source "${REPO_ROOT}/hack/testing/conformance/images.sh"

OUT=${TEST_OUT}/conformance
HAS_REGISTRY=true
SELECTION=--label-filter='Conformance || sig-node && NodeConformance && !Slow'
if [[ -n ${FOCUS:-} ]]; then
  SELECTION=--focus=${FOCUS}
fi

# conformance::results prints a JSON object for each completed spec in the ginkgo report $1.
conformance::results() {
  jq --compact-output --from-file "${REPO_ROOT}/hack/testing/conformance/results.jq" "$1"
}

# conformance::select writes the specs to run to selected.json, excluding known failures.
conformance::select() {
  local skips
  mapfile -t skips < <(e2e::known_failures kind | cut -f 1)
  logged "${OUT}/selected.log" "${GO_OUT}/ginkgo" run --dry-run --silence-skips \
    "${SELECTION}" "${skips[@]/#/--skip=}" --output-dir="${OUT}" --json-report=report.json \
    "${GO_OUT}/e2e.test" -- --provider=local
  conformance::results "${OUT}/report.json" >"${OUT}/selected.json"
}

# conformance::compare runs jq with the given arguments on the selected specs. Each spec includes
# its result from every cluster that ran it.
conformance::compare() {
  jq --null-input --from-file "${REPO_ROOT}/hack/testing/conformance/specs.jq" \
    --slurpfile selected "${OUT}/selected.json" \
    --slurpfile upstream "${OUT}/upstream.json" \
    --slurpfile off "${OUT}/off.json" \
    --slurpfile on "${OUT}/on.json" |
    jq --raw-output "$@"
}

# conformance::run reads spec names from stdin, runs them on cluster $1, and saves the results.
conformance::run() {
  local cluster=$1 names focus
  mapfile -t names
  (( ${#names[@]} > 0 )) || return 0
  log::step "${cluster}: ${#names[@]} specs"
  focus=("${names[@]/#/--focus=\\Q}")
  focus=("${focus[@]/%/\\E\$}")
  mkdir -p "${OUT}/${cluster}"
  rm -f "${OUT}/${cluster}/report.json"
  (
    export LOCAL_UP_CLUSTER=${REPO_ROOT}/hack/kind.sh DYNAMIC_CLUSTER_NAME=conformance-${cluster}
    export KIND_DIR=${OUT}/${cluster} TEST_OUT=${OUT}/${cluster}
    # Some specs need two schedulable nodes.
    export NODES=3
    if [[ ${cluster} != on ]]; then
      export FEATURE_GATES=
    fi
    if [[ ${cluster} == upstream ]]; then
      export NODE_IMAGES="${KIND_UPSTREAM_IMAGE} ${KIND_UPSTREAM_IMAGE} ${KIND_UPSTREAM_IMAGE}"
    fi
    # If there is a registry, the nodes pull most images of upstream's specs from it.
    if [[ ${HAS_REGISTRY} == true ]]; then export ISOLATED=false; else export ISOLATED=true; fi
    # An interrupted run may have left a cluster behind.
    "${LOCAL_UP_CLUSTER}" down
    trap '"${LOCAL_UP_CLUSTER}" down' EXIT
    "${LOCAL_UP_CLUSTER}" up || exit 1
    kind::run load image-archive --name="${DYNAMIC_CLUSTER_NAME}" "${OUT}/images.tar" || exit 1
    # A fixed seed gives all clusters the same spec order, so partial results are comparable.
    "${REPO_ROOT}/hack/testing/e2e/run.sh" "${focus[0]#--focus=}" "${focus[@]:1}" \
      --seed=1 --procs="${PROCS:-4}" --timeout="${TIMEOUT:-3h}" --json-report=report.json
  ) >"${OUT}/${cluster}.log" 2>&1 || true
  [[ -f ${OUT}/${cluster}/report.json ]] ||
    log::die "the specs did not run; see ${OUT}/${cluster}.log: $(tail -n 1 "${OUT}/${cluster}.log")"
  conformance::results "${OUT}/${cluster}/report.json" >>"${OUT}/${cluster}.json"
}

# conformance::run_all runs the specs that the jq filter $1 selects on the clusters $2..., unless
# they already have a result there. The clusters run concurrently, because many specs are mostly
# idle and serial specs occupy an entire cluster.
conformance::run_all() {
  local cluster run failed=0
  runs=()
  for cluster in "${@:2}"; do
    conformance::compare ".[] | select(.results.${cluster} == null and ($1)).name" >"${OUT}/${cluster}.names"
    conformance::run "${cluster}" <"${OUT}/${cluster}.names" &
    runs+=("$!")
  done
  for run in "${runs[@]}"; do
    wait "${run}" || failed=1
  done
  return "${failed}"
}

# conformance::interrupt stops all runs and preserves the results of completed specs.
conformance::interrupt() {
  local run
  trap '' INT TERM HUP
  log::warn "interrupted; saving the results and deleting the clusters"
  for run in "${runs[@]}"; do
    kill -INT -- "-${run}" 2>/dev/null || true
  done
  wait
  exit 130
}

main() {
  local lock runs=()
  mkdir -p "${OUT}"
  exec {lock}>"${OUT}/lock"
  flock --nonblock "${lock}" ||
    log::die "another conformance run is in progress, or processes from an earlier run have not exited"
  "${REPO_ROOT}/hack/kind-image.sh"
  "${REPO_ROOT}/hack/kind-image.sh" upstream
  images::save
  touch "${OUT}"/{upstream,off,on}.json
  conformance::select

  # Give each run its own process group so that it can be interrupted.
  set -o monitor
  trap conformance::interrupt INT TERM HUP
  conformance::run_all true off on
  conformance::run_all 'any(.results[]; .state == "failed")' upstream

  echo
  conformance::compare --from-file "${REPO_ROOT}/hack/testing/conformance/report.jq" | tee "${OUT}/report.txt"
  if [[ -n $(conformance::compare --from-file "${REPO_ROOT}/hack/testing/conformance/regressions.jq") ]]; then
    log::die "some specs did not run, or failed only on a patched cluster"
  fi
}

(( $# == 0 )) || log::die "unexpected argument '$1'; to select specs, set FOCUS"
main
