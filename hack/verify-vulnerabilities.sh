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

# Scans the release binaries with govulncheck and fails on any vulnerable function that is not
# listed in hack/known-vulnerabilities.txt. The script uses the latest database from the module
# proxy, so it can start failing without any change to this repository.
#
# Usage: hack/verify-vulnerabilities.sh [binary...]

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
KNOWN=${REPO_ROOT}/hack/known-vulnerabilities.txt
WORK=${REPO_ROOT}/_output/vulnerabilities
BINARIES=(kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubeadm kubectl kubectl-convert kubectl-dynamic)

deps::require jq
"${REPO_ROOT}/hack/build.sh" govulncheck
# Build with the release toolchain, because the standard library is scanned too. Do not strip the
# binaries, because govulncheck needs their symbols.
GOTOOLCHAIN=$(version::toolchain) GOTAGS=notest GO_OUT=${WORK} STRIP=false "${REPO_ROOT}/hack/build.sh" "${@:-${BINARIES[@]}}"
database=$(cd "${WORK}" && GOFLAGS='' go mod download -json golang.org/x/vulndb@latest | jq --raw-output .Dir)
log::step "vulnerability database version: ${database##*@}"

found=$(
  for binary in "${@:-${BINARIES[@]}}"; do
    "${GO_OUT}/govulncheck" -db="file://${database}/data/osv" -mode=binary -format=json "${WORK}/${binary}" || exit
  done | jq --raw-output --slurp '
    (map(.osv // empty | {key: .id, value: .summary}) | from_entries) as $summaries |
    map(.finding // empty | select(.trace[0].function)) | group_by(.osv, .trace[0].module == "stdlib")[] | .[0] |
    "\(.osv) \(.trace[0].module)@\(.trace[0].version), fixed in \(.fixed_version // "none"): \($summaries[.osv])"'
)
# An ID can cover both a module and its copy in the standard library. Always report the standard
# library finding, because upgrading Go fixes it.
new=$(awk 'NR == FNR { known[$1]; next } !($1 in known) || $2 ~ /^stdlib@/' "${KNOWN}" - <<<"${found}")
log::step "$(grep --count . <<<"${found}" || true) vulnerabilities, $(grep --count . <<<"${new}" || true) of them not listed in ${KNOWN#"${REPO_ROOT}/"}"
if [[ -n ${new} ]]; then
  echo "${new}"
  exit 1
fi
