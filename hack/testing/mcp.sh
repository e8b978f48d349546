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

# Has a coding agent work through the MCP server, with the official Python SDK and with images from
# Debian's packages. If the local cluster is not running, the script starts it and stops it
# afterward.
#
# Usage: hack/testing/mcp.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"
source "${REPO_ROOT}/hack/lib/image.sh"

(( $# == 0 )) || log::die "unexpected argument '$1'; this suite takes neither WHAT nor FLAGS"

OUT=${REPO_ROOT}/_output/mcp
NAMESPACE=test-mcp-${RANDOM}

# load_image gives the node the image localhost/$1:trixie, which has a shell and the packages $2.
load_image() (
  cd "${OUT}"
  if [[ ! -f $1.tar ]]; then
    image::debian debian.tar extract trixie "base-files,coreutils,dash,sed,$2"
    # pip needs this file, which an install script would create.
    tar --append --file=debian.tar --directory=/ ./etc/ssl/certs/ca-certificates.crt
    image::write "$1.tar" "localhost/$1:trixie" '{"Env": ["PATH=/usr/bin"]}' debian.tar
  fi
  cluster::ctr images import "$1.tar" >/dev/null
)

mkdir -p "${OUT}"
python::venv "${OUT}/python"
"${OUT}/python/bin/pip" install --quiet --no-compile mcp==2.4.1
cluster::use
load_image developer git,python3-venv
load_image redis redis-server

# The server uses the current namespace.
install --mode=600 "${KUBECONFIG}" "${OUT}/kubeconfig"
(
  export KUBECONFIG=${OUT}/kubeconfig PATH=${GO_OUT}:${PATH}
  kubectl create namespace "${NAMESPACE}"
  trap 'kubectl delete namespace "${NAMESPACE}" --wait=false' EXIT
  kubectl config set-context --current --namespace="${NAMESPACE}"
  "${OUT}/python/bin/python3" "${REPO_ROOT}/integrations/e2e/coding_agent.py" \
    "${REPO_ROOT}/integrations/mcp/serve.sh" --image=localhost/{developer,redis}:trixie
)
