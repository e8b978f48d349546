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

# Builds binaries and images from the composed tree and from hack/tools.
#
# Usage: hack/build.sh [what...]
#
# Each "what" is a group or the name of a binary; without any, everything is
# built. Groups:
#   cluster     what hack/local-up-cluster.sh runs, and the images
#   kubernetes  kube-apiserver kubelet kube-controller-manager kube-scheduler
#               kube-proxy kubectl kubectl-dynamic kubeadm
#   e2e         e2e.test ginkgo dynamic_perf dynamic_model
#   tools       etcd containerd containerd-shim-runc-v2 ctr runc crictl gotestsum
#               metrics-server and the CNI plugins (hack/tools/<name>/go.mod pins
#               the versions), and crun with RUNTIME=crun
#   images      pause, busybox and agnhost as docker-archives
#   kind        for hack/kind.sh; not built unless asked for
#   kwok        for scenario controlplane of hack/bench.sh; not built unless asked for
#   addons      coredns, kindnetd and local-path-provisioner, for a node image that is
#               built where no registry is reached; not built unless asked for
#
# Environment:
#   TREE         the composed tree (_output/tree)
#   GO_OUT       where the binaries go (_output/bin)
#   IMAGES_OUT   where the images go (_output/images)
#   STRIP        false to leave symbols in what comes from the tree, and with GOGCFLAGS debugging information
#   GOTAGS       more build tags, with commas between them
#   GOGCFLAGS    flags for the compiler, as upstream's; '<packages>=-N -l' leaves out optimizations, for a debugger
#   KUBE_GIT_VERSION, KUBE_GIT_COMMIT, SOURCE_DATE_EPOCH   version stamp

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"

# Go runs in other directories.
TREE=$(realpath -m "${TREE:-${REPO_ROOT}/_output/tree}")
GO_OUT=$(realpath -m "${GO_OUT:-${REPO_ROOT}/_output/bin}")
IMAGES_OUT=$(realpath -m "${IMAGES_OUT:-${REPO_ROOT}/_output/images}")

CLUSTER=(kube-apiserver kubelet kube-controller-manager kube-scheduler kube-proxy kubectl kubectl-dynamic)
KUBERNETES=("${CLUSTER[@]}" kubeadm)
E2E=(ginkgo e2e.test dynamic_perf dynamic_model)
CONTAINERD=(containerd containerd-shim-runc-v2 ctr)
CLUSTER_TOOLS=(etcd "${CONTAINERD[@]}" runc crictl cni)
TOOLS=("${CLUSTER_TOOLS[@]}" gotestsum metrics-server)
# Not built unless asked for.
OPTIONAL=(crun kind kwok addons golangci-lint govulncheck promtool)

