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

# Defines start::<name> and the readiness check ready::<name> for each component of the local
# cluster. All components listen on loopback.

# shellcheck disable=SC2086 # User-provided flags need word splitting.

start::etcd() {
  daemon::start etcd "${GO_OUT}/etcd" --data-dir="${CLUSTER_DIR}/etcd" --unsafe-no-fsync --log-level=warn \
    --{listen,advertise}-client-urls="http://127.0.0.1:${ETCD_PORT}" \
    --listen-peer-urls="http://127.0.0.1:$((ETCD_PORT + 1))" ${ETCD_FLAGS}
}

ready::etcd() {
  daemon::http_ok "${ETCD_PORT}" /health
}

start::kube-apiserver() {
  local flags=(
    --v="${LOG_LEVEL}" --etcd-servers="http://127.0.0.1:${ETCD_PORT}"
    --bind-address=127.0.0.1 --secure-port="${API_SECURE_PORT}" --external-hostname=localhost
    --tls-cert-file="${CERT_DIR}/kube-apiserver.crt" --tls-private-key-file="${CERT_DIR}/kube-apiserver.key"
    --cert-dir="${CERT_DIR}"
    # A loopback address cannot be an endpoint of the "kubernetes" service, so host::network
    # forwards that service's traffic instead. Set an advertise address anyway. Otherwise, the API
    # server derives one from the default route and exits if there is no such route.
    --endpoint-reconciler-type=none --advertise-address="$(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")"
    --client-ca-file="${CERT_DIR}/ca.crt" --authorization-mode="Node,RBAC"
    --kubelet-client-certificate="${CERT_DIR}/kube-apiserver-kubelet-client.crt"
    --kubelet-client-key="${CERT_DIR}/kube-apiserver-kubelet-client.key"
    --kubelet-certificate-authority="${CERT_DIR}/ca.crt" --kubelet-preferred-address-types=Hostname
    --service-account-{,signing-}key-file="${CERT_DIR}/service-account.key"
    --service-account-issuer=https://kubernetes.default.svc
    --service-account-jwks-uri=https://kubernetes.default.svc/openid/v1/jwks
    --requestheader-client-ca-file="${CERT_DIR}/front-proxy-ca.crt" --requestheader-allowed-names=system:auth-proxy
    --requestheader-username-headers=X-Remote-User --requestheader-group-headers=X-Remote-Group
    --requestheader-extra-headers-prefix=X-Remote-Extra-
    --proxy-client-cert-file="${CERT_DIR}/front-proxy-client.crt"
    --proxy-client-key-file="${CERT_DIR}/front-proxy-client.key"
    --service-cluster-ip-range="${SERVICE_CLUSTER_IP_RANGE}" --allow-privileged
    --enable-admission-plugins="${ENABLE_ADMISSION_PLUGINS}" --runtime-config="${RUNTIME_CONFIG}"
    --feature-gates="${FEATURE_GATES}"
  )
  if [[ -n ${AUDIT_POLICY_FILE} ]]; then
    flags+=(--audit-policy-file="${AUDIT_POLICY_FILE}" --audit-log-path="${LOG_DIR}/kube-apiserver-audit.log")
  fi
  daemon::start kube-apiserver "${GO_OUT}/kube-apiserver" "${flags[@]}" ${APISERVER_FLAGS}
}

ready::kube-apiserver() {
  "${KUBECTL[@]}" get --raw=/readyz --request-timeout=5s
}

start::kube-controller-manager() {
  daemon::start kube-controller-manager "${GO_OUT}/kube-controller-manager" --v="${LOG_LEVEL}" \
    --bind-address=127.0.0.1 --leader-elect=false --cert-dir="${CERT_DIR}" \
    --{,authentication-,authorization-}kubeconfig="${CERT_DIR}/kube-controller-manager.kubeconfig" \
    --use-service-account-credentials --root-ca-file="${CERT_DIR}/ca.crt" \
    --service-account-private-key-file="${CERT_DIR}/service-account.key" \
    --cluster-signing-cert-file="${CERT_DIR}/ca.crt" --cluster-signing-key-file="${CERT_DIR}/ca.key" \
    --feature-gates="${FEATURE_GATES}" ${CONTROLLER_MANAGER_FLAGS}
}

ready::kube-controller-manager() {
  # Pods cannot be created until the default service account exists.
  "${KUBECTL[@]}" get serviceaccount default --namespace=default
}

start::kube-scheduler() {
  daemon::start kube-scheduler "${GO_OUT}/kube-scheduler" --v="${LOG_LEVEL}" \
    --bind-address=127.0.0.1 --leader-elect=false --cert-dir="${CERT_DIR}" \
    --{,authentication-,authorization-}kubeconfig="${CERT_DIR}/kube-scheduler.kubeconfig" \
    --feature-gates="${FEATURE_GATES}" ${SCHEDULER_FLAGS}
}

