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

# Builds binaries and images from the composed tree, client, integrations and hack/tools.
#
# Usage: hack/build.sh [target...]
#
# A target is a group or the name of a binary. The default is kubernetes, which needs only Go.
# Upstream's spellings, such as cmd/kubelet and test/e2e/e2e.test, also work. The target kubelet
# includes kubelet-hold.
#
# Groups:
#   cluster     the binaries that hack/local-up-cluster.sh runs, and the images
#   kubernetes  kube-apiserver kubelet kube-controller-manager kube-scheduler
#               kube-proxy kubectl kubectl-dynamic kubeadm
#   e2e         e2e.test ginkgo
#   runtime     containerd containerd-shim-runc-v2 ctr runc crictl and the CNI plugins, and crun
#               with RUNTIME=crun
#   images      pause, busybox and agnhost as docker-archives
#   integrations
#               mcp and, for Linux, broker and slurm-dynamic
#   haproxy     localhost/haproxy:2.6 and 3.0, for docs/tasks/swap.md and its tests
#
# Each make target builds the remaining test binaries and tools by name, if it needs them.
# hack/tools/<name>/go.mod pins the version of each tool.
#
# Environment:
#   TREE         the composed tree (default: _output/tree)
#   GO_OUT       output directory for binaries (default: _output/bin)
#   IMAGES_OUT   output directory for images (default: _output/images)
#   STRIP        false keeps symbols in binaries built from the tree; also set GOGCFLAGS to
#                keep debug information
#   GOTAGS       additional comma-separated build tags
#   GOGCFLAGS    compiler flags, as in upstream; '<packages>=-N -l' disables optimizations
#   KUBE_RACE    -race builds Kubernetes, the plugin and the test binaries with the race detector
#   TREE_GOTOOLCHAIN   GOTOOLCHAIN for the Kubernetes binaries only (default: the installed Go)
#   KUBE_GIT_VERSION, KUBE_GIT_COMMIT, SOURCE_DATE_EPOCH   version stamp

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
source "${REPO_ROOT}/hack/lib/image.sh"
source "${REPO_ROOT}/hack/lib/third-party.sh"

COMPONENTS=(kube-apiserver kubelet kube-controller-manager kube-scheduler kube-proxy kubectl kubectl-dynamic)
KUBERNETES=("${COMPONENTS[@]}" kubeadm)
# The Kubernetes binaries that no group lists.
OTHER_KUBERNETES=(kubectl-convert kubelet-hold)
TEST_BINARIES=(ginkgo e2e.test dra-test-driver dynamic_perf dynamic_fuzz dynamic_{sim,controlplane}{,_upstream})
CONTAINERD=(containerd containerd-shim-runc-v2 ctr)
RUNTIME_TOOLS=("${CONTAINERD[@]}" runc crictl cni)
# Built after the tree, with build::tool_in_tree.
TREE_TOOLS=(crictl metrics-server addons)

# The tools that build::plain_tool builds. For the options, see that function.
PLAIN_TOOLS=(
  # name          module          package                                        options
  'actionlint     actionlint      github.com/rhysd/actionlint/cmd/actionlint'
  'benchstat      bench           golang.org/x/perf/cmd/benchstat'
  'crane          kyverno-1.18    github.com/google/go-containerregistry/cmd/crane strip fast'
  'etcd           etcd            go.etcd.io/etcd/server/v3'
  'gatekeeper     gatekeeper      github.com/open-policy-agent/gatekeeper/v3     strip fast'
  'golangci-lint  golangci-lint   .                                              strip'
  'gotestsum      gotestsum       gotest.tools/gotestsum'
  'govulncheck    govulncheck     golang.org/x/vuln/cmd/govulncheck'
  'kind           kind            sigs.k8s.io/kind                               strip'
  'kwok           kwok            sigs.k8s.io/kwok/cmd/kwok                      strip'
  'kyverno        kyverno         github.com/kyverno/kyverno/cmd/kyverno         strip fast'
  'metrics-server metrics-server  sigs.k8s.io/metrics-server/cmd/metrics-server  strip in-tree'
  # Omit cloud service discovery, which takes minutes to build and is not needed for rules.
  'promtool       prometheus      github.com/prometheus/prometheus/cmd/promtool  strip fast tags=remove_all_sd'
)
# The tools that need special steps. See build::tools.
SPECIAL_TOOLS=(addons cni "${CONTAINERD[@]}" crictl crun crun-systemd gvisor istio kyverno-1.18 runc syft vale)
ALL_TOOLS=("${PLAIN_TOOLS[@]%% *}" "${SPECIAL_TOOLS[@]}")