# For large programs whose speed nobody depends on: without inlining they compile in three quarters of the time. The standard
# library stays that of all others, which is in the cache.
QUICKLY=('-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false)

# build::go runs 'go $2' in the folder $3 with the other arguments. If that takes long, it shows under the name $1 how
# many packages are left.
build::go() {
  local name=$1 go=(go "$2" -C "$3") line compiled=0 total='' shown=${SECONDS}
  shift 3
  log::step "building ${name}"
  "${go[@]}" -v "$@" 2>&1 | while IFS= read -r line; do
    if [[ ${line} =~ ^[A-Za-z0-9._~/-]+$ ]]; then
      compiled=$((compiled + 1))
    elif [[ ${line} != "go: downloading "* ]]; then
      printf '%s\n' "${line}"
    fi
    if (( compiled > 0 && SECONDS - shown >= 20 )); then
      # Not before: it takes a second, and most builds have little to do.
      total=${total:-$((compiled + $("${go[@]}" -n "$@" 2>&1 | grep --count '/compile ' || true)))}
      log::step "  ${name}: about $((total > compiled ? total - compiled : 1)) of ${total} packages left"
      shown=${SECONDS}
    fi
  done
}

# build::ldflags prints upstream's version stamp. The build date is the date of
# the commit, so that building a commit twice gives the same bytes.
build::ldflags() {
  local version=${KUBE_GIT_VERSION:-$(version::default)} commit=${KUBE_GIT_COMMIT:-} state=clean epoch
  commit=${commit:-$(git -C "${REPO_ROOT}" rev-parse -q --verify HEAD || true)}
  if [[ -n $(git -C "${REPO_ROOT}" status --porcelain 2>/dev/null) ]]; then
    state=dirty
  fi
  epoch=${SOURCE_DATE_EPOCH:-$(git -C "${REPO_ROOT}" log -1 --format=%ct 2>/dev/null || echo 0)}
  local minor=${version#v*.}
  local stamp=(
    gitVersion="${version}"
    gitMajor=1
    gitMinor="${minor%%.*}"
    gitCommit="${commit:-unknown}"
    gitTreeState="${state}"
    buildDate="$(date -u -d "@${epoch}" +%Y-%m-%dT%H:%M:%SZ)"
  )
  local item flags=()
  for item in "${stamp[@]}"; do
    flags+=("-X=k8s.io/component-base/version.${item}" "-X=k8s.io/client-go/pkg/version.${item}")
  done
  if [[ ${STRIP:-} != false ]]; then
    flags+=(-s -w)
  fi
  printf '%s' "${flags[*]}"
}

# build::version prints the version of module $2 that hack/tools/$1 pins.
build::version() {
  go list -C "${REPO_ROOT}/hack/tools/$1" -m -f '{{.Version}}' "$2"
}

# build::tool builds package $2 of hack/tools/$1 as $3; more arguments go to
# 'go build'.
build::tool() {
  local module=$1 package=$2 output=$3
  shift 3
  build::go "$(basename "${output}")" build "${REPO_ROOT}/hack/tools/${module}" -o "${output}" "$@" "${package}"
}

build::tools() {
  local name repo
  for name in "$@"; do
    case "${name}" in
      etcd)
        build::tool etcd go.etcd.io/etcd/server/v3 "${GO_OUT}/etcd" ;;
      containerd|containerd-shim-runc-v2|ctr)
        repo=github.com/containerd/containerd/v2
        build::tool containerd "${repo}/cmd/${name}" "${GO_OUT}/${name}" -tags no_btrfs,no_zfs \
          -ldflags "-s -w -X=${repo}/version.Version=$(build::version containerd "${repo}")" ;;
      runc)
        deps::require gcc libc6-dev pkg-config libseccomp-dev
        # cgo: runc enters namespaces in C before Go starts. Static, so that it
        # also runs in images.
        CGO_ENABLED=1 build::tool runc github.com/opencontainers/runc "${GO_OUT}/runc" \
          -tags seccomp,netgo,osusergo -ldflags "-s -w -extldflags=-static" ;;
      crun)
        log::step "building crun"
        "${REPO_ROOT}/hack/tools/crun/build.sh" "${GO_OUT}/crun" ;;
      crictl)
        repo=sigs.k8s.io/cri-tools
        build::tool cri-tools "${repo}/cmd/crictl" "${GO_OUT}/crictl" "${QUICKLY[@]}" \
          -ldflags "-s -w -X=${repo}/pkg/version.Version=$(build::version cri-tools "${repo}")" ;;
      gotestsum)
        build::tool gotestsum gotest.tools/gotestsum "${GO_OUT}/gotestsum" ;;
      metrics-server)
        build::tool metrics-server sigs.k8s.io/metrics-server/cmd/metrics-server "${GO_OUT}/metrics-server" "${QUICKLY[@]}" -ldflags "-s -w" ;;
      cni)
        mkdir -p "${GO_OUT}/cni"
        repo=github.com/containernetworking/plugins
        build::tool cni tool "${GO_OUT}/cni/" \
          -ldflags "-s -w -X=${repo}/pkg/utils/buildversion.BuildVersion=$(build::version cni "${repo}")" ;;
      golangci-lint)
        build::tool golangci-lint . "${GO_OUT}/golangci-lint" -ldflags "-s -w" ;;
      govulncheck)
        build::tool govulncheck golang.org/x/vuln/cmd/govulncheck "${GO_OUT}/govulncheck" ;;
      promtool)
        # Without the service discovery of all clouds, which rules do not need and which takes minutes to build.
        build::tool prometheus github.com/prometheus/prometheus/cmd/promtool "${GO_OUT}/promtool" "${QUICKLY[@]}" -tags remove_all_sd -ldflags "-s -w" ;;
      kind)
        build::tool kind sigs.k8s.io/kind "${GO_OUT}/kind" -ldflags "-s -w" ;;
      kwok)
        build::tool kwok sigs.k8s.io/kwok/cmd/kwok "${GO_OUT}/kwok" -ldflags "-s -w" ;;
      addons)
        mkdir -p "${GO_OUT}/addons"
        build::tool addons github.com/rancher/local-path-provisioner "${GO_OUT}/addons/" "${QUICKLY[@]}" -ldflags "-s -w" ./coredns ./kindnetd ;;
    esac
  done
}

