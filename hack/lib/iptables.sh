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

# What the image of kube-proxy needs besides kube-proxy. To be sourced.

# iptables::files lists the programs that kube-proxy runs, and all that they load, as this machine has them: iptables, nft, and
# for the mode ipvs ipset and modprobe.
iptables::files() {
  local programs=(/usr/sbin/{ip,ip6}tables{,-save,-restore} /usr/sbin/{nft,ipset,modprobe} /usr/lib/*/xtables/*.so)
  { printf '%s\n' "${programs[@]}"; ldd "${programs[@]}" | grep -o '/[^ :]*'; } | sort -u
}

# iptables::packages lists the Debian packages that these files are from.
iptables::packages() {
  local file files=()
  while IFS= read -r file; do
    # Packages name files as they were before /lib, /bin and /sbin became links into /usr, or as they are since.
    files+=("${file}" "$(readlink --canonicalize "${file}")" "${file#/usr}")
  done < <(iptables::files)
  { dpkg-query --search "${files[@]}" 2>/dev/null || true; } | sed 's/[:,].*//' | sort -u
}

# iptables::licenses copies the copyright files of these packages to folder $1, with the licenses that they refer to.
iptables::licenses() {
  local package
  for package in $(iptables::packages); do
    mkdir -p "$1/${package}"
    cp --dereference "/usr/share/doc/${package}/copyright" "$1/${package}/"
  done
  cp --recursive --dereference /usr/share/common-licenses "$1/"
}
