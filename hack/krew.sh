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

# Packages kubectl dynamic for krew, the kubectl plugin manager. Writes one archive per platform and
# the manifest dynamic.yaml to _output/krew.
#
# Usage: hack/krew.sh [url]
#
# The URL is the directory that will serve the archives. Omit it to install locally:
#
#   kubectl krew install --manifest=_output/krew/dynamic.yaml \
#     --archive=_output/krew/kubectl-dynamic-linux-amd64.tar.gz
#
# Environment:
#   PLATFORMS   for example, "linux/amd64 darwin/arm64" (default: the host platform)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

KREW_OUT=${REPO_ROOT}/_output/krew
URL=${1:-file://${KREW_OUT}}
PLATFORMS=${PLATFORMS:-$(go env GOOS)/$(go env GOARCH)}
VERSION=$(version::default)
# krew ignores build metadata after a plus sign, so it would never detect an upgrade.
VERSION=${VERSION/+/-}

cd "${REPO_ROOT}"
rm -rf "${KREW_OUT}"
mkdir -p "${KREW_OUT}"
cat >"${KREW_OUT}/dynamic.yaml" <<END
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: dynamic
spec:
  version: ${VERSION}
  homepage: https://kep.k8s.io/5972
  shortDescription: Add and remove containers in running pods
  description: |
    Adds, lists, replaces and removes containers in running pods, and runs commands
    in temporary containers. The pod's other containers keep running.
  caveats: |
    The DynamicContainers feature gate must be enabled in the cluster.
  platforms:
END
for platform in ${PLATFORMS}; do
  os=${platform%/*} arch=${platform#*/} bin=kubectl-dynamic
  [[ ${os} != windows ]] || bin+=.exe
  archive=kubectl-dynamic-${os}-${arch}.tar.gz
  GO_OUT=${KREW_OUT}/${os}-${arch} GOTAGS=notest GOOS=${os} GOARCH=${arch} "${REPO_ROOT}/hack/build.sh" kubectl-dynamic
  cp "${REPO_ROOT}/LICENSE" "${KREW_OUT}/${os}-${arch}"
  # The archive must be reproducible, because krew rejects it if the checksum differs.
  tar --create --directory="${KREW_OUT}/${os}-${arch}" --format=gnu --mtime=@0 --owner=0 --group=0 --numeric-owner --mode='u=rwX,go=rX' "${bin}" LICENSE |
    gzip --no-name >"${KREW_OUT}/${archive}"
  cat >>"${KREW_OUT}/dynamic.yaml" <<END
  - selector:
      matchLabels:
        os: ${os}
        arch: ${arch}
    uri: ${URL}/${archive}
    sha256: $(sha256sum "${KREW_OUT}/${archive}" | cut -d ' ' -f 1)
    bin: ${bin}
END
done
log::step "wrote the archives and the manifest to ${KREW_OUT}"
