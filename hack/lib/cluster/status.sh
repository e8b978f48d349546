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

# Reports the status of the local cluster.

# cluster::status prints the status as text, or as JSON with '-o json'. It returns 3 if any
# component is not running.
cluster::status() {
  case "$*" in
    "") status::text ;;
    "-o json") status::json ;;
    *) log::die "invalid arguments '$*'; usage: status [-o json]" ;;
  esac
}

# status::processes prints "<component> <PID>" for each component. The PID is empty if the component
# is not running.
status::processes() {
  local name
  for name in $(components); do
    echo "${name} $(daemon::pid "${name}" || true)"
  done
}

status::text() {
  local name pid result=0
  [[ -f ${SETTINGS_FILE} ]] || { echo "the cluster is not running"; return 3; }
  while read -r name pid; do
    if [[ -n ${pid} ]]; then
      printf '%-24s running, PID %s\n' "${name}" "${pid}"
    else
      printf '%-24s not running; log: %s\n' "${name}" "${LOG_DIR}/${name}.log"
      result=3
    fi
  done < <(status::processes)
  if component_enabled kube-apiserver; then
    "${KUBECTL[@]}" get nodes --request-timeout=5s || result=3
  fi
  return "${result}"
}

# status::json does not query the API server, because tests need an immediate result even while
# components are unresponsive.
status::json() {
  deps::require jq >&2
  status::processes | jq --raw-input --null-input \
    --argjson up "$([[ -f ${SETTINGS_FILE} ]] && echo true || echo false)" \
    --arg kubeconfig "${KUBECONFIG_FILE}" --arg runtime "${CONTAINER_RUNTIME_ENDPOINT}" --arg cgroup "${CGROUP_ROOT}" \
    --arg kubelet "${KUBELET_DIR}" --arg pods "${POD_LOGS_DIR}" --arg logs "${LOG_DIR}" '
    {
      up: $up,
      nodes: 1,
      kubeconfig: $kubeconfig,
      runtimeEndpoint: $runtime,
      cgroupRoot: $cgroup,
      kubeletDir: $kubelet,
      podLogsDir: $pods,
      components: [inputs / " " | {
        name: .[0],
        state: (if .[1] == "" then "stopped" else "running" end),
        pid: (if .[1] == "" then null else .[1] | tonumber end),
        log: "\($logs)/\(.[0]).log"
      }]
    }'
  [[ -z $(cluster::dead) ]] || return 3
}
