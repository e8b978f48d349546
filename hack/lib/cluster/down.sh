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

# Stops the local cluster and reverts its changes to the host.

# cluster::remove stops all processes and deletes everything except the logs. It kills containers
# instead of stopping them gracefully, because their state is deleted anyway. This also works if the
# cluster is unhealthy.
cluster::remove() {
  ! host::is_foreign || log::die "another cluster is running in cgroup ${CGROUP_ROOT}; stop it first: CLUSTER_DIR='$(host::owner)' hack/local-up-cluster.sh down"
  daemon::stop kube-proxy kubelet
  if ! uses_local_runtime; then
    cluster::remove_external_pods
  fi
  # kube-apiserver hangs on shutdown if etcd is unavailable.
  daemon::stop kube-scheduler kube-controller-manager kube-apiserver
  daemon::stop containerd etcd
  host::clean
  local left
  left=$(host::leftovers)
  if [[ -n ${left} ]]; then
    echo "${left}" >&2
    log::die "failed to remove the cluster resources listed above"
  fi
  local keep=(! -path "${LOG_DIR}" ! -name lock)
  [[ ${PRESERVE_ETCD} != true ]] || keep+=(! -path "${ETCD_DIR}")
  [[ ${REUSE_CERTS} != true ]] || keep+=(! -path "${CERT_DIR}")
  find "${CLUSTER_DIR}" -mindepth 1 -maxdepth 1 "${keep[@]}" -exec rm -rf --one-file-system {} +
}

# cluster::remove_external_pods removes only this cluster's pods from an external container runtime.
cluster::remove_external_pods() {
  local directory pods
  for directory in "${KUBELET_DIR}"/pods/*; do
    pods=$("${GO_OUT}/crictl" --runtime-endpoint "${CONTAINER_RUNTIME_ENDPOINT}" pods -q \
      --label "io.kubernetes.pod.uid=$(basename "${directory}")" 2>/dev/null || true)
    # shellcheck disable=SC2086 # Split into one argument per pod.
    [[ -z ${pods} ]] || "${GO_OUT}/crictl" --timeout 30s --runtime-endpoint "${CONTAINER_RUNTIME_ENDPOINT}" rmp -f ${pods} >/dev/null || true
  done
}

cluster::down() {
  if [[ ! -d ${RUN_DIR} && -z $(host::leftovers) ]]; then
    log::step "the cluster is not running"
    return 0
  fi
  log::step "stopping the cluster"
  cluster::remove
  log::step "down; the logs are in ${LOG_DIR}"
}
