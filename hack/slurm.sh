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

# Builds the Slurm image and imports it into the local cluster, then runs a demo or the tests.
#
# Usage: hack/slurm.sh demo
#        hack/slurm.sh test [go test flag...]
#
# 'demo' starts Slurm in the namespace slurm of the running cluster, runs a job step, and leaves
# Slurm running. 'test' runs the Slurm tests in integrations/e2e, which include
# docs/tasks/run-slurm.md. If the cluster is not running, 'test' starts it and stops it afterward.

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/lib/common.sh"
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

  cd "${work}"
  ln -s "${out}/debian.tar" .
  image::write "${out}/image.tar" localhost/slurm:24.11 \
    '{"Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin"]}' debian.tar hook.tar
)

[[ ${1:-} == demo || ${1:-} == test ]] || log::die "usage: hack/slurm.sh demo | test [go test flag...]"
if [[ $1 == demo ]]; then
  cluster::exists || log::die "the local cluster is not running; run: make up"
fi
slurm::image
if [[ $1 == demo ]]; then cluster::connect; else cluster::use; fi
log::step "importing the image"
cluster::ctr images import "${REPO_ROOT}/_output/slurm/image.tar" >/dev/null

if [[ $1 == test ]]; then
  CLIENT_KUBECONFIG=${KUBECONFIG} SLURM_RUNTIME_ENDPOINT=$(cluster::get .runtimeEndpoint) GO_OUT=${GO_OUT} \
    go test -C "${REPO_ROOT}/integrations" -count=1 -vet=off -timeout=30m -v -run=TestSlurm "${@:2}" ./e2e
  exit
fi

kubectl create namespace slurm --dry-run=client -o yaml | kubectl apply -f -
kubectl apply --namespace=slurm --filename="${REPO_ROOT}"/integrations/{broker/rbac,slurm/slurm}.yaml
kubectl wait --namespace=slurm --for=condition=Ready pod/slurm --timeout=3m
set -o xtrace
kubectl exec --namespace=slurm slurm -- run-as alice \
  srun --container="${IMAGE}" --mem=64M -c1 id
{ set +o xtrace; } 2>/dev/null
log::step "Slurm is running; see docs/tasks/run-slurm.md; to remove it, run: kubectl delete namespace slurm"
