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

# Builds the image localhost/slurm:24.11 from Debian's Slurm packages and client/examples/slurm, as
# the docker-archive _output/slurm/image.tar. To update the packages, delete _output/slurm.
#
# Usage: hack/slurm-image.sh

set -o errexit -o nounset -o pipefail

# shellcheck source=hack/lib/common.sh
source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
# shellcheck source=hack/lib/image.sh
source "${REPO_ROOT}/hack/lib/image.sh"

out=${REPO_ROOT}/_output/slurm
mkdir -p "${out}"
work=$(mktemp -d)
trap 'rm -rf "${work}"' EXIT
umask 022

if [[ ! -f ${out}/debian.tar ]]; then
  # Debian 13 is the first release whose Slurm accepts an image name instead of a bundle directory.
  log::step "downloading Slurm from Debian 13"
  image::debian "${out}/debian.tar" trixie base-files,busybox-static,dash,munge,slurm-client,slurmctld,slurmd
fi

# The second layer has the hook, and the files that the packages' install scripts would create.
log::step "building the hook and the broker"
root=${work}/root
mkdir -p "${root}"/{etc,run/munge,usr/bin,usr/sbin,usr/local/bin,var/lib/slurm}
go build -C "${REPO_ROOT}/client" -ldflags='-s -w' -o "${root}/usr/bin/" ./examples/broker ./examples/slurm
mv "${root}"/usr/bin/slurm{,-dynamic}
tar -xOf "${out}/debian.tar" ./usr/bin/busybox >"${work}/busybox"
chmod +x "${work}/busybox"
for applet in $("${work}/busybox" --list | grep -vxE 'busybox|sh'); do
  ln -s busybox "${root}/usr/bin/${applet}"
done
for daemon in slurmctld slurmd slurmstepd; do
  ln -s "${daemon}-wlm" "${root}/usr/sbin/${daemon}"
done
for user in root:0 alice:1001 bob:1002 slurm:64030; do
  echo "${user%:*}:x:${user#*:}:${user#*:}::/home/${user%:*}:/bin/sh" >>"${root}/etc/passwd"
  echo "${user%:*}:x:${user#*:}:" >>"${root}/etc/group"
done
cat >"${root}/usr/local/bin/run-as" <<'SCRIPT'
#!/bin/sh
# Usage: run-as USER COMMAND [ARG...]
exec su -l -c 'exec "$0" "$@"' -- "$@"
SCRIPT
chmod +x "${root}/usr/local/bin/run-as"
tar=(tar --sort=name --mtime=@0 --numeric-owner -C "${root}")
"${tar[@]}" --owner=0 --group=0 --exclude=var/lib/slurm -cf "${work}/hook.tar" etc run usr var
"${tar[@]}" --owner=64030 --group=64030 --mode=700 -rf "${work}/hook.tar" var/lib/slurm

cd "${work}"
ln -s "${out}/debian.tar" .
image::write "${out}/image.tar" localhost/slurm:24.11 '{"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"]}' debian.tar hook.tar