# Disabling inlining cuts compile time by a quarter. Use these flags for large binaries whose
# performance does not matter. The standard library keeps the usual flags to stay cached.
FAST_COMPILE_FLAGS=('-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false)

# build::go runs 'go $2' in directory $3 with the remaining arguments. During a long build, it
# prints the number of remaining packages, labeled $1.
build::go() {
  local name=$1 go=(go "$2" -C "$3") line compiled=0 total='' shown=${SECONDS}
  shift 3
  log::step "building ${name}"
  GOGC=${COMPILER_GOGC} "${go[@]}" -v "$@" 2>&1 | while IFS= read -r line; do
    if [[ ${line} =~ ^[A-Za-z0-9._~/-]+$ ]]; then
      compiled=$((compiled + 1))
    elif [[ ${line} != "go: downloading "* ]]; then
      printf '%s\n' "${line}"
    fi
    if (( compiled > 0 && SECONDS - shown >= 20 )); then
      # Count lazily: counting takes a second, and most builds are incremental.
      total=${total:-$((compiled + $("${go[@]}" -n "$@" 2>&1 | grep --count '/compile ' || true)))}
      log::step "  ${name%% *}: about $((total > compiled ? total - compiled : 1)) of ${total} packages remaining"
      shown=${SECONDS}
    fi
  done
}

# build::ldflags prints the linker flags for upstream's version stamp. The build date is the commit
# date, which makes builds reproducible.
build::ldflags() {
  local version=${KUBE_GIT_VERSION:-$(version::default)} commit=unknown state=archive epoch=0
  if repo::is_clone && git -C "${REPO_ROOT}" rev-parse --quiet --verify HEAD >/dev/null; then
    read -r commit epoch < <(git -C "${REPO_ROOT}" log -1 --no-show-signature --format='%H %ct')
    state=clean
    if [[ -n $(git -C "${REPO_ROOT}" status --porcelain) ]]; then
      state=dirty
    fi
  fi
  local minor=${version#v*.}
  local stamp=(
    gitVersion="${version}"
    gitMajor=1
    gitMinor="${minor%%.*}"
    gitCommit="${KUBE_GIT_COMMIT:-${commit}}"
    gitTreeState="${state}"
    buildDate="$(date -u -d "@${SOURCE_DATE_EPOCH:-${epoch}}" +%Y-%m-%dT%H:%M:%SZ)"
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

# build::tool builds package $2 of hack/tools/$1 into $3. Remaining arguments are passed to 'go
# build'.
build::tool() {
  local module=$1 package=$2 output=$3
  shift 3
  build::go "$(basename "${output}")" build "${REPO_ROOT}/hack/tools/${module}" -o "${output}" "$@" "${package}"
}

# build::tool_in_tree is build::tool with the Kubernetes libraries of the composed tree in place of
# the versions that the tool pins. Those libraries are already compiled, which saves minutes.
build::tool_in_tree() {
  local workspace=${REPO_ROOT}/_output/workspaces/$1/go.work
  deps::tree
  mkdir -p "${workspace%/*}"
  rm -f "${workspace}"
  go list -C "${TREE}" -m -f '{{.Dir}}' |
    GOWORK=${workspace} xargs --delimiter='\n' go work init "${REPO_ROOT}/hack/tools/$1"
  GOWORK=${workspace} build::tool "$@"
}

# build::plain_tool builds the binary $1 from package $3 of hack/tools/$2. The remaining arguments
# are options:
#   strip        omit symbols
#   fast         compile with FAST_COMPILE_FLAGS
#   tags=<tags>  use these build tags
#   in-tree      build with build::tool_in_tree; the tool must also be in TREE_TOOLS
build::plain_tool() {
  local name=$1 module=$2 package=$3 option builder=build::tool gcflags=() tags=() ldflags=()
  for option in "${@:4}"; do
    case "${option}" in
      strip) ldflags=(-ldflags "-s -w") ;;
      fast) gcflags=("${FAST_COMPILE_FLAGS[@]}") ;;
      tags=*) tags=(-tags "${option#tags=}") ;;
      in-tree) builder=build::tool_in_tree ;;
      *) log::die "tool ${name} has the unknown option '${option}'; fix PLAIN_TOOLS" ;;
    esac
  done
  "${builder}" "${module}" "${package}" "${GO_OUT}/${name}" "${gcflags[@]}" "${tags[@]}" "${ldflags[@]}"
}

