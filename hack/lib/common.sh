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

# If CDPATH is set, cd may print the new directory.
unset CDPATH
# shellcheck disable=SC2034 # Used by the scripts that source this file.
REPO_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)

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
# shellcheck disable=SC2034 # Used by the scripts that source this file.
COMPILER_GOGC=${GOGC:-400}

# log::step prints a message, prefixed with the seconds since the script started.
log::step() {
  printf '[%4ds] %s\n' "${SECONDS}" "$*"
}

log::warn() {
  printf '[%4ds] WARNING: %s\n' "${SECONDS}" "$*" >&2
}

# log::die prints an error and exits the script. The message should say how to fix the error.
log::die() {
  printf '[%4ds] ERROR: %s\n' "${SECONDS}" "$*" >&2
  exit 1
}

# version::default prints the version to build if KUBE_GIT_VERSION is not set. See docs/CHANGELOG.md
# for the versioning scheme.
version::default() {
  printf '%s+dynamic.1\n' "$(sed -n 's/^[[:space:]]*k8s\.io\/kubernetes //p' "${REPO_ROOT}/go.mod")"
}

# version::toolchain prints the GOTOOLCHAIN value for release builds: GOTOOLCHAIN itself if it names
# a version, or else the Go version of the upstream release.
version::toolchain() {
  # Ignore 'local', which many hosts set by default.
  if [[ ${GOTOOLCHAIN:-} == go* ]]; then
    echo "${GOTOOLCHAIN}"
  else
    echo "go$(<"${TREE:-${REPO_ROOT}/_output/tree}/.go-version")"
  fi
}

# cluster::exists succeeds if the cluster managed by script $1 exists, even if some components are
# stopped. Callers must not delete a cluster that they did not create.
cluster::exists() {
  [[ $("$1" status -o json 2>/dev/null | jq .up) == true ]]
}

# e2e::known_failures prints the lines of hack/e2e-known-failures.txt that apply to cluster type $1.
e2e::known_failures() {
  awk -F '\t' -v cluster="$1" '!/^(#|$)/ && ($2 == "any" || index("," $2 ",", "," cluster ","))' "${REPO_ROOT}/hack/e2e-known-failures.txt"
}

# test::count prints the number of tests that match the XPath predicate $1 in the given JUnit files.
# It ignores two kinds of e2e entries: unselected specs, which are reported as skipped with zero
# duration, and suite setup and teardown nodes, unless they failed.
test::count() {
  local tests="//testcase[not(@status='skipped' and @time='0')]"
  tests+="[not(starts-with(@name, '[')) or starts-with(@name, '[It]') or failure or error]"
  local report total=0
  for report in "${@:2}"; do
    if [[ -f ${report} ]]; then
      total=$((total + $(xmllint --huge --xpath "count(${tests}$1)" "${report}" || echo 0)))
    fi
  done
  echo "${total}"
}

# deps::require ensures that the named Debian packages are installed. As root, it installs missing
# packages. Otherwise, it prints the install command and exits.
deps::require() {
  local package missing=()
  if ! command -v dpkg-query >/dev/null; then
    log::warn "not a Debian host; make sure that the equivalents of these packages are installed: $*"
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
  # Take a lock, because hack/test.sh runs scripts concurrently, and a second apt-get would fail.
  if ! { flock 8 && apt-get -o Acquire::Retries=5 update 8<&- && DEBIAN_FRONTEND=noninteractive \
      apt-get -o Acquire::Retries=5 -o DPkg::Lock::Timeout=120 install -y --no-install-recommends "${missing[@]}" 8<&-; } 8</var/lib/apt >"${out}" 2>&1; then
    tail -n 20 "${out}" >&2
    rm -f "${out}"
    log::die "apt-get could not install ${missing[*]}"
  fi
  rm -f "${out}"
}
