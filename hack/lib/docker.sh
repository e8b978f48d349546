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

# Provides what kind needs from Docker: a daemon, and a base image for the nodes.

# docker::ping fails with Docker's error unless a daemon answers.
docker::ping() {
  docker version >/dev/null
}

# docker::start starts the host's Docker daemon. No script stops the daemon, because other
# containers may have come to depend on it.
docker::start() {
  local log=${REPO_ROOT}/_output/dockerd.log deadline pid
  if [[ -d /run/systemd/system ]]; then
    log::step "starting Docker; to stop it later, run: systemctl stop docker"
    systemctl start docker || log::die "failed to start Docker; see: journalctl --unit=docker"
    return
  fi
  mkdir -p "${log%/*}"
  (
    # Close the other descriptors, so that the daemon does not inherit the locks of the caller.
    for fd in /proc/self/fd/*; do
      fd=${fd##*/}
      if (( fd > 2 )); then
        exec {fd}>&-
      fi
    done
    exec setsid dockerd
  ) </dev/null >"${log}" 2>&1 &
  pid=$! deadline=$((SECONDS + 120))
  disown "${pid}"
  until docker version >/dev/null 2>&1; do
    # The daemon exits if another one is starting, such as one that the installation started.
    kill -0 "${pid}" 2>/dev/null || pid=$(pgrep --exact --oldest dockerd) ||
      log::die "failed to start Docker, see ${log}: $(tail -n 1 "${log}")"
    (( SECONDS < deadline )) || log::die "timed out waiting for Docker (process ${pid}) to start; see ${log}"
    sleep 0.5
  done
  log::step "started Docker, which keeps running; to stop it, run: kill ${pid}"
}

# docker::kind_source downloads the source of kind, and prints its directory.
docker::kind_source() {
  go mod download -C "${REPO_ROOT}/hack/tools/kind" sigs.k8s.io/kind &&
    go list -C "${REPO_ROOT}/hack/tools/kind" -m -f '{{.Dir}}' sigs.k8s.io/kind
}

# docker::kind_base prints the name of kind's base image.
docker::kind_base() {
  local source
  source=$(docker::kind_source) || return
  sed -n 's/^const DefaultBaseImage = "\(.*\)"/\1/p' "${source}/pkg/build/nodeimage/defaults.go"
}

# docker::ensure_image pulls the image $1 unless Docker has it.
docker::ensure_image() {
  docker image inspect "$1" &>/dev/null || docker pull --quiet "$1" >/dev/null
}
