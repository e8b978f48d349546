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

# Builds the Slurm image, for the demo and the tests.

source "${REPO_ROOT}/hack/lib/image.sh"

# slurm::image builds _output/slurm/image.tar from Debian's Slurm packages and
# integrations/slurm. To update the packages, delete that directory.
slurm::image() (
  out=${REPO_ROOT}/_output/slurm
  work=${out}/work
  rm -rf "${work}"
  mkdir -p "${work}"
  umask 022

  if [[ ! -f ${out}/debian.tar ]]; then
    # Debian 13 is the first release whose Slurm accepts an image name instead of a bundle
    # directory.
    log::step "downloading Slurm from Debian 13"
    image::debian "${out}/debian.tar" extract trixie base-files,busybox-static,dash,munge,slurm-client,slurmctld,slurmd
  fi

  # The second layer has the hook, and the files that the packages' install scripts would create.
  log::step "building the hook and the broker"
  root=${work}/root
  mkdir -p "${root}"/{etc,run/munge,usr/bin,usr/sbin,usr/local/bin,var/lib/slurm}
  GO_OUT=${work} "${REPO_ROOT}/hack/build.sh" integrations
  mv "${work}"/{broker,slurm-dynamic} "${root}/usr/bin/"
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
  install /dev/stdin "${root}/usr/local/bin/run-as" <<'SCRIPT'
#!/bin/sh
# Usage: run-as USER COMMAND [ARG...]
exec su -l -c 'exec "$0" "$@"' -- "$@"
SCRIPT
  tar=(tar --sort=name --mtime=@0 --numeric-owner -C "${root}")
  "${tar[@]}" --owner=0 --group=0 --exclude=var/lib/slurm -cf "${work}/hook.tar" etc run usr var
  "${tar[@]}" --owner=64030 --group=64030 --mode=700 -rf "${work}/hook.tar" var/lib/slurm

  cd "${work}" || exit
  ln -s "${out}/debian.tar" .
  image::write "${out}/image.tar" localhost/slurm:24.11 \
    '{"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"]}' debian.tar hook.tar
)

# slurm::import_image builds the image, and imports it into the local cluster.
slurm::import_image() {
  slurm::image
  log::step "importing the image"
  cluster::ctr images import "${REPO_ROOT}/_output/slurm/image.tar" >/dev/null
}