# build::from_table builds the tool $1 from its row in PLAIN_TOOLS.
build::from_table() {
  local row columns
  for row in "${PLAIN_TOOLS[@]}"; do
    read -ra columns <<<"${row}"
    if [[ ${columns[0]} == "$1" ]]; then
      build::plain_tool "${columns[@]}"
    fi
  done
}

build::addons() {
  mkdir -p "${GO_OUT}/addons"
  build::tool_in_tree addons github.com/rancher/local-path-provisioner "${GO_OUT}/addons/" \
    -ldflags "-s -w" ./coredns ./kindnetd
}

build::cni() {
  local repo=github.com/containernetworking/plugins
  mkdir -p "${GO_OUT}/cni"
  build::tool cni tool "${GO_OUT}/cni/" \
    -ldflags "-s -w -X=${repo}/pkg/utils/buildversion.BuildVersion=$(build::version cni "${repo}")"
}

# build::containerd builds the binary $1 of containerd.
build::containerd() {
  local repo=github.com/containerd/containerd/v2
  build::tool containerd "${repo}/cmd/$1" "${GO_OUT}/$1" -tags no_btrfs,no_zfs \
    -ldflags "-s -w -X=${repo}/version.Version=$(build::version containerd "${repo}")"
}

build::crictl() {
  local repo=sigs.k8s.io/cri-tools
  build::tool_in_tree cri-tools "${repo}/cmd/crictl" "${GO_OUT}/crictl" \
    -ldflags "-s -w -X=${repo}/pkg/version.Version=$(build::version cri-tools "${repo}")"
}

build::istio() {
  # Istio's releases also use this build tag.
  local options=(strip fast tags=disable_pgv)
  build::plain_tool istio istio istio.io/istio/pilot/cmd/pilot-discovery "${options[@]}"
  build::plain_tool istio-manifest istio . "${options[@]}"
  build::from_table crane
}

build::kyverno-1.18() {
  build::plain_tool kyverno-1.18 kyverno-1.18 github.com/kyverno/kyverno/cmd/kyverno strip fast
  build::plain_tool cosign kyverno-1.18 github.com/sigstore/cosign/v3/cmd/cosign strip fast
  build::from_table crane
}

build::runc() {
  # runc needs cgo to enter namespaces before the Go runtime starts. Link statically so that the
  # binary also runs in images.
  CGO_ENABLED=1 build::tool runc github.com/opencontainers/runc "${GO_OUT}/runc" \
    -tags seccomp,netgo,osusergo -ldflags "-s -w -extldflags=-static"
}

build::syft() {
  build::tool syft github.com/anchore/syft/cmd/syft "${GO_OUT}/syft" "${FAST_COMPILE_FLAGS[@]}" \
    -ldflags "-s -w -X=main.version=$(build::version syft github.com/anchore/syft)"
}

build::vale() {
  # Vale links parsers that are written in C. The prose check does not use them, so skip their slow
  # optimization.
  CGO_ENABLED=1 CGO_CFLAGS=-O0 CGO_CXXFLAGS=-O0 \
    build::plain_tool vale vale github.com/vale-cli/vale/v3/cmd/vale strip
}

# build::tools builds the named tools of ALL_TOOLS.
build::tools() {
  local name
  for name in "$@"; do
    case "${name}" in
      containerd|containerd-shim-runc-v2|ctr) build::containerd "${name}" ;;
      crun|crun-systemd) build::crun "${name}" ;;
      addons|cni|crictl|gvisor|istio|kyverno-1.18|runc|syft|vale) "build::${name}" ;;
      *) build::from_table "${name}" ;;
    esac
  done
}

# build::test compiles the tests of package $2 in the tree into the binary $1. Remaining arguments
# are passed to 'go test'.
build::test() {
  deps::tree
  # With a cold cache, vetting the dependencies of upstream's specs takes minutes.
  build::go "$1" test "${TREE}" -vet=off -ldflags "all=$(build::ldflags)" -c -o "${GO_OUT}/$1" "${@:3}" "$2"
}

