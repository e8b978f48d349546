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

# Packs kubectl dynamic for krew, the package manager for plugins of kubectl: an archive for
# each platform, and the manifest dynamic.yaml, in _output/krew.
#
# Usage: hack/krew.sh [url]
#
# The URL is that of the directory from which the archives will be served. Without one, the
# manifest is for a local installation:
#
#   kubectl krew install --manifest=_output/krew/dynamic.yaml --archive=_output/krew/kubectl-dynamic-linux-amd64.tar.gz
#
# Environment:
#   PLATFORMS   such as "linux/amd64 darwin/arm64" (that of this machine)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

KREW_OUT=${REPO_ROOT}/_output/krew
URL=${1:-file://${KREW_OUT}}
PLATFORMS=${PLATFORMS:-$(go env GOOS)/$(go env GOARCH)}
VERSION=$(version::default)
# Krew does not count what is after a plus sign, and would never upgrade to the next one.
VERSION=${VERSION/+/-}

cd "${REPO_ROOT}"
go run ./hack/tree compose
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
  shortDescription: Add containers to running pods, and remove them
  description: |
    Runs commands in containers of their own in running pods, adds, lists,
    replaces and removes containers. The rest of the pod goes on as it is.
  caveats: |
    The cluster needs the feature gate DynamicContainers.
  platforms:
END
for platform in ${PLATFORMS}; do
  os=${platform%/*} arch=${platform#*/} bin=kubectl-dynamic
  [[ ${os} != windows ]] || bin+=.exe
  archive=kubectl-dynamic-${os}-${arch}.tar.gz
  GO_OUT=${KREW_OUT}/${os}-${arch} GOTAGS=notest GOOS=${os} GOARCH=${arch} "${REPO_ROOT}/hack/build.sh" kubectl-dynamic
  cp "${REPO_ROOT}/LICENSE" "${KREW_OUT}/${os}-${arch}"
  # The same commit and the same Go give the same bytes: krew refuses archives with another checksum.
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
log::step "packed into ${KREW_OUT}"
