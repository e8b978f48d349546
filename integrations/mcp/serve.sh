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

# Creates the warm pool in kubectl's current namespace, and runs the MCP server on stdio with the
# permissions of the pool's service account. The credentials are valid for 24 hours.
#
# Usage: serve.sh [flag of the server...]

set -o errexit -o nounset -o pipefail

dir=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
binary=${dir}/../../_output/bin/mcp

# Only the server may use stdin and stdout.
{
  go build -C "${dir}" -o "${binary}" .
  kubectl apply -f "${dir}/pool.yaml"
  token=$(kubectl create token mcp --duration=24h)
  kubeconfig=$(kubectl config view --minify --flatten -o json |
    token=${token} jq '.users[0].user = {token: env.token}')
} </dev/null >&2

KUBECONFIG=/dev/fd/3 exec "${binary}" --image=registry.k8s.io/e2e-test-images/busybox:1.37.0-2 "$@" \
  3< <(echo "${kubeconfig}")
