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

# Shared by the scripts in hack/. To be sourced.

# With it, cd may print where it went.
unset CDPATH
# shellcheck disable=SC2034 # Used by the scripts that source this file.
REPO_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)

# Go's build cache serves only builds with the same flags, so those of all scripts are here: one tag more in one of them
# compiles Kubernetes a second time. The tags are upstream's, but for 'notest', with which tests do not pass: only releases
# add it. -buildvcs=false because the tree's own git commit says nothing.
export CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false -tags=selinux,grpcnotrace${GOTAGS:+,${GOTAGS}}"
if [[ -z ${GOGCFLAGS:-} ]]; then
  # A tenth of the compiler's time, for what only a debugger reads.
  GOFLAGS+=" -gcflags=all=-dwarf=false"
fi

# log::step prints a line with the seconds since the script started.
log::step() {
  printf '[%4ds] %s\n' "${SECONDS}" "$*"
}

log::warn() {
  printf '[%4ds] WARNING: %s\n' "${SECONDS}" "$*" >&2
}

# log::die prints an error that says what to do and ends the script.
log::die() {
  printf '[%4ds] ERROR: %s\n' "${SECONDS}" "$*" >&2
  exit 1
}

# version::default prints the version that is built unless KUBE_GIT_VERSION says another; docs/CHANGELOG.md explains it.
version::default() {
  printf '%s+dynamic.1\n' "$(sed -n 's/^[[:space:]]*k8s\.io\/kubernetes //p' "${REPO_ROOT}/go.mod")"
}

# version::toolchain prints the Go that upstream builds its release with, for GOTOOLCHAIN, or the one that the caller has chosen there.
version::toolchain() {
  # 'local' is set on many machines, and is no choice.
  if [[ ${GOTOOLCHAIN:-} == go* ]]; then
    echo "${GOTOOLCHAIN}"
  else
    echo "go$(<"${TREE:-${REPO_ROOT}/_output/tree}/.go-version")"
  fi
}

# cluster::exists succeeds if there is a cluster of the script $1, whether all of it runs or not: it is not the caller's to end.
cluster::exists() {
  [[ $("$1" status -o json 2>/dev/null | jq .up) == true ]]
}

# e2e::known_failures prints the lines of hack/e2e-known-failures.txt that hold for the cluster $1. The second column names
# the clusters on which the spec fails.
e2e::known_failures() {
  awk -F '\t' -v cluster="$1" '!/^(#|$)/ && ($2 == "any" || index("," $2 ",", "," cluster ","))' "${REPO_ROOT}/hack/e2e-known-failures.txt"
}

# deps::require makes sure that the named Debian packages are installed:
# installs the missing ones as root, else names the command to run.
deps::require() {
  local package missing=()
  if ! command -v dpkg-query >/dev/null; then
    log::warn "not a Debian machine; install the equivalent of: $*"
    return 0
  fi
  for package in "$@"; do
    if [[ $(dpkg-query -W -f '${db:Status-Status}' "${package}" 2>/dev/null) != installed ]]; then
      missing+=("${package}")
    fi
  done
  if (( ${#missing[@]} == 0 )); then
    return 0
  fi
  if (( EUID != 0 )); then
    log::die "missing Debian packages; run: sudo apt-get install -y --no-install-recommends ${missing[*]}"
  fi
  log::step "installing Debian packages: ${missing[*]}"
  local out
  out=$(mktemp)
  if ! { apt-get -o Acquire::Retries=5 update && DEBIAN_FRONTEND=noninteractive \
      apt-get -o Acquire::Retries=5 -o DPkg::Lock::Timeout=120 install -y --no-install-recommends "${missing[@]}"; } >"${out}" 2>&1; then
    tail -n 20 "${out}" >&2
    rm -f "${out}"
    log::die "apt-get could not install ${missing[*]}"
  fi
  rm -f "${out}"
}
