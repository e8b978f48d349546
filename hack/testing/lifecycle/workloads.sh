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

# Verifies that the steps of hack/testing/lifecycle/run.sh do not disturb the cluster's workloads.

CLIENTS=(local-client remote-client)

workloads::create() {
  kubectl create -f "${REPO_ROOT}/hack/testing/lifecycle/workloads.yaml" >/dev/null
  kubectl rollout status deployment/web --timeout=5m >/dev/null
  eventually workloads::clients_reach 1
  workloads::containers >"${OUT}/containers.txt"
  workloads::configuration >"${OUT}/configuration.json"
}

# workloads::containers prints the running containers of the workloads and of kube-proxy. It asks
# the runtime, because a pod's status can be stale.
workloads::containers() {
  local node
  for node in "${FIRST_CONTROL_PLANE}" "${WORKER}"; do
    docker exec "${node}" crictl ps -o json
  done | jq --raw-output '.containers[]
    | select(.labels["io.kubernetes.pod.namespace"] == "default" or .metadata.name == "kube-proxy")
    | "\(.labels["io.kubernetes.pod.name"]) \(.metadata.name) \(.id)"' | sort
}

# workloads::configuration prints the objects that all nodes share. The DaemonSet's generation also
# reveals a change that was reverted.
workloads::configuration() {
  kubectl get --namespace=kube-system daemonset/kube-proxy configmap/{kube-proxy,kubeadm-config,kubelet-config} \
    -o json | jq '.items[] | {uid: .metadata.uid, generation: .metadata.generation, spec, data}'
}

# workloads::clients_reach succeeds if $1 pods of the Deployment have answered the recent requests
# of each client.
workloads::clients_reach() {
  local client count
  for client in "${CLIENTS[@]}"; do
    count=$(kubectl logs "${client}" --since=3s | sort --unique | grep --count '^web-') || return
    (( count == $1 )) || return
  done
}

# workloads::replace_backend replaces the Deployment's pod. If kube-proxy's rules were stale, they
# would then send requests to a pod that no longer exists.
workloads::replace_backend() {
  local old
  old=$(kubectl get pod --selector=app=web -o name)
  kubectl annotate "${old}" controller.kubernetes.io/pod-deletion-cost=-1 >/dev/null
  kubectl scale deployment/web --replicas=2 >/dev/null
  eventually workloads::clients_reach 2
  kubectl scale deployment/web --replicas=1 >/dev/null
  kubectl wait --for=delete "${old}" --timeout=2m >/dev/null
  eventually workloads::clients_reach 1
  sed -i "/^${old#pod/} /d" "${OUT}/containers.txt"
}

# workloads::verify_containers exits if a container has stopped since the last call.
workloads::verify_containers() {
  local running stopped
  running=$(workloads::containers)
  stopped=$(comm -23 "${OUT}/containers.txt" - <<<"${running}")
  [[ -z ${stopped} ]] || log::die "these containers have stopped or restarted:"$'\n'"${stopped}"
  echo "${running}" >"${OUT}/containers.txt"
}

# workloads::verify exits if a container has restarted, a request has failed, or kube-proxy or the
# shared configuration has changed.
workloads::verify() {
  local client
  workloads::verify_containers
  workloads::replace_backend
  workloads::verify_containers
  workloads::configuration | diff "${OUT}/configuration.json" - ||
    log::die "kube-proxy or a shared ConfigMap has changed"
  for client in "${CLIENTS[@]}"; do
    kubectl logs "${client}" --timestamps --prefix
  done >"${OUT}/requests.log"
  if grep --max-count=10 --before-context=1 FAILED "${OUT}/requests.log"; then
    log::die "requests through a Service have failed; see ${OUT}/requests.log"
  fi
  log::step "  no container has restarted, and all $(wc -l <"${OUT}/requests.log") requests have succeeded"
}