ready::kube-scheduler() {
  # Without credentials, kubectl prompts for a username.
  "${GO_OUT}/kubectl" --kubeconfig=/dev/null --server=https://127.0.0.1:10259 --insecure-skip-tls-verify \
    --client-certificate="${CERT_DIR}/admin.crt" --client-key="${CERT_DIR}/admin.key" \
    get --raw=/healthz --request-timeout=5s
}

start::containerd() {
  local restrict=false snapshotter=overlayfs enter=()
  host::has_cap_sys_resource || restrict=true
  # overlayfs cannot be stacked on overlayfs.
  if [[ $(stat -f -c %T "${CLUSTER_DIR}") == overlayfs ]]; then
    snapshotter=native
  fi
  # Create containerd's directory first. If containerd creates the directory, only root can access
  # it, and pods with user namespaces cannot start.
  mkdir -p "${CNI_DIR}/net.d" "${SHIM_DIR}" "${CLUSTER_DIR}/containerd"
  cat >"${CNI_DIR}/net.d/10-pods.conflist" <<END
{
  "cniVersion": "1.0.0",
  "name": "${NETWORK_NAME}",
  "plugins": [
    {
      "type": "ptp",
      "ipam": {
        "type": "host-local",
        "dataDir": "${CNI_DIR}/addresses",
        "ranges": [[{"subnet": "${CLUSTER_CIDR}"}]],
        "routes": [{"dst": "0.0.0.0/0"}]
      }
    },
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}
END
  # Override every path that defaults to a location outside CLUSTER_DIR.
  cat >"${RUN_DIR}/containerd.toml" <<END
version = 3
root = "${CLUSTER_DIR}/containerd/root"
state = "${CLUSTER_DIR}/containerd/state"
temp = "${CLUSTER_DIR}/containerd/temp"
disabled_plugins = [
  "io.containerd.nri.v1.nri", "io.containerd.tracing.processor.v1.otlp", "io.containerd.internal.v1.tracing",
]

[grpc]
  address = "${CONTAINERD_SOCKET}"

[plugins."io.containerd.internal.v1.opt"]
  path = "${CLUSTER_DIR}/containerd/opt"

[plugins."io.containerd.shim.v1.manager"]
  socket_dir = "${SHIM_DIR}"

[plugins."io.containerd.cri.v1.images"]
  snapshotter = "${snapshotter}"

[plugins."io.containerd.cri.v1.images".pinned_images]
  # Exempt these images from garbage collection, because there may be no registry to pull from.
$(images::list | awk '{ printf "  \"%s\" = \"%s\"\n", $1 == "pause" ? "sandbox" : $1, $2 }')

[plugins."io.containerd.cri.v1.runtime"]
  restrict_oom_score_adj = ${restrict}
  netns_mounts_under_state_dir = true

[plugins."io.containerd.cri.v1.runtime".cni]
  bin_dirs = ["${GO_OUT}/cni"]
  conf_dir = "${CNI_DIR}/net.d"

[plugins."io.containerd.cri.v1.runtime".containerd]
  default_runtime_name = "runc"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  runtime_path = "${GO_OUT}/containerd-shim-runc-v2"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
  BinaryName = "${GO_OUT}/${RUNTIME}"
  Root = "${CLUSTER_DIR}/containerd/${RUNTIME}"
  SystemdCgroup = $([[ ${CGROUP_DRIVER} == systemd ]] && echo true || echo false)
END
  if containerd::has_gvisor; then
    containerd::configure_gvisor
  fi
  if [[ -e ${RUNTIME_MOUNTS} ]]; then
    enter=(nsenter --mount="${RUNTIME_MOUNTS}")
  fi
  daemon::start containerd "${enter[@]}" "${GO_OUT}/containerd" \
    --config="${RUN_DIR}/containerd.toml" ${CONTAINERD_FLAGS}
}

# containerd::has_gvisor succeeds if 'hack/build.sh gvisor' has built runsc.
containerd::has_gvisor() {
  [[ -x ${GO_OUT}/runsc ]]
}

# containerd::configure_gvisor adds the runtime handler of the RuntimeClass gvisor.
containerd::configure_gvisor() {
  cat >>"${RUN_DIR}/containerd.toml" <<END

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc]
  runtime_type = "io.containerd.runsc.v1"
  runtime_path = "${GO_OUT}/containerd-shim-runsc-v1"

[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runsc.options]
  TypeUrl = "io.containerd.runsc.v1.options"
  ConfigPath = "${RUN_DIR}/runsc.toml"
END
  cat >"${RUN_DIR}/runsc.toml" <<END
binary_name = "${GO_OUT}/runsc"
root = "${CLUSTER_DIR}/containerd/runsc"

[runsc_config]
  systemd-cgroup = "$([[ ${CGROUP_DRIVER} == systemd ]] && echo true || echo false)"
END
}

ready::containerd() {
  ctr version
}

ctr() {
  "${GO_OUT}/ctr" --address "${CONTAINERD_SOCKET}" --namespace k8s.io "$@"
}

