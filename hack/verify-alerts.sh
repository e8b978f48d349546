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

# Uses promtool to validate and test the alerting rules in docs/operations/monitoring, and to
# validate the dashboard queries.

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}

deps::require jq
"${REPO_ROOT}/hack/build.sh" promtool
cd "${REPO_ROOT}/docs/operations/monitoring"
"${GO_OUT}/promtool" check rules --lint-fatal alerts.yaml
"${GO_OUT}/promtool" test rules alerts_test.yaml
# promtool cannot check dashboards, so convert each query into a recording rule.
jq '{groups: [{name: "dashboard", rules: [.panels[].targets[].expr | gsub("\\$__rate_interval"; "5m")] | to_entries | map({record: "query\(.key)", expr: .value})}]}' \
  dashboard.json | "${GO_OUT}/promtool" check rules --lint-fatal
