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

# Settings for hack/vm-image.sh and hack/vm.sh. Source common.sh first.

# shellcheck disable=SC2034 # Used by the scripts that source this file.
GO_OUT=${GO_OUT:-${REPO_ROOT}/_output/bin}
IMAGES_OUT=${IMAGES_OUT:-${REPO_ROOT}/_output/images}
VM_DIR=${VM_DIR:-${REPO_ROOT}/_output/vm}
VM_IMAGE=${VM_DIR}/debian.img
# Copy-on-write layer that receives the VM's writes. VM_IMAGE is never modified.
VM_DISK_LAYER=${VM_DIR}/written.qcow2
VM_KEY=${VM_DIR}/key
