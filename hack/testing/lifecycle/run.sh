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

# Takes an unpatched kubeadm cluster through the life cycle of a release: install, use, add a node,
# upgrade, uninstall, disable, and enable again. The steps run the code blocks of
# docs/operations/install.md, on the archives of 'make release'. Throughout, no workload container
# may restart, and no request through a Service may fail.
#
# The steps also cover every version skew between the control plane and the kubelet. Each has three
# variants: unpatched ("upstream"), and patched with the gates disabled ("off") or enabled ("on").
#
# The script creates a kind cluster and deletes it afterward. The output of each code block, and the
# logs of the nodes after a failure, are in _output/test/lifecycle.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../../lib/common.sh"
source "${REPO_ROOT}/hack/lib/kind.sh"
source "${REPO_ROOT}/hack/testing/lifecycle/nodes.sh"
source "${REPO_ROOT}/hack/testing/lifecycle/pages.sh"
source "${REPO_ROOT}/hack/testing/lifecycle/skew.sh"
source "${REPO_ROOT}/hack/testing/lifecycle/workloads.sh"

(( $# == 0 )) || log::die "unexpected argument '$1'; this suite takes neither WHAT nor FLAGS"

OUT=${TEST_OUT}/lifecycle
PLATFORM=linux-$(go env GOARCH)
# kind creates the second control plane node as a worker, because it would otherwise pull the image
# of a load balancer.
FIRST_CONTROL_PLANE=lifecycle-control-plane
SECOND_CONTROL_PLANE=lifecycle-worker2
CONTROL_PLANES=("${FIRST_CONTROL_PLANE}" "${SECOND_CONTROL_PLANE}")
WORKER=lifecycle-worker
UNPATCHED_WORKER=lifecycle-worker3
# The cluster has this gate from the start. This project's gates must not replace it.
OPERATOR_GATE=CPUManagerPolicyAlphaOptions
export KUBECONFIG=${OUT}/kubeconfig PATH=${OUT}/workstation/kubernetes/client/bin:${GO_OUT}:${PATH}

# release::build builds the release with the version $2 into the directory ${OUT}/$1.
release::build() {
  KUBE_BUILD_PLATFORMS=${PLATFORM/-//} KUBE_GIT_VERSION=$2 "${REPO_ROOT}/hack/release.sh"
  cp --recursive --preserve=mode "${REPO_ROOT}/_output/release" "${OUT}/$1"
}

# release::verify checks the files of the release $1.
release::verify() {
  local archive unpacked=${OUT}/unpacked
  env --chdir="${OUT}/$1" sha256sum --check --quiet SHA256SUMS
  if [[ ${RELEASE_INTEGRATIONS:-true} == true ]]; then
    [[ $(stat --format=%a "${OUT}/$1"/*.whl) == 644 ]] || log::die "the wheel's mode is not 644"
  fi
  for archive in "${OUT}/$1"/*.tar.gz; do
    mkdir "${unpacked}"
    tar --extract --file="${archive}" --directory="${unpacked}" --exclude=LICENSES
    if find "${unpacked}" -type f '(' -name 'kube-proxy*' -o -name kubeadm ')' | grep .; then
      log::die "${archive} has components that this project does not patch"
    fi
    find "${unpacked}" -name '*.md' -print0 | xargs -0 go run -C "${REPO_ROOT}" ./hack/verify/links "${unpacked}"
    rm -r "${unpacked}"
  done
}

# release::unpack unpacks the release $1 on the machines that need it.
release::unpack() {
  # The pages show the name of the archive for amd64.
  local node archive=${OUT}/workstation/kubernetes-server-linux-amd64.tar.gz
  cp "${OUT}/$1/kubernetes-server-${PLATFORM}.tar.gz" "${archive}"
  page::run workstation 'Unpack the release'
  for node in "${CONTROL_PLANES[@]}" "${WORKER}"; do
    docker cp "${archive}" "${node}:/root/" >/dev/null
    page::run "${node}" 'Unpack the release'
  done
}

# registry::start starts the operator's registry on the host's address in kind's network.
registry::start() {
  local host node
  host=$(docker inspect --format='{{.NetworkSettings.Networks.kind.Gateway}}' "${FIRST_CONTROL_PLANE}"):15972
  crane registry serve --address="${host}" &>"${OUT}/registry.log" &
  REGISTRY_PID=$!
  eventually crane catalog "${host}"
  for node in "${CONTROL_PLANES[@]}"; do
    node::shell "${node}" "mkdir -p /etc/containerd/certs.d/${host}
      echo 'server = \"http://${host}\"' >/etc/containerd/certs.d/${host}/hosts.toml"
  done
  export REGISTRY=${host}/kubernetes
}

# lifecycle::apply_patches applies the patches on node $1, which must result in the variant $2.
lifecycle::apply_patches() {
  page::run "$1" 'Apply the patches'
  node::expect_control_plane "$1" "$2"
}

# lifecycle::set_kubelet changes the worker's kubelet to the variant $1. For "off" and "upstream",
# the patched kubelet must be installed.
lifecycle::set_kubelet() {
  case "$1" in
    on) page::run "${WORKER}" 'Patch the kubelets' ;;
    off) page::run "${WORKER}" 'Disable the feature gates' 1 ;;
    upstream) page::run "${WORKER}" 'Restore the unpatched kubelets' ;;
  esac
  node::expect_kubelet "${WORKER}" "$1"
}

# lifecycle::check_kubelets tests each of the kubelet variants $2... with the control plane, which
# is the variant $1.
lifecycle::check_kubelets() {
  local variant
  for variant in "${@:2}"; do
    lifecycle::set_kubelet "${variant}"
    skew::check "$1" "${variant}" "${WORKER}"
  done
}

# lifecycle::node_state prints what uninstalling must restore on the nodes.
lifecycle::node_state() {
  local node
  for node in "${CONTROL_PLANES[@]}"; do
    # 'kubeadm init' derives the threshold from kind's timeout, and any upgrade resets it.
    node::shell "${node}" 'sed /failureThreshold:/d /etc/kubernetes/manifests/kube-*'
    node::shell "${node}" 'crictl images | sed -n /^localhost.kube-/p'
  done
  node::shell "${WORKER}" 'systemctl cat kubelet; sha256sum /usr/bin/kube*; ls /opt /var/lib/kubelet'
}

lifecycle::create_cluster() {
  local node
  FEATURE_GATES=AllAlpha=false,${OPERATOR_GATE}=true NODES=4 \
    NODE_IMAGES="${KIND_UPSTREAM_IMAGE} ${KIND_UPSTREAM_IMAGE} ${KIND_UPSTREAM_IMAGE} ${KIND_UPSTREAM_IMAGE}" \
    "${REPO_ROOT}/hack/kind.sh" up
  node::remove "${UNPATCHED_WORKER}"
  node::remove "${SECOND_CONTROL_PLANE}"
  log::step "joining the second control plane node"
  logged "${OUT}/join.log" node::shell "${SECOND_CONTROL_PLANE}" "$(node::join_command "${SECOND_CONTROL_PLANE}")"
  node::use_both_api_servers "${WORKER}"
  node::use_both_api_servers "${UNPATCHED_WORKER}"
  for node in "${CONTROL_PLANES[@]}"; do
    node::expect_control_plane "${node}" upstream
  done
  node::expect_kubelet "${WORKER}" upstream
  workloads::create
  lifecycle::node_state >"${OUT}/node-state.txt"
}

step::install() {
  local node
  release::unpack current
  for node in "${CONTROL_PLANES[@]}"; do
    page::run "${node}" 'Import the images without a registry'
    page::run "${node}" 'Patch the control plane'
    page::run "${node}" 'Enable optional features' 1
    page::run "${node}" 'Enable optional features' 2
  done
  node::lower_image_threshold "${SECOND_CONTROL_PLANE}"
  lifecycle::apply_patches "${FIRST_CONTROL_PLANE}" on

  # The API servers now differ.
  skew::check on upstream "${WORKER}"
  node::with_api_server "${SECOND_CONTROL_PLANE}" skew::check upstream upstream "${WORKER}"

  # The imported images are not in use yet, so only their label protects them.
  node::wait_for_image_collection "${SECOND_CONTROL_PLANE}"
  lifecycle::apply_patches "${SECOND_CONTROL_PLANE}" on
  lifecycle::check_kubelets on on
  page::run "${WORKER}" 'Enable optional features' 3
  page::run workstation 'Verify the installation' 1
  page::run workstation 'Verify the installation' 2
}

# step::use leaves the pod app with a running added container that has an added volume, an exempt
# container that has exited, and the status of a removed container.
step::use() {
  local add=(kubectl dynamic add --image="${IMAGE}" --readiness-exempt app)
  # The kubelet has just restarted, and must first declare dynamic volumes.
  eventually "${add[@]}" added --volume=emptydir:/data --dry-run=server
  "${add[@]}" added --volume=emptydir:/data --wait -- sh -c 'touch /data/file; while date; do sleep 10; done'
  "${add[@]}" exited --restart=Never -- true
  "${add[@]}" removed --restart=Never -- true
  eventually skew::status_matches app exited .state.terminated
  eventually skew::status_matches app removed .state.terminated
  kubectl dynamic remove app removed --wait
}

step::join_unpatched_worker() {
  logged "${OUT}/join.log" node::shell "${UNPATCHED_WORKER}" "$(node::join_command "${UNPATCHED_WORKER}")"
  node::expect_kubelet "${UNPATCHED_WORKER}" upstream
  skew::check on upstream "${UNPATCHED_WORKER}"
}

step::upgrade() {
  release::unpack next
  page::run workstation 'Use your registry' 1
  page::run "${FIRST_CONTROL_PLANE}" 'Use your registry' 2
  page::run "${SECOND_CONTROL_PLANE}" 'Use your registry' 2
  page::run "${FIRST_CONTROL_PLANE}" 'Upgrade to a new release' 1
  node::expect_control_plane "${FIRST_CONTROL_PLANE}" on

  # An operator who omits --patches, as 'kubeadm upgrade plan' suggests, must get a working node.
  log::step "  ${SECOND_CONTROL_PLANE}: kubeadm upgrade node, without the patches"
  logged "${OUT}/without-patches.log" node::shell "${SECOND_CONTROL_PLANE}" 'kubeadm upgrade node'
  node::expect_control_plane "${SECOND_CONTROL_PLANE}" upstream
  node::with_api_server "${SECOND_CONTROL_PLANE}" skew::check upstream on "${WORKER}"
  skew::check on on "${WORKER}"

  page::run "${SECOND_CONTROL_PLANE}" 'Upgrade to a new release' 2
  node::expect_control_plane "${SECOND_CONTROL_PLANE}" on
  # Unless kubeadm has reapplied kube-proxy, an unchanged DaemonSet proves nothing.
  grep --quiet --recursive 'Applied essential addon: kube-proxy' "${OUT}/commands" ||
    log::die "kubeadm has skipped the upgrade of kube-proxy"

  page::run "${UNPATCHED_WORKER}" 'Upgrade to a new release' 3
  node::shell "${UNPATCHED_WORKER}" 'systemctl restart kubelet'
  node::expect_kubelet "${UNPATCHED_WORKER}" upstream
  page::run "${WORKER}" 'Upgrade to a new release' 3
  page::run "${WORKER}" 'Upgrade to a new release' 4
  node::expect_kubelet "${WORKER}" on
  page::run workstation 'Verify the installation' 1

  # The optional features must have survived.
  eventually kind::is_create_equivalent
  kubectl dynamic run app --image="${IMAGE}" --volume=emptydir:/scratch -- touch /scratch/file
}

step::uninstall() {
  local node report
  if report=$(page::try workstation 'Find unsafe Pods' 2>&1) || [[ ${report} != *'readiness: added, exited'* ]]; then
    log::die "the check does not warn about the exempt containers:"$'\n'"${report}"
  fi
  kubectl dynamic remove app exited --wait
  kubectl annotate pod app readiness-exempt.dynamic-containers/added-
  page::run workstation 'Find unsafe Pods'

  lifecycle::set_kubelet upstream
  for node in "${CONTROL_PLANES[@]}"; do
    page::run "${node}" 'Restore the unpatched control plane' 1
    lifecycle::apply_patches "${node}" upstream
    page::run "${node}" 'Restore the unpatched control plane' 2
  done
  lifecycle::node_state | diff "${OUT}/node-state.txt" - || log::die "the nodes differ from before the installation"
  skew::check upstream upstream "${WORKER}"
  kubectl exec app --container=added -- test -f /data/file
}

# step::reinstall leaves one control plane node, so that the kubelet's API server is known.
step::reinstall() {
  node::remove "${SECOND_CONTROL_PLANE}"
  lifecycle::check_kubelets upstream on off
  page::run "${FIRST_CONTROL_PLANE}" 'Use your registry' 2
  page::run "${FIRST_CONTROL_PLANE}" 'Patch the control plane'
  page::run "${FIRST_CONTROL_PLANE}" 'Enable optional features' 1
  lifecycle::apply_patches "${FIRST_CONTROL_PLANE}" on
  lifecycle::check_kubelets on on
  eventually skew::status_matches app removed .state.terminated
}

step::disable() {
  lifecycle::check_kubelets on off
  page::run "${FIRST_CONTROL_PLANE}" 'Disable the feature gates' 2
  lifecycle::apply_patches "${FIRST_CONTROL_PLANE}" off
  lifecycle::check_kubelets off off upstream on
}

step::enable_and_join_control_plane() {
  page::run "${FIRST_CONTROL_PLANE}" 'Patch the control plane'
  lifecycle::apply_patches "${FIRST_CONTROL_PLANE}" on
  docker cp "${FIRST_CONTROL_PLANE}:/etc/kubernetes/patches" - | docker cp - "${SECOND_CONTROL_PLANE}:/etc/kubernetes"
  page::run "${SECOND_CONTROL_PLANE}" 'Use your registry' 2
  JOIN_COMMAND=$(node::join_command "${SECOND_CONTROL_PLANE}") page::run "${SECOND_CONTROL_PLANE}" 'Add nodes'
  node::expect_control_plane "${SECOND_CONTROL_PLANE}" on
  node::with_api_server "${SECOND_CONTROL_PLANE}" skew::check on on "${WORKER}"
}

lifecycle::clean_up() {
  local code=$?
  if (( code != 0 )); then
    kind::run export logs --name="${DYNAMIC_CLUSTER_NAME}" "${OUT}/logs" &>/dev/null || true
  fi
  if [[ -n ${REGISTRY_PID:-} ]]; then
    kill "${REGISTRY_PID}" || true
  fi
  "${REPO_ROOT}/hack/kind.sh" down
  rm -rf "${OUT}"/{current,next,workstation}
}

main() {
  local step version
  deps::built crane kubectl
  "${REPO_ROOT}/hack/kind-image.sh" upstream
  # Set KIND_DIR only now, because hack/kind-image.sh caches its state in the default KIND_DIR.
  export DYNAMIC_CLUSTER_NAME=lifecycle KIND_DIR=${OUT} ISOLATED=true
  "${REPO_ROOT}/hack/kind.sh" down >/dev/null
  rm -rf "${OUT}"
  mkdir -p "${OUT}"/{commands,workstation}
  page::extract

  # Build the current version last, because the last build remains in _output/release.
  version=$(version::default)
  release::build next "${version%.*}.$((${version##*.} + 1))"
  release::build current "${version}"
  release::verify current
  tar --extract --file="${OUT}/current/kubernetes-client-${PLATFORM}.tar.gz" --directory="${OUT}/workstation"

  trap lifecycle::clean_up EXIT
  trap 'exit 130' INT TERM HUP
  lifecycle::create_cluster
  registry::start
  for step in install use join_unpatched_worker upgrade uninstall reinstall disable enable_and_join_control_plane; do
    log::step "${step//_/ }"
    "step::${step}"
    workloads::verify
  done
  page::verify_coverage
  log::step "passed"
}

main
