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

# Installs third-party controllers from their Go modules, with their own manifests. Source common.sh
# first.

source "${REPO_ROOT}/hack/lib/image.sh"

CONTROLLERS_OUT=${REPO_ROOT}/_output/controllers

# Each entry has the directory in hack/tools, the module, its main package and its kustomization.
declare -A CONTROLLER_SOURCES=(
  [kueue]='kueue sigs.k8s.io/kueue cmd/kueue config/default'
  [lws]='kueue sigs.k8s.io/lws cmd config/default'
  [kuberay]='kuberay github.com/ray-project/kuberay/ray-operator . config/default'
  [agent-sandbox]='kuberay sigs.k8s.io/agent-sandbox cmd/agent-sandbox-controller k8s'
)

# controllers::build writes the image localhost/<name> of each named controller to
# ${CONTROLLERS_OUT}/<name>.tar.
controllers::build() (
  for name in "$@"; do
    read -r tools module main _ <<<"${CONTROLLER_SOURCES[${name}]}"
    mkdir -p "${CONTROLLERS_OUT}/${name}"
    cd "${CONTROLLERS_OUT}/${name}" || exit
    log::step "building ${name}"
    GOGC=${COMPILER_GOGC} go build -C "${REPO_ROOT}/hack/tools/${tools}" -ldflags='-s -w' \
      -o "${PWD}/manager" "${module}/${main}"
    tar --mtime=@0 --mode=755 -cf layer.tar manager
    image::write "../${name}.tar" "localhost/${name}:test" '{"User": "65532", "Entrypoint": ["/manager"]}' layer.tar
  done
)

# controllers::install installs the named controllers, whose images the nodes must have. It changes
# only the image, the replicas and the resources, so that all of them fit on two cores.
controllers::install() {
  local name tools module manifests
  for name in "$@"; do
    log::step "installing ${name}"
    read -r tools module _ manifests <<<"${CONTROLLER_SOURCES[${name}]}"
    kubectl kustomize \
      "$(go list -C "${REPO_ROOT}/hack/tools/${tools}" -m -f '{{.Dir}}' "${module}")/${manifests}" 2>/dev/null |
      kubectl label --local --filename=- --output=json "test-controller=${name}" |
      jq --arg image "localhost/${name}:test" --from-file "${REPO_ROOT}/hack/lib/controllers.jq" |
      kubectl apply --server-side --filename=- >/dev/null
    # A webhook rejects the Pods of the next controller until it is ready.
    kubectl wait --all-namespaces --for=condition=Available deployment \
      --selector="test-controller=${name}" --timeout=5m >/dev/null
    eventually kubectl create deployment probe --image=none --dry-run=server
  done
}
