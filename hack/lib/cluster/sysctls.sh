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

# Saves and restores the host-wide sysctls that the kubelet sets. Clusters can run concurrently and
# stop in any order, so the first cluster saves the values and the last cluster restores them.

MACHINE_SYSCTLS=(
  vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops
  kernel/keys/root_maxkeys kernel/keys/root_maxbytes
)
# A reboot clears this directory and also resets the sysctls.
SYSCTLS_DIR=/run/dynamic-containers-sysctls

# sysctls::save must be called before a cluster starts. $1 is a unique name for the cluster, such as
# its directory.
sysctls::save() {
  local name
  mkdir -p "${SYSCTLS_DIR}/clusters"
  if [[ ! -f ${SYSCTLS_DIR}/before ]]; then
    for name in "${MACHINE_SYSCTLS[@]}"; do
      echo "${name} $(<"/proc/sys/${name}")"
    done >"${SYSCTLS_DIR}/before"
  fi
  touch "${SYSCTLS_DIR}/clusters/${1//\//_}"
}

# sysctls::restore must be called after cluster $1 has stopped.
sysctls::restore() {
  local name value
  rm -f "${SYSCTLS_DIR}/clusters/${1//\//_}"
  # rmdir fails while another cluster is still registered.
  rmdir "${SYSCTLS_DIR}/clusters" 2>/dev/null || return 0
  while read -r name value; do
    if [[ $(<"/proc/sys/${name}") != "${value}" ]]; then
      echo "${value}" >"/proc/sys/${name}" || true
    fi
  done <"${SYSCTLS_DIR}/before"
  rm -rf "${SYSCTLS_DIR}"
}
