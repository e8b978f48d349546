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

# Tests version skew between the control plane and the kubelet. Each can be unpatched ("upstream"),
# patched with the feature gates disabled ("off"), or patched with the feature gates enabled ("on").
#
# The script creates a kind cluster and deletes it afterward. One node starts from the unpatched
# image kindest/node:upstream. The script then replaces one component at a time while pods keep
# running.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"

UPSTREAM_OUT=${REPO_ROOT}/_output/upstream/bin
OUT=${TEST_OUT}/skew
export KUBECONFIG=${OUT}/kubeconfig PATH=${GO_OUT}:${PATH}
CONTROL_PLANE=skew-control-plane
GATES=DynamicContainers=true
OTHER_IMAGE=registry.k8s.io/e2e-test-images/agnhost:2.66.1

# skew::tag prints the image tag for variant $1: upstream, off or on.
skew::tag() {
  local bin=${GO_OUT}
  if [[ $1 == upstream ]]; then
    bin=${UPSTREAM_OUT}
  fi
  "${bin}/kubeadm" version --output=short | tr + _
}

# skew::control_plane replaces the control plane with variant $1: upstream, off or on.
skew::control_plane() {
  local gates_line=
  log::step "control plane: $1"
  if [[ $1 == on ]]; then
    gates_line="\n    - --feature-gates=${GATES}"
  fi
  # Avoid 'sed -i', because the kubelet would read its temporary file as a static pod manifest.
  # shellcheck disable=SC2016 # Expanded by the node's shell.
  docker exec "${CONTROL_PLANE}" bash -o errexit -c '
    cd /etc/kubernetes
    for name in kube-controller-manager kube-scheduler kube-apiserver; do
      sed "s#image: .*#image: registry.k8s.io/${name}:$1#; /--feature-gates=/d; s#^    - kube-apiserver\$#&$2#" \
        manifests/${name}.yaml >next
      mv next manifests/${name}.yaml
    done' bash "$(skew::tag "$1")" "${gates_line}"
  eventually skew::control_plane_is "$1"
  kubectl wait --for=condition=Ready node --all --timeout=120s >/dev/null
}

skew::control_plane_is() {
  local metrics state
  metrics=$(kubectl get --raw /metrics) || return 1
  case "$(awk '/^kubernetes_feature_enabled\{name="DynamicContainers"/ { print $2 }' <<<"${metrics}")" in
    0) state=off ;;
    1) state=on ;;
    *) state=upstream ;;
  esac
  [[ ${state} == "$1" ]]
}

# skew::kubelet replaces the kubelet on node $1 with variant $2: upstream, off or on.
skew::kubelet() {
  local bin=${GO_OUT} gates=
  log::step "kubelet on $1: $2"
  if [[ $2 == upstream ]]; then
    bin=${UPSTREAM_OUT}
  fi
  if [[ $2 == on ]]; then
    gates="--feature-gates=${GATES}"
  fi
  docker cp "${bin}/kubelet" "$1:/usr/bin/next" >/dev/null
  # shellcheck disable=SC2016 # Expanded by the node's shell.
  docker exec "$1" bash -o errexit -c '
    systemctl stop kubelet
    mv /usr/bin/next /usr/bin/kubelet
    sed -i "s/ *--feature-gates=[^ ]*//; s/\$/ $1/" /etc/default/kubelet
    systemctl start kubelet' bash "${gates}"
  eventually skew::kubelet_is "$1" "$2"
  kubectl wait --for=condition=Ready "node/$1" --timeout=120s >/dev/null
}

skew::kubelet_is() {
  local node version
  version=$(skew::tag "$2") node=$(kubectl get node "$1" -o json) || return 1
  jq --exit-status --arg version "${version/_/+}" --arg variant "$2" \
    --from-file "${REPO_ROOT}/hack/skew/kubelet-is.jq" <<<"${node}"
}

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

