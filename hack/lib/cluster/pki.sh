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

# Creates the local cluster's certificates and kubeconfig files.

# pki::ca creates the certificate authority $1.
pki::ca() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650 \
    -subj "/CN=$1" -addext keyUsage=critical,keyCertSign,cRLSign,digitalSignature \
    -keyout "${CERT_DIR}/$1.key" -out "${CERT_DIR}/$1.crt" 2>/dev/null
}

# pki::cert creates certificate $2 for subject $3, signed by CA $1. Any remaining arguments are
# subject alternative names, and make it a serving certificate instead of a client certificate.
pki::cert() {
  local ca=$1 name=$2 subject=$3 extensions=(-addext extendedKeyUsage=clientAuth)
  shift 3
  if (( $# > 0 )); then
    extensions=(-addext extendedKeyUsage=serverAuth -addext "subjectAltName=$(IFS=,; echo "$*")")
  fi
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650 \
    -CA "${CERT_DIR}/${ca}.crt" -CAkey "${CERT_DIR}/${ca}.key" -subj "${subject}" \
    -addext basicConstraints=critical,CA:FALSE -addext keyUsage=critical,digitalSignature "${extensions[@]}" \
    -keyout "${CERT_DIR}/${name}.key" -out "${CERT_DIR}/${name}.crt" 2>/dev/null ||
    log::die "failed to create certificate ${name}; OpenSSL 3 is required"
}

# pki::kubeconfig writes a kubeconfig for the client certificate $1 to $2.
pki::kubeconfig() {
  cat >"$2" <<END
apiVersion: v1
kind: Config
current-context: local
clusters:
- name: local
  cluster:
    server: https://127.0.0.1:${API_SECURE_PORT}
    certificate-authority-data: $(base64 -w0 "${CERT_DIR}/ca.crt")
users:
- name: $1
  user:
    client-certificate-data: $(base64 -w0 "${CERT_DIR}/$1.crt")
    client-key-data: $(base64 -w0 "${CERT_DIR}/$1.key")
contexts:
- name: local
  context:
    cluster: local
    user: $1
END
}

pki::create() {
  mkdir -p "${CERT_DIR}"
  # A node without a control plane uses the certificates that it was given.
  if [[ ${START_MODE} != kubeletonly || ! -f ${CERT_DIR}/ca.crt ]]; then
    pki::ca ca
    pki::ca front-proxy-ca
    pki::cert ca kube-apiserver /CN=kube-apiserver DNS:localhost DNS:kubernetes DNS:kubernetes.default \
      DNS:kubernetes.default.svc DNS:kubernetes.default.svc.cluster.local \
      IP:127.0.0.1 "IP:$(host::first_address "${SERVICE_CLUSTER_IP_RANGE}")"
    pki::cert ca kubelet-serving "/O=system:nodes/CN=system:node:${NODE_NAME}" \
      DNS:localhost IP:127.0.0.1 "IP:${KUBELET_HOST}"
    pki::cert ca kube-apiserver-kubelet-client /CN=kube-apiserver
    pki::cert ca admin /O=system:masters/CN=system:admin
    pki::cert ca kube-controller-manager /CN=system:kube-controller-manager
    pki::cert ca kube-scheduler /CN=system:kube-scheduler
    pki::cert ca kube-proxy /CN=system:kube-proxy
    pki::cert ca kubelet "/O=system:nodes/CN=system:node:${NODE_NAME}"
    pki::cert front-proxy-ca front-proxy-client /CN=system:auth-proxy
    openssl genrsa -out "${CERT_DIR}/service-account.key" 2048 2>/dev/null
  fi
  local name
  for name in kube-controller-manager kube-scheduler kube-proxy kubelet; do
    pki::kubeconfig "${name}" "${CERT_DIR}/${name}.kubeconfig"
  done
  pki::kubeconfig admin "${KUBECONFIG_FILE}"
  chmod -R go-rwx "${CERT_DIR}" "${KUBECONFIG_FILE}"
  if [[ -n ${SUDO_UID:-} ]]; then
    chown "${SUDO_UID}" "${KUBECONFIG_FILE}"
  fi
}
