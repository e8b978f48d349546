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

# Checks the machine against hack/lib/requirements.sh, so that no target fails after a long build
# for a reason that was known before it.
#
# If a function check::<name> finds a problem, it prints the cause on the first line, and the fix on
# the following lines. Otherwise, it prints nothing.

source "${REPO_ROOT}/hack/lib/docker.sh"
source "${REPO_ROOT}/hack/lib/packages.sh"
source "${REPO_ROOT}/hack/lib/requirements.sh"

check::go() {
  local error='go is not in PATH'
  if ! command -v go >/dev/null || ! error=$(cd "${REPO_ROOT}" && GOFLAGS='' go list -m 2>&1); then
    echo "Go $(sed -n 's/^go //p' "${REPO_ROOT}/go.mod") or later is required: ${error##*$'\n'}"
    echo "Install it from https://go.dev/dl/, and add it to PATH. Note that sudo resets PATH."
  fi
}

check::python() {
  if ! "$(python::command)" -c 'import ensurepip' &>/dev/null; then
    echo "$(python::command) is required, with its module venv."
    echo "Install it from https://www.python.org/downloads/, and add it to PATH. Note that sudo resets PATH."
  fi
}

# check::ownership finds repositories that git rejects, usually because another user owns them.
check::ownership() {
  local repository error
  packages::has git || return 0
  for repository in "${REPO_ROOT}" "${TREE}"; do
    if [[ ! -e ${repository}/.git ]] || error=$(git -C "${repository}" rev-parse --git-dir 2>&1); then
      continue
    fi
    echo "git rejects the repository ${repository}: ${error%%$'\n'*}"
    if [[ $(stat --format=%u "${repository}") == "$(id -u)" ]]; then
      echo "Repair the repository, or replace it with a new one."
    else
      echo "Run make as its owner, or in your own clone. Or, if you trust its owner, run:"
      printf '  git config --global --add safe.directory %q\n' "${REPO_ROOT}" "${TREE}"
    fi
    return
  done
}

# check::output finds directories that an earlier run as root has left.
check::output() {
  local directory
  for directory in "${REPO_ROOT}/_output" "${TREE}" "${GO_OUT}" "${IMAGES_OUT}" "${TEST_OUT}"; do
    directory=$(preflight::existing_parent "${directory}")
    if [[ ! -w ${directory} ]]; then
      echo "You cannot write to ${directory}, which belongs to $(stat --format=%U "${directory}")."
      echo "Use your own copy of the repository, or run: sudo chown -R $(id -u) ${directory@Q}"
      return
    fi
  done
}

check::clone() {
  if ! repo::is_clone; then
    echo "This target reads the git history, but ${REPO_ROOT} has no .git."
    echo "Use a git clone instead of a source archive."
  fi
}

# check::root requires the privileges of a kubelet. The arguments are a command that grants root.
check::root() {
  # shellcheck disable=SC2016 # Expanded by the inner shell.
  local probe='CAP_NET_ADMIN=12
    (( (0x$(sed -n "s/^CapEff:\s*//p" /proc/self/status) >> CAP_NET_ADMIN) & 1 )) &&
    [[ -w /proc/sys/vm/overcommit_memory ]] &&
    [[ -w /sys/fs/cgroup/cgroup.procs || -w /sys/fs/cgroup/pids/cgroup.procs ]]'
  if [[ $("$@" id -u 2>/dev/null) != 0 ]]; then
    echo "The local cluster requires root."
    echo "Run make as root, preferably on a disposable machine."
  elif ! "$@" unshare --mount --net bash -c "${probe}" 2>/dev/null; then
    echo "Root cannot manage namespaces, networks and cgroups here, as in an unprivileged container."
    echo "Use a virtual machine, or start the container with --privileged."
  fi
}

# check::sudo is check::root for targets that need root only in hack/local-up-cluster.sh, which
# calls sudo.
check::sudo() {
  if [[ $(id -u) == 0 ]]; then
    check::root
  elif [[ -t 0 ]]; then
    check::root sudo
  else
    check::root sudo --non-interactive
  fi
}

