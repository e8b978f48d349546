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

# Uses 'kubectl dynamic' to add containers to a running pod and remove them, then verifies that the
# rest of the pod did not change. docs/demo.svg is the last frame of this recording:
#
#   termtosvg frames -s -g 130x22 -t window_frame \
#     -c "sh -c 'hack/demo/run.sh 2>/dev/null | head -n 21'"
#
# Environment:
#   LOCAL_UP_CLUSTER   the script that manages the cluster, such as hack/kind.sh
#                      (default: hack/local-up-cluster.sh)

set -o errexit -o nounset -o pipefail

source "$(dirname "${BASH_SOURCE[0]}")/../lib/common.sh"

cluster::exists || log::die "the cluster is not running; start it with: ${CLUSTER} up"
cluster::connect >/dev/null

# demo::run prints the command line $1 and runs it.
demo::run() {
  if [[ -t 1 ]]; then printf '\033[1m$ %s\033[0m\n' "$1"; else printf '$ %s\n' "$1"; fi
  eval "$1"
}

demo::say() {
  printf '\n# %s\n' "$*"
}

# demo::identity prints the pod's IP, and the ID and restart count of its original container.
demo::identity() {
  kubectl get pod demo -o json | jq --compact-output \
    '.status | [.podIP, (.containerStatuses[] | select(.name == "demo") | .containerID, .restartCount)]'
}

kubectl delete pod demo --ignore-not-found --now >/dev/null 2>&1
kubectl run demo --image="${IMAGE}" --overrides='{"spec": {"terminationGracePeriodSeconds": 1}}' \
  -- sleep 3600 >/dev/null
kubectl wait --for=condition=Ready pod/demo --timeout=60s >/dev/null
before=$(demo::identity)
# As process 1, httpd would ignore SIGTERM and be killed after the grace period.
# shellcheck disable=SC2034 # Used by demo::run.
SERVER='trap "exit 0" TERM; httpd -f -p 8080 -h /etc & wait'

# shellcheck disable=SC2016 # demo::run expands the variable after it prints the command.
{
  demo::say 'Add a web server to the running Pod "demo".'
  demo::run 'kubectl dynamic add demo server --image=$IMAGE --wait -- sh -c "$SERVER"'

  demo::say "Run a one-off command in its own container, in the same Pod."
  demo::run 'kubectl dynamic run demo --image=$IMAGE -- wget -qO- localhost:8080/hostname'
}

demo::say "Show the containers that the kubelet has allocated."
demo::run "kubectl get pod demo --subresource=allocated -o custom-columns='CONTAINERS:.spec.containers[*].name'"

demo::say "Remove the web server. The statuses and logs of removed containers are retained."
demo::run 'kubectl dynamic remove demo server'
demo::run 'kubectl dynamic list demo'

after=$(demo::identity)
if [[ ${before} != "${after}" ]]; then
  log::die "the pod's IP or its original container changed from ${before} to ${after}"
fi
demo::say "The Pod has the same IP address, and its original container was not restarted."
cat <<END

The cluster is still running. To use it, and then to delete it, run:

  export KUBECONFIG=${KUBECONFIG} PATH=${GO_OUT}:\$PATH
  kubectl get pods
  ${CLUSTER} down
END
