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

# Builds images from Debian's packages, without a registry or a container engine.

# image::debian writes a Debian system to $1, which is a directory unless it ends with .tar. The
# system has the comma-separated packages $4 of the release $3, and their dependencies. If the
# variant $2 is 'extract', no install script runs. If it is 'minbase', the system is complete.
image::debian() {
  local next=${1%.tar}.next
  if [[ $1 == *.tar ]]; then
    next+=.tar
  fi
  rm -rf --one-file-system "${next}"
  logged "${1%.tar}.log" mmdebstrap --variant="$2" --include="$4" "$3" "${next}" http://deb.debian.org/debian
  mv "${next}" "$1"
}

# image::write writes the docker-archive $1. $2 is the image's name, and $3 is its configuration as
# JSON. The remaining arguments are the layers, which must be in the current directory.
image::write() {
  sha256sum "${@:4}" | jq --raw-input --null-input --arg arch "$(go env GOARCH)" --argjson config "$3" \
    --from-file "${REPO_ROOT}/hack/lib/image-config.jq" >config.json
  jq --null-input --compact-output --arg name "$2" \
    '[{Config: "config.json", RepoTags: [$name], Layers: $ARGS.positional}]' --args "${@:4}" >manifest.json
  tar --dereference -cf "$1.next" manifest.json config.json "${@:4}"
  mv "$1.next" "$1"
  log::step "wrote $1"
}