# check::docker requires a daemon that answers, or one that preflight::run can start.
check::docker() {
  local error='docker is not in PATH'
  if command -v docker >/dev/null && error=$(docker::ping 2>&1); then
    if [[ $(docker --version) != "Docker version"* ]]; then
      echo "kind requires Docker, but 'docker --version' reports: $(docker --version)"
      echo "Install Docker."
    fi
    return
  fi
  error="kind requires Docker, which is not available: ${error##*$'\n'}"
  # A daemon on the default socket would not help a client that connects elsewhere.
  if [[ -n ${DOCKER_HOST:-} || $(docker context show 2>/dev/null || echo default) != default ]]; then
    echo "${error}"
    echo "Start that daemon, or unset DOCKER_HOST and use the default Docker context."
  elif [[ -n $(check::root) ]]; then
    echo "${error}"
    echo "Start Docker and join the group docker. Or run make as root with all privileges, which starts it."
  elif ! packages::has docker.io && ! packages::can_install; then
    echo "${error}"
    echo "Install Docker."
  fi
}

# check::kind_base requires a base image for the nodes. It pulls the image, because only a pull
# shows whether the daemon reaches the registry.
check::kind_base() {
  local base error can_build=false
  if [[ ! ${KIND_BASE:-} =~ ^(registry|local)?$ ]]; then
    echo "KIND_BASE has the unknown value '${KIND_BASE}'."
    echo "Set it to registry or local, or unset it."
    return
  fi
  if [[ ${KIND_BASE:-} == registry && ${RUNTIME:-} == crun ]]; then
    echo "RUNTIME=crun needs D-Bus, which kind's own base image lacks."
    echo "Set KIND_BASE=local, or unset RUNTIME."
    return
  fi
  # The other checks report a missing Docker or Go.
  docker::ping 2>/dev/null || return 0
  # Only the Debian image below the local base image needs root.
  if [[ -z $(check::root) ]] || docker image inspect kindest/base:debian &>/dev/null; then
    can_build=true
  fi
  if [[ ${can_build} == true && ${KIND_BASE:-} != registry ]]; then
    return
  fi
  if [[ ${KIND_BASE:-} == local ]]; then
    echo "Building kind's base image requires root."
    echo "Run make as root, or unset KIND_BASE."
  elif base=$(docker::kind_base 2>/dev/null) && ! error=$(docker::ensure_image "${base}" 2>&1); then
    echo "Docker cannot pull ${base}: ${error##*$'\n'}"
    echo "Fix the pull, or run make as root with KIND_BASE=local, which builds a replacement."
  fi
}

check::static() {
  if [[ -n ${KUBE_RACE:-} ]]; then
    echo "Binaries with the race detector need a C library, which the images of the components lack."
    echo "Unset KUBE_RACE, or use the local cluster."
  fi
}

check::x86_64() {
  if [[ $(uname -m) != x86_64 ]]; then
    echo "The VM requires an x86_64 host, but this host is $(uname -m)."
    echo "Use the local cluster or kind instead."
  fi
}

check::inotify() {
  if (( $(</proc/sys/fs/inotify/max_user_instances) < 1024 )); then
    echo "The nodes need more inotify instances."
    echo "Run: sudo sysctl fs.inotify.max_user_instances=1024 fs.inotify.max_user_watches=524288"
  fi
}

