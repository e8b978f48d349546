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

# Scans the source of the release binaries and of the client module with govulncheck. The script
# lists every reachable vulnerability, and fails if one of them has a fixed version. It uses the
# latest database from the module proxy, so it can start failing without any change to this
# repository.
#
# govulncheck skips the Kubernetes modules themselves, because they have no version in the composed
# tree. For those modules, follow upstream's security advisories and patch releases.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
TREE=${TREE:-${REPO_ROOT}/_output/tree}
BINARIES=(kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubeadm kubectl kubectl-convert)

deps::require jq
"${REPO_ROOT}/hack/build.sh" govulncheck
database=$(GOFLAGS='' go -C / mod download -json golang.org/x/vulndb@latest | jq --raw-output .Dir)
log::step "vulnerability database version: ${database##*@}"

# vulnerabilities::scan prints govulncheck's JSON report for the packages in the directory $1. It
# uses the release toolchain, because the standard library is scanned too.
vulnerabilities::scan() {
  log::step "scanning $1" >&2
  GOTOOLCHAIN=$(version::toolchain) "${GO_OUT}/govulncheck" -C "$1" -db="file://${database}/data/osv" -format=json "${@:2}"
}

found=$(
  { vulnerabilities::scan "${TREE}" "${BINARIES[@]/#/./cmd/}" && vulnerabilities::scan "${REPO_ROOT}/client" ./...; } |
    jq --raw-output --slurp '
      (map(.osv // empty | {key: .id, value: .summary}) | from_entries) as $summaries |
      map(.finding // empty | select(.trace[0].function)) | unique_by(.osv, .trace[0].module)[] |
      "\(.osv) \(.trace[0].module)@\(.trace[0].version), fixed in \(.fixed_version // "none"): \($summaries[.osv])"'
)
[[ -z ${found} ]] || echo "${found}"
fixable=$(grep --count ', fixed in v' <<<"${found}" || true)
log::step "$(grep --count . <<<"${found}" || true) reachable vulnerabilities, ${fixable} with a fixed version"
(( fixable == 0 )) || log::die "upgrade the modules above; see \"Override a dependency\" in docs/development/bump.md"