# build::upstream_test compiles the tests in test/$1 with upstream's version of the git pathspecs
# $2... A Go overlay replaces the patched files with upstream's, and hides the new ones.
build::upstream_test() {
  local name=$1 dir=${REPO_ROOT}/_output/upstream-overlays/$1 change path entries=()
  deps::tree
  while read -r change path; do
    if [[ ${change} == A ]]; then
      entries+=("\"${path}\": \"\"")
    else
      mkdir -p "${dir}/${path%/*}"
      git -C "${TREE}" show "upstream:${path}" >"${dir}/${path}"
      entries+=("\"${path}\": \"${dir}/${path}\"")
    fi
  done < <(build::changed_files "${@:2}")
  (IFS=,; echo "{\"Replace\": {${entries[*]}}}") >"${dir}/overlay.json"
  build::test "${name}_upstream.test" "./test/${name}" -overlay="${dir}/overlay.json"
}

# build::changed_files prints the files below the given directories of the tree that differ from
# upstream, as 'git diff --name-status' does. It includes new files that are not saved yet.
build::changed_files() {
  git -C "${TREE}" diff --name-status --no-renames upstream -- "$@"
  git -C "${TREE}" ls-files --others --exclude-standard -- "$@" | sed 's/^/A /'
}

# build::plugin builds kubectl-dynamic, which does not need the tree.
build::plugin() {
  build::go kubectl-dynamic build "${REPO_ROOT}/client" ${GOGCFLAGS:+"-gcflags=${GOGCFLAGS}"} \
    -ldflags "all=$(build::ldflags)" -o "${GO_OUT}/" ./cmd/kubectl-dynamic
  install "${REPO_ROOT}/client/cmd/kubectl-dynamic/kubectl_complete-dynamic" "${GO_OUT}/"
}

build::integrations() {
  build::go integrations build "${REPO_ROOT}/integrations" -ldflags '-s -w' -o "${GO_OUT}/" ./...
  if [[ -f ${GO_OUT}/slurm ]]; then
    mv "${GO_OUT}"/slurm{,-dynamic}
  fi
}

# build::hold builds kubelet-hold, which runs in any image and counts toward a container's memory.
# It must therefore be static, and cannot have the race detector.
build::hold() {
  deps::tree
  GOTOOLCHAIN=${TREE_GOTOOLCHAIN:-${GOTOOLCHAIN:-}} \
    build::go kubelet-hold build "${TREE}" -ldflags '-s -w' -o "${GO_OUT}/" ./cmd/kubelet-hold
}

# build::tree builds the named Kubernetes binaries.
build::tree() (
  local name packages=()
  # TREE can be unpatched Kubernetes, which has no kubelet-hold.
  if [[ " $* " == *" kubelet-hold "* || ( " $* " == *" kubelet "* && -f ${TREE}/cmd/kubelet-hold/main.go ) ]]; then
    build::hold
  fi
  go::apply_race
  for name in "$@"; do
    case "${name}" in
      ginkgo) packages+=(github.com/onsi/ginkgo/v2/ginkgo) ;;
      dra-test-driver) packages+=(./test/e2e/dra/test-driver) ;;
      dynamic_perf) packages+=(./test/dynamic_perf) ;;
      kubectl-dynamic|kubelet-hold) ;;
      kube*) packages+=("./cmd/${name}") ;;
    esac
  done
  # A single 'go build' compiles shared packages once and overlaps linking with compiling.
  if (( ${#packages[@]} > 0 )); then
    local names=("${packages[@]##*/}")
    deps::tree
    GOTOOLCHAIN=${TREE_GOTOOLCHAIN:-${GOTOOLCHAIN:-}} \
      build::go "${names[*]}" build "${TREE}" ${GOGCFLAGS:+"-gcflags=${GOGCFLAGS}"} \
      -ldflags "all=$(build::ldflags)" -o "${GO_OUT}/" "${packages[@]}"
  fi
  for name in "$@"; do
    case "${name}" in
      kubectl-dynamic) build::plugin ;;
      dra-test-driver) ln --force "${GO_OUT}"/{,dra-}test-driver ;;
      e2e.test) build::test e2e.test ./test/e2e ;;
      dynamic_controlplane|dynamic_fuzz|dynamic_sim) build::test "${name}.test" "./test/${name}" ;;
      dynamic_sim_upstream) build::upstream_test dynamic_sim pkg/kubelet pkg/volume ;;
      # The patches to the versioned types and their clients have no logic. Reverting them would
      # recompile almost every package.
      dynamic_controlplane_upstream)
        build::upstream_test dynamic_controlplane pkg plugin staging ':!staging/src/k8s.io/'{api,client-go} ;;
    esac
  done
)

