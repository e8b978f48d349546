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

# Tests pod operations under version skew, for hack/testing/lifecycle/run.sh.

OTHER_IMAGE=registry.k8s.io/e2e-test-images/agnhost:2.66.1

# skew::container prints the JSON for a container named $1 that logs the time every second.
skew::container() {
  printf '{"name": "%s", "image": "%s", ' "$1" "${IMAGE}"
  printf '"command": ["sh", "-c", "trap exit TERM; while date; do sleep 1; done"], '
  printf '"resources": {"requests": {"cpu": "10m"}}}'
}

# skew::pod creates pod $1 on node $2.
skew::pod() {
  kubectl create -f - >/dev/null <<END
{"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "$1"},
 "spec": {"nodeName": "$2", "containers": [$(skew::container main)]}}
END
  kubectl wait --for=condition=Ready "pod/$1" --timeout=120s >/dev/null
}

skew::add() {
  kubectl patch pod "$1" --subresource=dynamic --patch "{\"spec\": {\"containers\": [$(skew::container "$2")]}}"
}

skew::remove() {
  # shellcheck disable=SC2016 # $patch is a strategic merge patch directive.
  kubectl patch pod "$1" --subresource=dynamic \
    --patch "{\"spec\": {\"containers\": [{\"name\": \"$2\", \"\$patch\": \"delete\"}]}}"
}

# skew::status_matches succeeds if the status of container $2 in pod $1 matches jq expression $3.
skew::status_matches() {
  kubectl get pod "$1" -o json | jq --exit-status --arg name "$2" ".status |
    .containerStatuses + (.ephemeralContainerStatuses // []) | any(.name == \$name and ($3))"
}

# skew::use_upstream_features tests exec, logs and resize on container $2 of pod $1, and adds an
# ephemeral container. None of these operations requires Dynamic Containers.
skew::use_upstream_features() {
  local cpu=$((RANDOM % 50 + 11))m debugger=debugger-${RANDOM} container
  kubectl exec "$1" --container="$2" -- true
  kubectl logs "$1" --container="$2" --tail=1 | grep --quiet .
  container="{\"name\": \"$2\", \"resources\": {\"requests\": {\"cpu\": \"${cpu}\"}}}"
  kubectl patch pod "$1" --subresource=resize --patch "{\"spec\": {\"containers\": [${container}]}}" >/dev/null
  eventually skew::status_matches "$1" "$2" ".resources.requests.cpu == \"${cpu}\""
  container="{\"name\": \"${debugger}\", \"image\": \"${IMAGE}\", \"command\": [\"true\"]}"
  kubectl patch pod "$1" --subresource=ephemeralcontainers \
    --patch "{\"spec\": {\"ephemeralContainers\": [${container}]}}" >/dev/null
  eventually skew::status_matches "$1" "${debugger}" .state.terminated
}

# skew::check tests pod operations on node $3. Adding a container must succeed only if both the
# control plane (variant $1) and the kubelet (variant $2) enable the feature.
skew::check() {
  local message expected
  case "$1 $2" in
    "on on") expected="yes" ;;
    "on "*) expected="pod update requires features DynamicContainers which are not available on node \"$3\"" ;;
    *) expected="the server could not find the requested resource" ;;
  esac
  log::step "  $3: pod operations with control plane $1, kubelet $2"
  # Start with the new pod, whose readiness shows that a restarted kubelet has loaded its pods.
  skew::pod new "$3"
  skew::use_upstream_features app main
  skew::use_upstream_features new main
  if message=$(skew::add new added 2>&1); then
    eventually skew::status_matches new added .state.running
    skew::remove new added >/dev/null
    eventually skew::status_matches new added .state.terminated
    message=yes
  fi
  [[ ${message} == *"${expected}" ]] ||
    log::die "control plane $1, kubelet $2: adding a container: got '${message}', expected '${expected}'"
  skew::status_matches new main ".restartCount == 0" >/dev/null ||
    log::die "control plane $1, kubelet $2: a container was restarted"
  kubectl set image pod/new "main=${OTHER_IMAGE}" >/dev/null
  eventually skew::status_matches new main ".image == \"${OTHER_IMAGE}\" and .state.running and .restartCount == 1"
  kubectl delete pod new --timeout=60s >/dev/null
}
