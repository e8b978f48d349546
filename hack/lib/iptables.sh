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

# Collects the runtime dependencies of the kube-proxy image.

# iptables::files lists the host's copies of the binaries that kube-proxy runs, and their libraries:
# iptables, nft, and (for IPVS mode) ipset and modprobe.
iptables::files() {
  local binaries=(/usr/sbin/{ip,ip6}tables{,-save,-restore} /usr/sbin/{nft,ipset,modprobe} /usr/lib/*/xtables/*.so)
  { printf '%s\n' "${binaries[@]}"; ldd "${binaries[@]}" | grep -o '/[^ :]*'; } | sort -u
}

# iptables::packages lists the Debian packages that provide the files from iptables::files.
iptables::packages() {
  local file files=()
  while IFS= read -r file; do
    # A package may list a file under its path from before or after the /usr merge.
    files+=("${file}" "$(readlink --canonicalize "${file}")" "${file#/usr}")
  done < <(iptables::files)
  { dpkg-query --search "${files[@]}" 2>/dev/null || true; } | sed 's/[:,].*//' | sort -u
}

# iptables::licenses copies the packages' copyright files, and the licenses that they reference, to
# directory $1.
iptables::licenses() {
  local package
  for package in $(iptables::packages); do
    mkdir -p "$1/${package}"
    cp --dereference "/usr/share/doc/${package}/copyright" "$1/${package}/"
  done
  cp --recursive --dereference /usr/share/common-licenses "$1/"
}