# skew::containers prints the name, restart count and ID of each running container in pod $1.
skew::containers() {
  kubectl get pod "$1" -o json |
    jq --compact-output '[.status.containerStatuses[] | select(.state.running) | [.name, .restartCount, .containerID]]'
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
# control plane (variant $1) and the kubelet (variant $2) enable the feature. The function appends
# the result to table.md.
skew::check() {
  local message expected
  case "$1 $2" in
    "on on") expected="yes" ;;
    "on "*) expected="pod update requires features DynamicContainers which are not available on node \"$3\"" ;;
    *) expected="the server could not find the requested resource" ;;
  esac
  skew::pod new "$3"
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
  printf '| %s | %s | %s |\n' "$1" "$2" "${message#Error from server }" >>"${OUT}/table.md"
}

skew::up() {
  local unpatched=$1 images
  FEATURE_GATES='' NODES=3 NODE_IMAGES="${KIND_IMAGE} ${KIND_IMAGE} ${KIND_UPSTREAM_IMAGE}" \
    "${REPO_ROOT}/hack/kind.sh" up &
  eventually kind::has_booted "${unpatched}"
  # The kube-proxy DaemonSet uses the control plane's image tag. Give the unpatched node's
  # kube-proxy image that tag.
  eventually docker exec "${unpatched}" ctr --namespace=k8s.io images tag \
    "registry.k8s.io/kube-proxy:$(skew::tag upstream)" "registry.k8s.io/kube-proxy:$(skew::tag on)"
  wait $! || exit 1
  images=$(printf "registry.k8s.io/%s:$(skew::tag upstream) " kube-apiserver kube-controller-manager kube-scheduler)
  # Without --local, the archive may be truncated.
  # shellcheck disable=SC2086 # Split into one argument per image.
  docker exec "${unpatched}" ctr --namespace=k8s.io images export --local - ${images} |
    docker exec --interactive "${CONTROL_PLANE}" ctr --namespace=k8s.io images import --local - >/dev/null
}

main() {
  local node=skew-worker2 control=on kubelet=upstream containers='' step
  "${REPO_ROOT}/hack/kind-image.sh"
  "${REPO_ROOT}/hack/kind-image.sh" upstream
  # Set KIND_DIR only now, because hack/kind-image.sh caches its state in the default KIND_DIR.
  export DYNAMIC_CLUSTER_NAME=skew KIND_DIR=${OUT} ISOLATED=true
  "${REPO_ROOT}/hack/kind.sh" down >/dev/null
  trap '"${REPO_ROOT}/hack/kind.sh" down' EXIT
  skew::up "${node}"
  rm -f "${OUT}/table.md"

  # A patched node must work while another node is unpatched.
  skew::control_plane on
  skew::kubelet skew-worker on
  skew::check on on skew-worker

  skew::pod old "${node}"
  containers=$(skew::containers old)
  # Cover every "<control plane> <kubelet>" pair, replacing one component at a time. The sequence
  # starts and finishes with an upgrade.
  for step in "on upstream" "on on" "on off" "off off" "off on" "off upstream" \
    "upstream upstream" "upstream off" "upstream on" "on on"; do
    if [[ ${control} != "${step% *}" ]]; then
      skew::control_plane "${step% *}"
    fi
    if [[ ${kubelet} != "${step#* }" ]]; then
      skew::kubelet "${node}" "${step#* }"
    fi
    read -r control kubelet <<<"${step}"
    skew::check "${control}" "${kubelet}" "${node}"
    skew::use_upstream_features old main
    [[ $(skew::containers old) == "${containers}" ]] ||
      log::die "control plane ${control}, kubelet ${kubelet}: the containers of pod 'old' changed:" \
        "got $(skew::containers old), expected ${containers}"
    if [[ ${step} == "on on" && ${containers} != *added* ]]; then
      # For the remaining steps, the pod has an added container and a removed container.
      skew::add old added >/dev/null
      skew::add old removed >/dev/null
      eventually skew::status_matches old removed .state.running
      skew::remove old removed >/dev/null
      eventually skew::status_matches old removed .state.terminated
      containers=$(skew::containers old)
    fi
  done
  # After the feature is enabled again, the pod must report the removed container's status.
  eventually skew::status_matches old removed .state.terminated
  kubectl delete pod old --timeout=60s >/dev/null
  log::step "passed"
  cat "${OUT}/table.md"
}

main
