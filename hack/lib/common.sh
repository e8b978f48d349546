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

# Common helpers for the scripts in hack/.

# shellcheck disable=SC2034 # The scripts that source this file use its variables.

# Check the operating system first, because the rest needs bash 5 and GNU coreutils.
if [[ $(uname -s) != Linux ]]; then
  echo "ERROR: this project requires Linux, not $(uname -s). Use a Linux virtual machine." >&2
  echo "Only the kubectl plugin builds on any system: go install -C client ./cmd/kubectl-dynamic" >&2
  exit 1
fi
if (( BASH_VERSINFO[0] < 5 )) || ! realpath -m / &>/dev/null; then
  echo "ERROR: the scripts require bash 5 or later and GNU coreutils. Install them." >&2
  exit 1
fi

# On Debian, a plain user's PATH has /usr/bin, but not the directory of iptables and dockerd.
if [[ :${PATH}: == *:/usr/bin:* && :${PATH}: != *:/usr/sbin:* ]]; then
  PATH+=:/usr/sbin
fi

# If CDPATH is set, cd may print the new directory.
unset CDPATH
REPO_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)

VM_DIR=${REPO_ROOT}/_output/vm

# The environment can override these paths. They are absolute, because tests change directories.
TREE=$(realpath -m "${TREE:-${REPO_ROOT}/_output/tree}")
GO_OUT=$(realpath -m "${GO_OUT:-${REPO_ROOT}/_output/bin}")
IMAGES_OUT=$(realpath -m "${IMAGES_OUT:-${REPO_ROOT}/_output/images}")
TEST_OUT=$(realpath -m "${TEST_OUT:-${REPO_ROOT}/_output/test}")
# The script that manages the cluster: hack/local-up-cluster.sh, hack/kind.sh or hack/vm.sh.
CLUSTER=$(realpath -m "${LOCAL_UP_CLUSTER:-${REPO_ROOT}/hack/local-up-cluster.sh}")

# Every cluster has this image.
IMAGE=registry.k8s.io/e2e-test-images/busybox:1.37.0-2

# All scripts share these flags because they are part of Go's build cache key. A single extra tag
# would recompile Kubernetes. The tags match upstream's, except that only release builds add
# 'notest', which breaks tests. VCS stamping is disabled because the composed tree's commit is not
# meaningful.
export CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false -tags=selinux,grpcnotrace${GOTAGS:+,${GOTAGS}}"
if [[ -z ${GOGCFLAGS:-} ]]; then
  # Generating debug information takes a tenth of the compile time.
  GOFLAGS+=" -gcflags=all=-dwarf=false"
fi
# Collecting garbage less often cuts compile time by a fifth. GOGC is not exported here, because the
# components of the local cluster would inherit it.
COMPILER_GOGC=${GOGC:-400}

export LOG_START=${LOG_START:-${EPOCHSECONDS}}

# log::step prints a message, prefixed with the seconds since the outermost script started.
log::step() {
  printf '[%4ds] %s\n' $((EPOCHSECONDS - LOG_START)) "$*"
}

log::warn() {
  printf '[%4ds] WARNING: %s\n' $((EPOCHSECONDS - LOG_START)) "$*" >&2
}

# log::die prints an error and exits the script. The message should say how to fix the error.
log::die() {
  printf '[%4ds] ERROR: %s\n' $((EPOCHSECONDS - LOG_START)) "$*" >&2
  exit 1
}

# host::cgroup_version prints 1 or 2.
host::cgroup_version() {
  if [[ $(stat -f -c %T /sys/fs/cgroup) == cgroup2fs ]]; then echo 2; else echo 1; fi
}

# host::has_cap_sys_resource succeeds if daemons may lower OOM scores.
host::has_cap_sys_resource() {
  local bounding
  # Check the bounding set because it is the same for all users. With kind, the Docker daemon needs
  # the capability, but the user who runs this script does not.
  bounding=$(sed -n 's/^CapBnd:[[:space:]]*//p' /proc/self/status)
  (( (0x${bounding} >> 24) & 1 ))
}

# repo::is_clone fails in a source archive, even if another git repository contains it.
repo::is_clone() {
  [[ -e ${REPO_ROOT}/.git ]]
}

# version::upstream prints the Kubernetes version that go.mod pins.
version::upstream() {
  sed -n 's/^[[:space:]]*k8s\.io\/kubernetes //p' "${REPO_ROOT}/go.mod"
}

# version::default prints the version to build if KUBE_GIT_VERSION is not set. See docs/CHANGELOG.md
# for the versioning scheme.
version::default() {
  echo "$(version::upstream)$(<"${REPO_ROOT}/build/version-suffix")"
}

# version::tree_toolchain prints the GOTOOLCHAIN value for the released Kubernetes binaries. The
# default is the Go version of the upstream release, which is too old for the modules outside the
# tree.
version::tree_toolchain() {
  echo "${TREE_GOTOOLCHAIN:-go$(<"${TREE}/.go-version")}"
}

