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

# Starts etcd and checks its readiness.

# shellcheck disable=SC2086 # User-provided flags need word splitting.
start::etcd() {
  daemon::start etcd "${GO_OUT}/etcd" --name=local --data-dir="${ETCD_DIR}" \
    --listen-client-urls="http://${ETCD_HOST}:${ETCD_PORT}" --advertise-client-urls="http://${ETCD_HOST}:${ETCD_PORT}" \
    --listen-peer-urls="http://${ETCD_HOST}:${ETCD_PEER_PORT}" --initial-advertise-peer-urls="http://${ETCD_HOST}:${ETCD_PEER_PORT}" \
    --initial-cluster="local=http://${ETCD_HOST}:${ETCD_PEER_PORT}" --unsafe-no-fsync --log-level=warn ${ETCD_FLAGS}
}

ready::etcd() {
  daemon::http_ok "${ETCD_PORT}" /health
}
