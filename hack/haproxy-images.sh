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

# Builds the images localhost/haproxy:2.6 and localhost/haproxy:3.0 from the packages of Debian 12
# and 13, for docs/tasks/upgrade-sidecar.md and its tests. The clusters import them together with
# the other images. To update the packages, delete _output/images/haproxy-*.tar.
#
# Usage: hack/haproxy-images.sh
#
# Environment:
#   IMAGES_OUT   output directory (default: _output/images)

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/image.sh
source "${REPO_ROOT}/hack/lib/image.sh"

IMAGES_OUT=$(realpath -m "${IMAGES_OUT:-${REPO_ROOT}/_output/images}")
mkdir -p "${IMAGES_OUT}"
work=$(mktemp -d)
trap 'rm -rf "${work}"' EXIT
cd "${work}"

for release in bookworm:2.6 trixie:3.0; do
  version=${release#*:}
  archive=${IMAGES_OUT}/haproxy-${version}.tar
  [[ ! -f ${archive} ]] || continue
  log::step "downloading HAProxy ${version} from Debian ${release%:*}"
  image::debian debian.tar "${release%:*}" base-files,haproxy
  # Every cluster imports the image, so omit the documentation and the install scripts' interpreter.
  tar --list --file=debian.tar | grep -E '^\./usr/share/|perl' | grep -v '/$' >unused
  tar --delete --file=debian.tar --verbatim-files-from --files-from=unused
  # As in the official image, the stop signal makes HAProxy drain its connections.
  image::write "${archive}" "localhost/haproxy:${version}" '{"Entrypoint": ["/usr/sbin/haproxy"], "StopSignal": "SIGUSR1"}' debian.tar
done
