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

# Compares the benchmark results of this checkout with those of other builds. The builds take turns,
# each time on a new local cluster, so that a change in the machine's speed affects all of them.
# benchstat then prints one comparison for each other build.
#
# Usage: hack/bench/compare.sh <build>... [--<test/dynamic_perf flag>=<value>...]
#
# A build is 1.38, or a directory of Kubernetes binaries. The binaries that the directory lacks come
# from this checkout, and so do etcd and the container runtime.
#
# Environment:
#   ROUNDS             how often to measure each build (default and minimum: 6)
#   UPSTREAM_VERSION   the release that 1.38 stands for; see hack/testing/compatibility.sh
#
# Writes _output/bench/<run>/comparison.txt. benchstat's input for a build is <build>/results.txt,
# and the report and the log of a round are in <build>/<round>.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/upstream.sh"

OUT=${REPO_ROOT}/_output/bench/$(date +%Y%m%d-%H%M%S)
ROUNDS=${ROUNDS:-6}
# BUILDS names the directories in OUT. The first one is this checkout.
BUILDS=()
FLAGS=()

# add_build adds the build $1, whose Kubernetes binaries are in the directory $2.
add_build() {
  # benchstat gives some characters a meaning.
  local name=${1//[^[:alnum:].]/_} binary found=()
  while [[ -e ${OUT}/${name} ]]; do
    name+=+
  done
  for binary in "${UPSTREAM_COMPONENTS[@]}"; do
    if [[ -x $2/${binary} ]]; then
      found+=("${binary}")
    fi
  done
  (( ${#found[@]} > 0 )) ||
    log::die "'$2' is neither 1.38 nor a directory with one of: ${UPSTREAM_COMPONENTS[*]}"
  mkdir -p "${OUT}/${name}/bin"
  ln -s "${GO_OUT}"/* "${OUT}/${name}/bin"
  # Use copies, so that a rebuild does not change a comparison in progress.
  cp --remove-destination "${UPSTREAM_COMPONENTS[@]/#/${GO_OUT}/}" "${OUT}/${name}/bin"
  for binary in "${found[@]}"; do
    cp "$2/${binary}" "${OUT}/${name}/bin"
  done
  BUILDS+=("${name}")
  log::step "build ${name}: ${found[*]} from $2"
}

# measure runs round $2 of the build $1.
measure() {
  local dir=${OUT}/$1/$2
  mkdir -p "${dir}"
  GO_OUT=${OUT}/$1/bin BENCH_OUT=${dir} "${REPO_ROOT}/hack/bench/run.sh" "${FLAGS[@]}" >"${dir}/log" 2>&1 ||
    log::die "round $2 of $1 failed; see ${dir}/log"
  [[ -s ${dir}/summary.txt ]] || log::die "the scenarios have no summary; --scenarios must include a default one"
  cat "${dir}/summary.txt" >>"${OUT}/$1/results.txt"
  sed -n "s/^Note: /Note on round $2 of $1: /p" "${dir}/log" | tee --append "${OUT}/notes.txt"
}

others=()
for argument in "$@"; do
  if [[ ${argument} == -* ]]; then FLAGS+=("${argument}"); else others+=("${argument}"); fi
done
(( ${#others[@]} > 0 )) || log::die "name a build, as in: make bench-compare WITH=1.38, or WITH=<directory>"
# With fewer samples, benchstat has no confidence interval.
if [[ ! ${ROUNDS} =~ ^[1-9][0-9]*$ ]] || (( ROUNDS < 6 )); then
  log::die "ROUNDS must be a number of at least 6, not '${ROUNDS}'"
fi
deps::built benchstat dynamic_perf
"${GO_OUT}/dynamic_perf" --check-flags "${FLAGS[@]}"
if cluster::exists; then
  log::die "the local cluster is running, but the comparison starts its own; run: make down"
fi

trap 'rm -rf "${OUT}"/*/bin' EXIT
# hack/bench/run.sh stops its cluster, and must not be reported as a failed round.
trap 'exit 130' INT
add_build this "${GO_OUT}"
for other in "${others[@]}"; do
  if [[ ${other} == 1.38 ]]; then
    upstream::build "${UPSTREAM_COMPONENTS[@]}"
    add_build 1.38 "${UPSTREAM}/bin"
  else
    add_build "$(basename "$(realpath --canonicalize-missing "${other}")")" "${other}"
  fi
done

count=${#BUILDS[@]} began=${SECONDS}
for (( turn = 0; turn < ROUNDS * count; turn++ )); do
  # Each round begins with the next build.
  round=$((turn / count + 1)) build=${BUILDS[(turn + turn / count) % count]} remaining=''
  if (( turn > 0 )); then
    remaining=", about $(( (SECONDS - began) * (ROUNDS * count - turn) / turn / 60 + 1 )) min remaining"
  fi
  log::step "round ${round} of ${ROUNDS}: ${build}${remaining}"
  measure "${build}" "${round}"
done

for build in "${BUILDS[@]:1}"; do
  echo
  # The rows overlap, so their geometric mean has no meaning.
  "${GO_OUT}/benchstat" "${build}=${OUT}/${build}/results.txt" "this=${OUT}/this/results.txt" |
    grep --invert-match ^geomean
done | cat - "${OUT}/notes.txt" | tee "${OUT}/comparison.txt"
echo
log::step "'~' means no significant difference; the results are in ${OUT}"
