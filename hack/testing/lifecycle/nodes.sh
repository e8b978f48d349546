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

# Operates and inspects the kind nodes of hack/testing/lifecycle/run.sh.

# node::shell runs the commands $2 on node $1, and answers kubeadm's confirmation prompt.
node::shell() {
  # A kind node fails kubeadm's check of the kernel and of cgroups, so kind skips that check too.
  # shellcheck disable=SC2016 # Expanded by the node's shell.
  local wrapper='kubeadm() {
    case "$*" in
      *"phase control-plane"*) command kubeadm "$@" ;;
      *) command kubeadm "$@" --ignore-preflight-errors=SystemVerification ;;
    esac
  }'
  docker exec --interactive --workdir=/root --env=REGISTRY --env=JOIN_COMMAND "$1" \
    timeout --verbose 15m bash -o errexit -o nounset -o pipefail -c "${wrapper}"$'\n'"$2" <<<y
}

node::address() {
  docker inspect --format='{{.NetworkSettings.Networks.kind.IPAddress}}' "$1"
}

# node::remove takes node $1 out of the cluster, so that it can join again.
node::remove() {
  logged "${OUT}/drain.log" kubectl drain "$1" --ignore-daemonsets --timeout=5m
  # The CNI configuration has the node's pod CIDR, which changes.
  logged "${OUT}/reset.log" node::shell "$1" 'kubeadm reset --force; rm -f /etc/cni/net.d/*'
  kubectl delete node "$1" >/dev/null
}

# node::join_command prints the command that joins node $1. kubeadm cannot detect the address of an
# isolated node, so each command gets an address from a flag or from kind's configuration.
node::join_command() {
  local kubeadm=(docker exec "${FIRST_CONTROL_PLANE}" kubeadm) endpoint=${FIRST_CONTROL_PLANE}:6443 token key
  token=$("${kubeadm[@]}" token list --output='jsonpath={.token}{" "}{.usages}{"\n"}' | awk '/signing/ { print $1 }')
  printf 'kubeadm join %s --token=%s --discovery-token-unsafe-skip-ca-verification' "${endpoint}" "${token}"
  if [[ $1 == "${SECOND_CONTROL_PLANE}" ]]; then
    key=$("${kubeadm[@]}" init phase upload-certs --upload-certs --config=/kind/kubeadm.conf \
      2>"${OUT}/upload-certs.log" | tail -n 1)
    printf ' --control-plane --certificate-key=%s --apiserver-advertise-address=%s' "${key}" "$(node::address "$1")"
  fi
}

# node::use_both_api_servers lets the kubelet of node $1 fail over between the API servers. That
# stands in for a load balancer, whose image kind would have to pull.
node::use_both_api_servers() {
  local node
  for node in "${CONTROL_PLANES[@]}"; do
    node::shell "$1" "echo $(node::address "${node}") ${FIRST_CONTROL_PLANE} >>/etc/hosts"
  done
}

# node::with_api_server runs a command against the API server on node $1.
node::with_api_server() {
  sed "s|server: .*|server: https://$(node::address "$1"):6443|" "${KUBECONFIG}" >"${OUT}/$1.kubeconfig"
  KUBECONFIG=${OUT}/$1.kubeconfig "${@:2}"
}

# node::version prints the version of the variant $1: upstream, off or on.
node::version() {
  if [[ $1 == upstream ]]; then version::upstream; else cat "${OUT}/workstation/kubernetes/version"; fi
}

# node::metrics_report succeeds if the metrics on stdin report the feature gate $1 as $2: on, off,
# or upstream if the component does not know the gate.
node::metrics_report() {
  awk -v metric="kubernetes_feature_enabled{name=\"$1\"" -v expected="$2" '
    BEGIN { state = "upstream" }
    index($1, metric) == 1 { state = $2 ? "on" : "off" }
    END { print "got", state; exit state != expected }'
}

# node::gate_is succeeds if the metrics at the API server's path $1 report the gate $2 as $3.
node::gate_is() {
  kubectl get --raw "$1" | node::metrics_report "$2" "$3"
}

# node::images_are succeeds if the control plane on node $1 is ready, and has the image tag $2.
node::images_are() {
  kubectl get pods --namespace=kube-system kube-{apiserver,controller-manager,scheduler}-"$1" -o json |
    jq --exit-status --arg tag ":$2" 'all(.items[].status.containerStatuses[0]; .ready and (.image | endswith($tag)))'
}

# node::expect_control_plane waits until the control plane on node $1 is the variant $2.
node::expect_control_plane() {
  eventually node::images_are "$1" "$(node::version "$2" | tr + _)"
  node::with_api_server "$1" eventually node::gate_is /metrics DynamicContainers "$2"
  node::with_api_server "$1" eventually node::gate_is /metrics "${OPERATOR_GATE}" on
}

node::kubelet_is() {
  kubectl get node "$1" -o json | jq --exit-status --arg version "$(node::version "$2")" --arg variant "$2" \
    --from-file "${REPO_ROOT}/hack/testing/lifecycle/kubelet-is.jq"
}

# node::expect_kubelet waits until the kubelet on node $1 is the variant $2.
node::expect_kubelet() {
  eventually node::kubelet_is "$1" "$2"
  eventually node::gate_is "/api/v1/nodes/$1/proxy/metrics" "${OPERATOR_GATE}" on
  kubectl wait --for=condition=Ready "node/$1" --timeout=2m >/dev/null
}

# node::lower_image_threshold puts node $1 above its threshold for image garbage collection. kind
# pins its own images, so this function unpins busybox, whose deletion proves a collection.
node::lower_image_threshold() {
  logged "${OUT}/image-threshold.log" node::shell "$1" "
    digest=\$(ctr --namespace=k8s.io images list name==${IMAGE} | awk 'NR == 2 { print \$3 }')
    ctr --namespace=k8s.io images list --quiet target.digest==\${digest} |
      xargs -I NAME ctr --namespace=k8s.io images label NAME io.cri-containerd.pinned=
    sed -i 's/$/ --image-gc-high-threshold=1 --image-gc-low-threshold=0/' /etc/default/kubelet
    systemctl restart kubelet"
}

# node::wait_for_image_collection waits until the kubelet on node $1 has deleted every image that it
# can. The kubelet tries every five minutes, and reports a failure, because the disk is never empty.
node::wait_for_image_collection() {
  log::step "  $1: waiting for image garbage collection"
  logged "${OUT}/image-collection.log" node::shell "$1" "
    until journalctl --quiet --unit=kubelet --grep='Image garbage collection failed.*freed [1-9]'; do
      sleep 2
    done
    ! crictl inspecti ${IMAGE}"
}