# go::workspace prints a value for GOWORK, with which one command can test the modules client and
# integrations.
go::workspace() {
  local workspace=${REPO_ROOT}/_output/workspaces/client/go.work
  mkdir -p "${workspace%/*}"
  rm -f "${workspace}"
  GOWORK=${workspace} go work init "${REPO_ROOT}"/{client,integrations}
  echo "${workspace}"
}

# go::apply_race enables the race detector for the later go commands of this shell, if KUBE_RACE is
# -race. The detector needs cgo. Tools and images omit this call, because they must remain static.
go::apply_race() {
  case "${KUBE_RACE:-}" in
    '') ;;
    -race) CGO_ENABLED=1 GOFLAGS+=' -race' ;;
    *) log::die "KUBE_RACE must be -race or empty, not '${KUBE_RACE}'" ;;
  esac
}

# python::command prints the interpreter for the scripts' virtual environments. The version is the
# latest for which Ray has a wheel.
python::command() {
  echo "python$(<"${REPO_ROOT}/.python-version")"
}

# python::venv replaces the directory $1 with an empty virtual environment.
python::venv() {
  "$(python::command)" -m venv --clear "$1"
}

# eventually retries a command for two minutes, and prints its output only if it never succeeds.
eventually() {
  local output deadline=$((SECONDS + 120))
  until output=$("$@" 2>&1); do
    (( SECONDS < deadline )) || log::die "timed out: $*"$'\n'"${output}"
    sleep 0.5
  done
}

# logged runs a command and writes its output to the file $1. If the command fails, the script exits
# with the end of that output.
logged() {
  "${@:2}" &>"$1" || log::die "$2 failed; see $1, which ends with:"$'\n'"$(tail -n 20 "$1")"
}

# cluster::feature_gates prints the feature gates $1, and adds this project's unless $1 has one of
# them or AllAlpha. Otherwise, enabling an unrelated gate would disable the feature.
cluster::feature_gates() {
  if [[ ,$1 =~ ,(DynamicContainers|DynamicNodeLocalEphemeralVolumes|AllAlpha)= ]]; then
    echo "$1"
  else
    echo "DynamicContainers=true,DynamicNodeLocalEphemeralVolumes=true${1:+,$1}"
  fi
}

# cluster::get prints the result of the jq filter $1 for the cluster's status.
cluster::get() {
  { "${CLUSTER}" status -o json || true; } | jq --raw-output "$1"
}

# cluster::exists succeeds if the cluster exists, even if some components are stopped.
cluster::exists() {
  [[ $(cluster::get .up 2>/dev/null) == true ]]
}

# cluster::connect starts the cluster, or restarts its rebuilt components, and points kubectl at it.
cluster::connect() {
  "${CLUSTER}" up || return
  # Override the user's KUBECONFIG, which may point to another cluster.
  KUBECONFIG=$(cluster::get .kubeconfig)
  export KUBECONFIG PATH=${GO_OUT}:${PATH}
}

# cluster::acquire prepares a test to start the cluster, or to borrow one that is running. Tests
# connect to Service and Pod addresses that do not exist. Those packets would follow the default
# route, so the next 'up' isolates the cluster.
cluster::acquire() {
  [[ -z ${RELEASE_COMMAND:-} ]] || return 0
  if cluster::exists; then RELEASE_COMMAND=up; else RELEASE_COMMAND=down; fi
  CALLER_ISOLATED=${ISOLATED:-}
  export ISOLATED=${ISOLATED:-true}
}

# cluster::release undoes cluster::acquire. It deletes a cluster that the test has started. In a
# borrowed cluster, it restores the network and starts the components that the test has stopped.
cluster::release() {
  local command=${RELEASE_COMMAND:-}
  [[ -n ${command} ]] || return 0
  RELEASE_COMMAND='' ISOLATED=${CALLER_ISOLATED}
  # The user may have deleted the borrowed cluster meanwhile.
  if [[ ${command} == down ]] || cluster::exists; then
    "${CLUSTER}" "${command}" >/dev/null
  fi
}

# cluster::use acquires the cluster for a test until the script exits, and connects to it.
cluster::use() {
  trap cluster::release EXIT
  cluster::acquire
  cluster::connect
}

# cluster::ctr runs ctr against the cluster's containerd.
cluster::ctr() {
  CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS=true "${GO_OUT}/ctr" --namespace=k8s.io \
    --address="$(cluster::get '.runtimeEndpoint | ltrimstr("unix://")')" "$@"
}

# deps::built exits unless the named binaries are in GO_OUT.
deps::built() {
  local binary targets=()
  for binary in "$@"; do
    [[ ! -x ${GO_OUT}/${binary} ]] || continue
    case "${binary}" in
      cni/*) targets+=(cni) ;;
      *) targets+=("${binary%.test}") ;;
    esac
  done
  if (( ${#targets[@]} > 0 )); then
    log::die "binaries are missing from ${GO_OUT}; run: make WHAT='${targets[*]}'"
  fi
}

# deps::tree exits unless the tree has been composed.
deps::tree() {
  [[ -f ${TREE}/go.work ]] || log::die "composed tree not found in ${TREE}; run: make tree"
}

source "${REPO_ROOT}/hack/lib/preflight.sh"
source "${REPO_ROOT}/hack/lib/suites.sh"