# build::target_name prints the name of the binary if $1 is upstream's spelling of a target.
# Otherwise, it prints $1.
build::target_name() {
  local path=${1#./} name
  path=${path%/}
  path=${path#k8s.io/kubernetes/}
  for name in "${KUBERNETES[@]}" "${OTHER_KUBERNETES[@]}"; do
    if [[ ${path} == "cmd/${name}" ]]; then
      echo "${name}"
      return
    fi
  done
  case "${path}" in
    test/e2e/e2e.test) echo e2e.test ;;
    github.com/onsi/ginkgo/v2/ginkgo|vendor/github.com/onsi/ginkgo/v2/ginkgo) echo ginkgo ;;
    *) printf '%s\n' "$1" ;;
  esac
}

build::main() {
  local target kubernetes=() e2e=() tools=() early=() late=() images='' haproxy='' integrations=''
  if (( $# == 0 )); then
    set -- kubernetes
  fi
  for target in "$@"; do
    target=$(build::target_name "${target}")
    case "${target}" in
      cluster) kubernetes+=("${COMPONENTS[@]}") tools+=(etcd "${RUNTIME_TOOLS[@]}") images=yes ;;
      kubernetes) kubernetes+=("${KUBERNETES[@]}") ;;
      e2e) e2e+=(ginkgo e2e.test) ;;
      runtime) tools+=("${RUNTIME_TOOLS[@]}") ;;
      images) images=yes ;;
      haproxy) haproxy=yes ;;
      integrations) integrations=yes ;;
      *)
        if [[ " ${KUBERNETES[*]} ${OTHER_KUBERNETES[*]} " == *" ${target} "* ]]; then
          kubernetes+=("${target}")
        elif [[ " ${TEST_BINARIES[*]} " == *" ${target} "* ]]; then
          e2e+=("${target}")
        elif [[ " ${ALL_TOOLS[*]} " == *" ${target} "* ]]; then
          tools+=("${target}")
        else
          log::die "unknown target '${target}';" \
            "groups: cluster kubernetes e2e runtime images haproxy integrations;" \
            "binaries: ${KUBERNETES[*]} ${OTHER_KUBERNETES[*]} ${TEST_BINARIES[*]} ${ALL_TOOLS[*]}"
        fi ;;
    esac
  done

  if [[ ${RUNTIME:-} == crun && " ${tools[*]} " == *" runc "* ]]; then
    tools+=(crun)
  fi
  preflight::run check:go "${@/#/build/}"
  mkdir -p "${GO_OUT}" "${IMAGES_OUT}"

  for target in "${tools[@]}"; do
    if [[ " ${TREE_TOOLS[*]} " == *" ${target} "* ]]; then late+=("${target}"); else early+=("${target}"); fi
  done
  # Build the tools and the tree concurrently, so that one build uses the CPU while the other
  # downloads or links. Use a pipeline because background jobs do not receive Ctrl-C.
  { build::tools "${early[@]}" >&3 | build::tree "${kubernetes[@]}" "${e2e[@]}"; } 3>&1
  build::tools "${late[@]}"

  if [[ -n ${images} ]]; then
    deps::tree
    local agnhost_version
    agnhost_version=$(<"${TREE}/test/images/agnhost/VERSION")
    build::go images build "${TREE}" -ldflags "-s -w -X=main.Version=${agnhost_version}" \
      -o "${IMAGES_OUT}/agnhost" ./test/images/agnhost
    go build -C "${REPO_ROOT}" -o "${IMAGES_OUT}/assemble" ./build/images
    "${IMAGES_OUT}/assemble" -tree "${TREE}" -agnhost "${IMAGES_OUT}/agnhost" -out "${IMAGES_OUT}"
  fi
  if [[ -n ${integrations} ]]; then
    build::integrations
  fi
  if [[ -n ${haproxy} ]]; then
    build::haproxy bookworm 2.6
    build::haproxy trixie 3.0
  fi
  log::step "built into ${GO_OUT}"
}

build::main "$@"
