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

# Declares the test suites. To add the suite X, write X.sh or X/run.sh in this directory, and add an
# entry here. The entry defines 'make test-X' and its line in 'make help-all'. The options are:
#
#   --needs=<needs>       what the machine must have besides Go; see hack/lib/requirements.sh
#   --builds=<targets>    what hack/build.sh builds first
#   --slow[=<variables>]  'make test-slow' runs the suite, with these make variables. @SEED@ stands
#                         for a new seed.
#
# The slow suites run in this order. The shortest are first, so that a run finds most failures
# early.

suite unit 'Run the unit tests of every package that the overlay changes' \
  --needs='deb:curl disk:14' --builds=gotestsum

suite integration 'Run integration tests against etcd and kube-apiserver (WHAT=<packages>)' \
  --needs=disk:9 --builds='gotestsum etcd'

suite control-plane 'Compare the control plane with unpatched Kubernetes (FLAGS="-seed=1 -pods=500")' \
  --builds='gotestsum dynamic_controlplane dynamic_controlplane_upstream'

suite docs 'Run the commands in the documentation on the local cluster' \
  --needs='up build/haproxy check:python' \
  --builds='cluster haproxy dra-test-driver gotestsum'

suite e2e-kind 'Run e2e specs on a kind cluster (FOCUS=<regexp>)' \
  --needs=kind-up --builds=e2e

suite mcp 'Test the MCP server with the official Python SDK on the local cluster' \
  --needs='up check:root debian-image check:python' --builds=cluster --slow

suite outages 'Test that commands outlast outages of the kubelet, containerd and the API server' \
  --needs='up check:root' --builds='cluster gotestsum' --slow

suite slurm 'Test the Slurm integration and its task page on the local cluster' \
  --needs=demo-slurm --builds=cluster --slow

suite controllers 'Test the plugin with Kueue, LeaderWorkerSet and agent-sandbox' \
  --needs='up check:root disk:14' --builds='cluster gotestsum' --slow

suite kuberay 'Test the Ray plugin with KubeRay and Kueue on a temporary kind cluster' \
  --needs='demo-ray kind-up disk:20' --builds=kubectl-dynamic --slow

suite ray 'Test the Ray plugin and its task page on a temporary cluster' \
  --needs='demo-ray build/crun' --builds='cluster crun dra-test-driver' --slow

suite client 'Test the client library, the plugin and the integrations on the local cluster' \
  --needs='up client-unit build/haproxy' --builds='cluster haproxy gotestsum' --slow

suite swap 'Test sidecar and daemon upgrades under load on a temporary kind cluster' \
  --needs='kind-up build/haproxy summary' --builds='haproxy kubectl-dynamic gotestsum' --slow

suite policy-engines 'Test admission with real webhooks (WHAT="gatekeeper kyverno kyverno-1.18 istio")' \
  --needs='up check:root disk:20' --builds=cluster --slow

suite lifecycle 'Install, upgrade and uninstall a release with kubeadm, and test version skew' \
  --needs='kind-up release disk:24' --builds='crane kubectl' --slow

suite sim 'Run the kubelet simulator (FLAGS="-duration=5m -seed=1")' \
  --builds='gotestsum dynamic_sim dynamic_sim_upstream' --slow="FLAGS='-duration=30m -seed=@SEED@'"

suite fuzz 'Fuzz container and volume specs on the local cluster (FLAGS="-duration=5m -seed=1")' \
  --needs=up --builds='cluster dynamic_fuzz gotestsum' --slow="FLAGS='-duration=30m -seed=@SEED@'"

suite e2e 'Run e2e specs on the local cluster (FOCUS=<regexp>)' \
  --needs=up --builds='cluster e2e metrics-server' --slow="FOCUS='Dynamic Containers.*Slow'"

suite compatibility 'Test compatibility with Kubernetes 1.38 (UPSTREAM_VERSION=<version>)' \
  --needs='test-client check:root summary disk:16' --builds='cluster haproxy gotestsum' --slow

suite gvisor 'Build gVisor and test it on the local cluster (WHAT="page e2e client")' \
  --needs='up build/gvisor' --builds='cluster gvisor e2e metrics-server gotestsum' --slow

suite race 'Run tests with the race detector (WHAT="unit sim e2e client")' \
  --needs='test-unit test-client check:root summary disk:24' \
  --builds='cluster e2e metrics-server haproxy gotestsum dynamic_sim_upstream' --slow

suite e2e-vm 'Run e2e specs in a VM, with cgroup v2, systemd and node failures (FOCUS=<regexp>)' \
  --needs=vm-up --builds='cluster e2e metrics-server' --slow=RUNTIME=crun

suite conformance 'Compare conformance results of patched and unpatched clusters (FOCUS=<regexp>)' \
  --needs='kind-up check:inotify disk:16' --builds=e2e --slow

# 'make test-slow' also runs these commands, which have no script in this directory.
slow_suite verify 'make verify-all verify-series'
slow_suite long 'make test TEST_LONG=true TEST_REQUIRE_ALL=true'