# build::test builds the tests of package $2 of the tree as $1.
build::test() {
  build::require_tree
  # Cold, vetting all that upstream's specs import takes minutes.
  build::go "$1" test "${TREE}" -vet=off -ldflags "all=$(build::ldflags)" -c -o "${GO_OUT}/$1" "$2"
}

# build::tree builds the named programs of the tree.
build::tree() {
  local name packages=()
  for name in "$@"; do
    case "${name}" in
      ginkgo) packages+=(github.com/onsi/ginkgo/v2/ginkgo) ;;
      dynamic_perf) packages+=(./test/dynamic_perf) ;;
      kube*) packages+=("./cmd/${name}") ;;
    esac
  done
  # One 'go build' for all: packages in common are compiled once, and linking overlaps with compiling.
  if (( ${#packages[@]} > 0 )); then
    build::require_tree
    build::go Kubernetes build "${TREE}" ${GOGCFLAGS:+"-gcflags=${GOGCFLAGS}"} -ldflags "all=$(build::ldflags)" -o "${GO_OUT}/" "${packages[@]}"
  fi
  for name in "$@"; do
    case "${name}" in
      kubectl-dynamic) install "${TREE}/cmd/kubectl-dynamic/kubectl_complete-dynamic" "${GO_OUT}/" ;;
      e2e.test) build::test e2e.test ./test/e2e ;;
      dynamic_model) build::test dynamic_model.test ./test/dynamic_model ;;
    esac
  done
}

build::require_tree() {
  if [[ ! -f ${TREE}/go.work ]]; then
    log::die "there is no composed tree in ${TREE}; run: make tree"
  fi
}

build::main() {
  local what kubernetes=() e2e=() tools=() images=
  if (( $# == 0 )); then
    set -- tools kubernetes e2e images
  fi
  for what in "$@"; do
    case "${what}" in
      cluster) kubernetes+=("${CLUSTER[@]}") tools+=("${CLUSTER_TOOLS[@]}") images=yes ;;
      kubernetes) kubernetes+=("${KUBERNETES[@]}") ;;
      e2e) e2e+=("${E2E[@]}") ;;
      tools) tools+=("${TOOLS[@]}") ;;
      images) images=yes ;;
      *)
        if [[ " ${KUBERNETES[*]} kubectl-convert " == *" ${what} "* ]]; then
          kubernetes+=("${what}")
        elif [[ " ${E2E[*]} " == *" ${what} "* ]]; then
          e2e+=("${what}")
        elif [[ " ${TOOLS[*]} ${OPTIONAL[*]} " == *" ${what} "* ]]; then
          tools+=("${what}")
        else
          log::die "nothing is named '${what}'; groups: cluster kubernetes e2e tools images; binaries: ${KUBERNETES[*]} ${E2E[*]} ${TOOLS[*]} ${OPTIONAL[*]}"
        fi ;;
    esac
  done

  if [[ ${RUNTIME:-} == crun && " ${tools[*]} " == *" runc "* ]]; then
    tools+=(crun)
  fi
  command -v go >/dev/null || log::die "go is not in PATH; get it from https://go.dev/dl/"
  mkdir -p "${GO_OUT}" "${IMAGES_OUT}"

  # Side by side: while one downloads or links, the other has the cores. Unlike jobs in the background, both ends of a pipe get Ctrl-C.
  { build::tools "${tools[@]}" >&3 | build::tree "${kubernetes[@]}" "${e2e[@]}"; } 3>&1

  if [[ -n ${images} ]]; then
    build::require_tree
    deps::require gcc libc6-dev busybox-static
    local agnhost_version
    agnhost_version=$(<"${TREE}/test/images/agnhost/VERSION")
    build::go images build "${TREE}" -ldflags "-s -w -X=main.Version=${agnhost_version}" -o "${IMAGES_OUT}/agnhost" ./test/images/agnhost
    go build -C "${REPO_ROOT}/build/images" -o "${IMAGES_OUT}/assemble" .
    "${IMAGES_OUT}/assemble" -tree "${TREE}" -agnhost "${IMAGES_OUT}/agnhost" -out "${IMAGES_OUT}"
  fi
  log::step "built into ${GO_OUT}"
}

build::main "$@"
