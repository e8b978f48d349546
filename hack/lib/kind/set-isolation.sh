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

# Runs on a kind node, and keeps its traffic on the cluster's networks, or lifts that restriction.
# Unlike a firewall rule on the host, this needs no root and does not affect other kind clusters.
#
# Usage: set-isolation.sh true | false

set -o errexit -o nounset -o pipefail

# Marks the routes of this script.
PROTOCOL=200
NO_REGISTRY=/etc/containerd/certs.d/_default/hosts.toml
# Docker's name server can forward the queries of CoreDNS from outside the node.
NO_DNS_FORWARDING=(INPUT --source 10.244.0.0/16 --destination 127.0.0.11 --jump REJECT)

is_isolated=false
if iptables --check "${NO_DNS_FORWARDING[@]}" 2>/dev/null; then
  is_isolated=true
fi

if [[ $1 == true && ${is_isolated} == false ]]; then
  # A process on the node needs some route to a Service before kube-proxy's rules apply.
  ip route replace 10.96.0.0/16 dev eth0 protocol "${PROTOCOL}"
  # These routes override the default route, which Kubernetes needs to find the node's address.
  networks=(0.0.0.0/1 128.0.0.0/1)
  if [[ -n $(ip -6 route show default) ]]; then
    networks+=(::/1 8000::/1)
  fi
  for network in "${networks[@]}"; do
    ip route replace unreachable "${network}" protocol "${PROTOCOL}"
  done
  # Each pull would wait for DNS for almost a minute. During a pull, the kubelet does not treat the
  # image as preloaded (KEP-2535), so other pods would queue pulls of that image without end. The
  # file is in /run, so that it disappears with the routes if the node restarts.
  echo 'server = "https://127.0.0.1:1"' >/run/no-registry.toml
  mkdir -p "${NO_REGISTRY%/*}"
  if [[ ! -e ${NO_REGISTRY} ]]; then
    ln --symbolic --force /run/no-registry.toml "${NO_REGISTRY}"
  fi
  # With a rate limit, most rejected queries would time out instead of failing immediately.
  echo 0 >/proc/sys/net/ipv4/icmp_ratelimit
  iptables --insert "${NO_DNS_FORWARDING[@]}"
elif [[ $1 == false && ${is_isolated} == true ]]; then
  ip route flush protocol "${PROTOCOL}"
  ip -6 route flush protocol "${PROTOCOL}"
  find "${NO_REGISTRY%/*}" -lname /run/no-registry.toml -delete
  iptables --delete "${NO_DNS_FORWARDING[@]}"
fi
