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

# Imports images into containerd from archives, because there may be no registry.

# images::list prints "<short name> <full name>" for every image archive.
images::list() {
  local archive
  for archive in "${IMAGES_DIR}"/*.tar; do
    if [[ -f ${archive} ]]; then
      echo "$(basename "${archive}" .tar) $(tar -xOf "${archive}" manifest.json | sed 's/.*"RepoTags":\["\([^"]*\)".*/\1/')"
    fi
  done
}

# images::import imports the archives that changed since they were imported.
images::import() {
  local archive stamp
  uses_local_runtime || { log::step "skipping image import for the external container runtime ${CONTAINER_RUNTIME_ENDPOINT}"; return 0; }
  mkdir -p "${RUN_DIR}/images"
  for archive in "${IMAGES_DIR}"/*.tar; do
    [[ -f ${archive} ]] || { log::warn "no images in ${IMAGES_DIR}, so pods must pull from a registry; to build the images, run: hack/build.sh images"; return 0; }
    stamp=${RUN_DIR}/images/$(basename "${archive}")
    if [[ $(stat -c '%s %Y %i' "${archive}") != "$(cat "${stamp}" 2>/dev/null)" ]]; then
      ctr images import "${archive}" >>"${LOG_DIR}/images.log" 2>&1 ||
        log::die "could not import ${archive}: $(tail -n 3 "${LOG_DIR}/images.log")"
      stat -c '%s %Y %i' "${archive}" >"${stamp}"
    fi
  done
}