# images::list prints "<short name> <full name>" for every image archive.
images::list() {
  local archive
  for archive in "${IMAGES_OUT}"/*.tar; do
    if [[ -f ${archive} ]]; then
      printf '%s ' "$(basename "${archive}" .tar)"
      tar -xOf "${archive}" manifest.json | jq --raw-output '.[0].RepoTags[0]'
    fi
  done
}

# images::import imports the archives that changed since they were imported.
images::import() {
  local archive stamp
  mkdir -p "${RUN_DIR}/images"
  for archive in "${IMAGES_OUT}"/*.tar; do
    if [[ ! -f ${archive} ]]; then
      log::warn "no images in ${IMAGES_OUT}, so pods must pull from a registry;" \
        "to build the images, run: hack/build.sh images"
      return 0
    fi
    stamp=${RUN_DIR}/images/$(basename "${archive}")
    if [[ $(stat -c '%s %Y %i' "${archive}") != "$(cat "${stamp}" 2>/dev/null)" ]]; then
      logged "${LOG_DIR}/images.log" ctr images import "${archive}"
      stat -c '%s %Y %i' "${archive}" >"${stamp}"
    fi
  done
}

# kubelet::hold_checksum prints the checksum of the kubelet-hold that a new kubelet would read, or
# nothing if there is none. The kubelet resolves symbolic links to find its own directory.
kubelet::hold_checksum() {
  local binary
  binary=$(dirname "$(realpath "${GO_OUT}/kubelet")")/kubelet-hold
  if [[ -f ${binary} ]]; then
    sha256sum <"${binary}"
  fi
}

start::kubelet() {
  local dns
  # Without cluster DNS, pods use the host's name server.
  dns=$(awk '$1 == "nameserver" && $2 ~ /^[0-9.]+$/ && $2 !~ /^127\./ { print $2; exit }' \
    /etc/resolv.conf 2>/dev/null || true)
  mkdir -p "${CLUSTER_DIR}"/{static-pods,volume-plugins}
  cat >"${RUN_DIR}/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: "${KUBELET_HOST}"
tlsCertFile: "${CERT_DIR}/kubelet-serving.crt"
tlsPrivateKeyFile: "${CERT_DIR}/kubelet-serving.key"
authentication: {x509: {clientCAFile: "${CERT_DIR}/ca.crt"}}
containerRuntimeEndpoint: "unix://${CONTAINERD_SOCKET}"
cgroupDriver: "${CGROUP_DRIVER}"
cgroupRoot: "${CGROUP_ROOT}"
failCgroupV1: false
failSwapOn: false
staticPodPath: "${CLUSTER_DIR}/static-pods"
podLogsDir: "${POD_LOGS_DIR}"
volumePluginDir: "${CLUSTER_DIR}/volume-plugins"
clusterDNS: ["${dns:-$(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")0}"]
clusterDomain: cluster.local
evictionPressureTransitionPeriod: 1m
# Disable image garbage collection, because there may be no registry to pull from.
imageGCHighThresholdPercent: 100
evictionHard: {$(sed -E 's/<([^,]*)/: "\1"/g' <<<"${EVICTION_HARD}")}
featureGates: {${FEATURE_GATES//=/: }}
cpuManagerPolicy: "${CPUMANAGER_POLICY}"
$(if [[ ${LIMITED_SWAP} == true ]]; then echo "memorySwap: {swapBehavior: LimitedSwap}"; fi)
$(host::has_cap_sys_resource || echo "oomScoreAdj: 0")
END
  kubelet::hold_checksum >"${RUN_DIR}/kubelet-hold.sum"
  daemon::start kubelet "${GO_OUT}/kubelet" --v="${LOG_LEVEL}" --config="${RUN_DIR}/kubelet.yaml" \
    --kubeconfig="${CERT_DIR}/kubelet.kubeconfig" --hostname-override="${NODE_NAME}" \
    --root-dir="${KUBELET_DIR}" --cert-dir="${KUBELET_DIR}/pki" ${KUBELET_FLAGS}
}

ready::kubelet() {
  daemon::http_ok 10248 /healthz
}

start::kube-proxy() {
  local flags=()
  host::has_cap_sys_resource || flags=(--oom-score-adj=0)
  # The zero values leave the host's connection tracking settings unchanged.
  daemon::start kube-proxy "${GO_OUT}/kube-proxy" --v="${LOG_LEVEL}" --proxy-mode="${KUBE_PROXY_MODE}" \
    --kubeconfig="${CERT_DIR}/kube-proxy.kubeconfig" --hostname-override="${NODE_NAME}" \
    --bind-address=127.0.0.1 --healthz-bind-address=127.0.0.1:10256 --metrics-bind-address=127.0.0.1:10249 \
    --nodeport-addresses=127.0.0.0/8 --detect-local-mode=ClusterCIDR --cluster-cidr="${CLUSTER_CIDR}" \
    --conntrack-{max-per-core=0,tcp-timeout-{established,close-wait}=0s} \
    --feature-gates="${FEATURE_GATES}" "${flags[@]}" ${PROXY_FLAGS}
}

ready::kube-proxy() {
  daemon::http_ok 10256 /healthz
}
