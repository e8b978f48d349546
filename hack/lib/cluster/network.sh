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

# Manages the local cluster's changes to the host network: iptables chains, nftables tables and the
# host side of pod interfaces.

# host::chains prints "<command> <table> <chain>" for every iptables chain.
host::chains() {
  local command table
  for command in iptables ip6tables; do
    for table in filter nat mangle; do
      "${command}-save" -t "${table}" 2>/dev/null | sed -n "s/^:\([^ ]*\) .*/${command} ${table} \1/p"
    done
  done
}

# host::cluster_chains prints the chains that the cluster created: those of the kubelet, kube-proxy
# and this script, and the CNI plugin chains for the cluster's network. It never includes the chains
# of Docker or other software.
host::cluster_chains() {
  # A reboot removes the cluster's chains, so any existing chains belong to other software.
  [[ $(<"${BEFORE_DIR}/boot_id") == "$(</proc/sys/kernel/random/boot_id)" ]] || return 0
  {
    host::chains | grep -E ' (KUBE-|DYNAMIC-CONTAINERS)[^ ]*$' || true
    local command table
    for command in iptables ip6tables; do
      for table in filter nat; do
        "${command}-save" -t "${table}" 2>/dev/null |
          sed -n "s/^-A .*name: \\\\\"${NETWORK_NAME}\\\\\".* -j \(CNI-[^ ]*\).*/${command} ${table} \1/p"
      done
    done
    # All CNI networks share the top-level CNI-HOSTPORT chains. Include those chains only if no
    # other network has rules in them.
    for command in iptables ip6tables; do
      "${command}-save" -t nat 2>/dev/null | awk -v p="${command} nat" -v n="${NETWORK_NAME}" '
        /^:CNI-HOSTPORT-/ { sub(/^:/, "", $1); top[$1] = 1 }
        /^-A CNI-HOSTPORT-DNAT / && !index($0, "name: \\\"" n "\\\"") { foreign = 1 }
        END { if (!foreign) for (c in top) print p, c }'
    done
  } | sort -u | grep -vxF -f "${BEFORE_DIR}/chains" || true
}

# host::remove_chains deletes the cluster's chains and all rules that jump to them, in one
# transaction per table.
host::remove_chains() {
  local command table chains
  for command in iptables ip6tables; do
    for table in filter nat mangle; do
      mapfile -t chains < <(host::cluster_chains | sed -n "s/^${command} ${table} //p")
      (( ${#chains[@]} > 0 )) || continue
      {
        echo "*${table}"
        printf ':%s - [0:0]\n' "${chains[@]}"
        "${command}-save" -t "${table}" 2>/dev/null | awk -v chains="${chains[*]}" '
          BEGIN { split(chains, list, " "); for (i in list) owned[list[i]] = 1 }
          /^-A / && !($2 in owned) {
            for (i = 3; i < NF; i++) if ($i == "-j" && ($(i+1) in owned)) { sub(/^-A/, "-D"); print; break }
          }'
        printf -- '-X %s\n' "${chains[@]}"
        echo COMMIT
      } | "${command}-restore" --noflush 2>/dev/null || return 1
    done
  done
}

# host::nft_tables prints the nftables tables that kube-proxy created.
host::nft_tables() {
  if command -v nft >/dev/null; then
    nft list tables 2>/dev/null | grep -x 'table ip6\? kube-proxy' | grep -vxF -f "${BEFORE_DIR}/nft" || true
  fi
}

# host::interfaces prints the host side of each pod's veth pair. All of these interfaces have the
# pod gateway address.
host::interfaces() {
  ip -4 -o addr show to "$(host::first_address "${CLUSTER_CIDR}")/32" 2>/dev/null | awk '$2 ~ /^veth/ { print $2 }'
}

# host::cni_results prints libcni's cache files for the cluster's pods, including the files for the
# loopback network.
host::cni_results() {
  grep -lsF "\"netns\":\"${CLUSTER_DIR}/" /var/lib/cni/results/* || true
}

# host::first_address prints the first usable address of an IPv4 range.
host::first_address() {
  local network=${1%/*}
  echo "${network%.*}.$((${network##*.} + 1))"
}

# host::network sets up pod-to-pod and outbound traffic. It also forwards the "kubernetes" service
# address to the API server, which listens only on loopback.
host::network() {
  local service
  service="-d $(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")/32 -p tcp --dport 443"
  echo 1 >/proc/sys/net/ipv4/ip_forward
  echo 1 >/proc/sys/net/ipv4/conf/all/route_localnet
  iptables-restore --noflush <<END || log::die "iptables-restore failed"
*filter
:DYNAMIC-CONTAINERS - [0:0]
-A DYNAMIC-CONTAINERS -s ${CLUSTER_CIDR} -j ACCEPT
-A DYNAMIC-CONTAINERS -d ${CLUSTER_CIDR} -j ACCEPT
-A FORWARD -j DYNAMIC-CONTAINERS
COMMIT
*nat
:DYNAMIC-CONTAINERS-API - [0:0]
:DYNAMIC-CONTAINERS-POST - [0:0]
-A DYNAMIC-CONTAINERS-API ${service} -j DNAT --to-destination 127.0.0.1:${API_SECURE_PORT}
-A DYNAMIC-CONTAINERS-POST -s ${CLUSTER_CIDR} ! -d ${CLUSTER_CIDR} -j MASQUERADE
-A PREROUTING -j DYNAMIC-CONTAINERS-API
-A OUTPUT -j DYNAMIC-CONTAINERS-API
-A POSTROUTING -j DYNAMIC-CONTAINERS-POST
COMMIT
END
}

# host::set_isolation keeps the traffic of the cluster's networks on the host if ISOLATED is true,
# and lifts that restriction otherwise. Other traffic, such as image pulls, is not affected.
host::set_isolation() {
  local chain=DYNAMIC-CONTAINERS-ISOLATE
  iptables-restore --noflush <<END || log::die "iptables-restore failed"
*mangle
:${chain} - [0:0]
-A ${chain} -o lo -j RETURN
-A ${chain} -o veth+ -j RETURN
# The host's own network can overlap the cluster's, so these rules spare its existing connections.
-A ${chain} -s ${CLUSTER_CIDR} -m addrtype ! --src-type LOCAL -j DROP
-A ${chain} -s $(host::first_address "${CLUSTER_CIDR}") -j DROP
-A ${chain} -d ${CLUSTER_CIDR},${SERVICE_CLUSTER_IP_RANGE} -p tcp --syn -j DROP
COMMIT
END
  if [[ ${ISOLATED:-} != true ]]; then
    iptables -t mangle -D POSTROUTING -j "${chain}" 2>/dev/null || true
  elif ! iptables -t mangle -C POSTROUTING -j "${chain}" 2>/dev/null; then
    iptables -t mangle -A POSTROUTING -j "${chain}"
  fi
}