# check::disk requires space for _output and Go's caches to reach $1 GiB in total.
check::disk() {
  local percent directory mount free used
  local -A needed=() directories=()
  while read -r percent directory; do
    [[ ${directory} == /* ]] || continue
    mount=$(stat --format=%m "$(preflight::existing_parent "${directory}")/")
    needed[${mount}]=$((${needed[${mount}]:-0} + $1 * 1024 * percent / 100))
    directories[${mount}]+=${directory}/$'\n'
  done <<END
25 ${REPO_ROOT}/_output
55 $(go env GOCACHE 2>/dev/null)
20 $(go env GOMODCACHE 2>/dev/null)
END
  for mount in "${!needed[@]}"; do
    free=$(df --block-size=1M --output=avail "${mount}" | tail -n 1)
    (( free < ${needed[${mount}]} )) || continue
    # Earlier runs have already written a part. Even then, linking needs temporary space.
    used=$(printf %s "${directories[${mount}]}" |
      { xargs --delimiter='\n' du --summarize --total --block-size=1M 2>/dev/null || true; } | tail -n 1 | cut -f 1)
    local remaining=$((${needed[${mount}]} - used))
    remaining=$((remaining > 1024 ? remaining : 1024))
    if (( free < remaining )); then
      echo "The file system ${mount} has $((free)) MiB free, but this target needs about ${remaining} MiB."
      echo "Free up space, for example with 'go clean -cache', or move the repository or GOCACHE."
    fi
  done
}

# preflight::existing_parent prints the path $1, or its closest parent that exists.
preflight::existing_parent() {
  local path=$1
  until [[ -e ${path} ]]; do
    path=$(dirname "${path}")
  done
  echo "${path}"
}

# preflight::expand prints its arguments, with each row's name replaced by that row's needs.
preflight::expand() {
  local name row
  for name in "$@"; do
    case "${name}" in
      deb:*|check:*|disk:*) echo "${name}" ;;
      *) read -ra row <<<"${REQUIREMENTS[${name}]:-}" && preflight::expand "${row[@]}" ;;
    esac
  done
}

# preflight::select prints the needs of type $1, such as deb, of the rows $2...
preflight::select() {
  preflight::expand "${@:2}" | sed -n "s/^$1://p" | sort --unique --version-sort
}

# preflight::problems prints the problems that the checks of the named rows find.
preflight::problems() {
  local name checks disk
  checks=$(preflight::select check "$@")
  for name in ${checks}; do
    # Report missing privileges only once.
    [[ ${name} != sudo || ${checks} != *root* ]] || continue
    "check::${name}" | preflight::as_item
  done
  disk=$(preflight::select disk "$@" | tail -n 1)
  if [[ -n ${disk} ]]; then
    check::disk "${disk}" | preflight::as_item
  fi
}

# preflight::as_item formats its input as an item of a list.
preflight::as_item() {
  sed '1s/^/- /; 2,$s/^/  /'
}

# preflight::alternatives prints the main targets for which the machine has the privileges.
preflight::alternatives() {
  if [[ -n $(preflight::problems build) ]] || ! packages::has git; then
    return
  fi
  echo
  echo "These targets work on this machine. Those with * may first list packages to install."
  echo "  make                  build Kubernetes and the kubectl plugin"
  echo "  make demo-sim         watch the kubelet add and remove containers on a simulated runtime"
  echo "  make fork DIR=<path>  export a Kubernetes repository with the patches"
  echo "  make test *           run the tests that this machine can run"
  if [[ -z $(check::root) ]]; then
    echo "  make demo *           add and remove containers on a local cluster"
  elif timeout 2 docker version &>/dev/null; then
    echo "  make kind-up *        start a kind cluster, if Docker can pull images"
  fi
}

# preflight::run checks the needs of the named rows. If there are problems, it prints all of them
# and exits without changing the machine. As root, it installs missing packages and starts Docker.
preflight::run() {
  local problems package missing=() must_start_docker=false
  problems=$(preflight::problems "$@")
  if [[ -z ${problems} && $(preflight::select check "$@") == *docker* ]] && ! docker::ping 2>/dev/null; then
    must_start_docker=true
    set -- "$@" deb:docker.io
  fi
  for package in $(preflight::select deb "$@"); do
    packages::has "${package}" || missing+=("${package}")
  done
  if (( ${#missing[@]} > 0 )) && ! packages::can_install; then
    problems+=${problems:+$'\n'}$(packages::explain "${missing[@]}" | preflight::as_item)
  fi
  if [[ -n ${problems} ]]; then
    log::die "$(printf 'this machine does not meet the requirements:\n\n%s\n' "${problems}"; preflight::alternatives)"
  fi

  if (( ${#missing[@]} > 0 )); then
    packages::install "${missing[@]}"
  fi
  if [[ ${must_start_docker} == true ]]; then
    # Debian 13 has a separate package for the client.
    command -v docker >/dev/null || packages::install docker-cli
    docker::start
  fi
}
