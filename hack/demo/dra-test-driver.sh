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

# Runs upstream's test driver for Dynamic Resource Allocation on the node of the local cluster,
# until you terminate this script. The driver has four devices. In place of a device, a container
# gets the variable claim_<claim>_<request>=true through CDI.
#
# Usage: hack/demo/dra-test-driver.sh

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

# The name is part of socket paths, which are limited to 107 characters.
DRIVER=dra.example.com

cluster::exists || log::die "the local cluster is not running; run: make up"
deps::built dra-test-driver
KUBECONFIG=$(cluster::get .kubeconfig)
export KUBECONFIG PATH=${GO_OUT}:${PATH}
kubelet_dir=$(cluster::get .kubeletDir)
node=$(kubectl get nodes --output=jsonpath='{.items[0].metadata.name}')

kubectl apply --filename=- >/dev/null <<END
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: ${DRIVER}}
spec: {selectors: [{cel: {expression: 'device.driver == "${DRIVER}"'}}]}
END
mkdir -p "${kubelet_dir}/plugins/${DRIVER}"
exec dra-test-driver kubelet-plugin --drivername="${DRIVER}" --node-name="${node}" \
  --plugin-registration-path="${kubelet_dir}/plugins_registry" --datadir="${kubelet_dir}/plugins"
