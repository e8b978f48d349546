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

# Lists what each make target needs from the machine. hack/lib/preflight.sh checks these needs:
#
#   deb:<package>   a Debian package, or its equivalent on another distribution
#   check:<name>    the function check::<name> must find no problem
#   disk:<GiB>      the space that _output and Go's caches take after the first run
#   <name>          the needs of another row

declare -A REQUIREMENTS=()

# needs adds the remaining arguments to the row $1.
needs() {
  REQUIREMENTS[$1]+=" ${*:2}"
}

# The targets of hack/build.sh and the checks of hack/verify.sh. The others need only Go.
needs build/cluster           build/{runtime,images}
needs build/crun              cgo deb:{curl,pkg-config,python3,libcap-dev,libseccomp-dev,libsystemd-dev}
needs build/crun-systemd      build/crun
needs build/gvisor            cgo deb:patch
needs build/haproxy           debian-image
needs build/images            cgo deb:busybox-static
needs build/runc              cgo deb:{pkg-config,libseccomp-dev}
needs build/runtime           build/runc
needs build/vale              cgo deb:g++
needs verify/alerts           deb:jq
needs verify/all              verify-all
needs verify/boilerplate      deb:python3
needs verify/codegen          deb:{jq,curl,openssl,protobuf-compiler}
needs verify/lint-python      check:python
needs verify/prose            build/vale
needs verify/shellcheck       deb:shellcheck
needs verify/upstream         deb:jq
needs verify/vulnerabilities  deb:jq

# Parts that several targets share.
needs cgo                     deb:{gcc,libc6-dev}
needs client-unit             build deb:{busybox-static,dash}
needs cluster-host            check:sudo deb:{iptables,iproute2,jq,openssl,mount,util-linux,procps}
needs debian-image            deb:{mmdebstrap,debian-archive-keyring,jq}
needs sources                 check:{go,ownership,output} deb:git
needs summary                 deb:libxml2-utils

# The make targets, except those of hack/testing/suites.sh.
needs tree                    sources disk:2
needs save                    sources
needs series                  tree
needs fork                    tree
needs build                   tree disk:6
needs all                     build
needs up                      build build/cluster cluster-host disk:9
needs down
needs demo                    up
needs demo-sim                build
needs demo-slurm              up check:root debian-image
needs demo-ray                up check:root debian-image check:python disk:14
needs kind-image              build build/cluster check:{docker,kind_base,static} deb:{jq,pigz} disk:12
needs kind-up                 kind-image
needs kind-down
needs vm-up                   up check:{root,x86_64} debian-image disk:14
needs vm-up                   deb:{e2fsprogs,openssh-client,qemu-system-x86,qemu-utils,systemd}
needs vm-down
# hack/test.sh adds the needs of each group that can run.
needs test                    build
needs test-quick              build check:clone
# hack/testing/slow.sh adds the needs of the selected suites.
needs test-slow               up check:{root,clone}
needs bench                   up check:root
needs bench-clients           bench
needs bench-compare           bench disk:16
needs verify                  build verify/{boilerplate,lint-python,prose,shellcheck,upstream} disk:14
needs verify-all              verify verify/{alerts,codegen,vulnerabilities} disk:20
needs verify-series           build
needs update                  build verify/codegen
needs release                 build check:{clone,static} deb:{jq,pigz} disk:14
needs publish                 release kind-image deb:gh
needs clean
needs help
needs help-all

# Needs that depend on the environment.
if [[ ${RUNTIME:-} == crun ]]; then
  needs build/runc build/crun
fi
if [[ -n ${KUBE_RACE:-} ]]; then
  needs build cgo
fi
if [[ ${RELEASE_INTEGRATIONS:-} != false ]]; then
  needs release check:python
fi
if [[ ${KUBE_PROXY_MODE:-} == nftables ]]; then
  needs cluster-host deb:nftables
fi
if [[ $(id -u) != 0 ]]; then
  needs debian-image deb:uidmap
elif command -v apt-get >/dev/null; then
  # If the registry is unreachable, root builds kind's base image instead.
  needs kind-image debian-image
fi
