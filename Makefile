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

# Each target calls one tool or script; what it does and which variables it reads is documented there.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

TREE := go run ./hack/tree

##@ Sources

.PHONY: tree
tree: ## Compose _output/tree: upstream with our changes, as a git repository
	@$(TREE) compose

.PHONY: save
save: ## Write edits made in _output/tree back into this repository
	@$(TREE) save

.PHONY: series
series: tree ## Write our changes as commits that upstream could get, into _output/series
	@$(TREE) series

.PHONY: verify-series
verify-series: tree ## Check that each of these commits applies and builds
	@hack/verify-series.sh

##@ Binaries and cluster

.PHONY: build
build: tree ## Build all binaries into _output/bin and the images into _output/images
	@hack/build.sh

.PHONY: up
up: tree ## Start a real single-node cluster; kubeconfig in _output/cluster/kubeconfig
	@hack/build.sh cluster
	@hack/local-up-cluster.sh up

.PHONY: down
down: ## End the cluster and remove all that it put on this machine
	@hack/local-up-cluster.sh down

.PHONY: demo
demo: up ## Add a container to a running pod, see it run, remove it, see what is kept
	@hack/demo.sh

.PHONY: kind-image
kind-image: build ## Build a node image for kind: kindest/node:dynamic
	@hack/kind-image.sh

.PHONY: kind-up
kind-up: kind-image ## Create a kind cluster of NODES=<n> nodes; kubeconfig in _output/kind/kubeconfig
	@hack/kind.sh up

.PHONY: kind-down
kind-down: ## Delete the kind cluster
	@hack/kind.sh down

.PHONY: vm-up
vm-up: build ## Start the cluster in a virtual machine with cgroup v2 and systemd; kubeconfig in _output/vm/cluster/kubeconfig
	@hack/vm.sh up

.PHONY: vm-down
vm-down: ## End the virtual machine
	@hack/vm.sh down

.PHONY: release
release: tree ## Build archives as upstream publishes them, for KUBE_BUILD_PLATFORMS, into _output/release
	@hack/release.sh

##@ Tests

.PHONY: test
test: verify build ## All tests, the quick ones first; ends with a table of what ran
	@hack/test.sh

.PHONY: test-unit
test-unit: tree ## Unit tests, upstream's and ours, of every package that we change
	@hack/build.sh gotestsum
	@hack/test-unit.sh

.PHONY: test-integration
test-integration: tree ## Integration tests with a real etcd and kube-apiserver
	@hack/build.sh gotestsum etcd
	@hack/test-integration.sh

.PHONY: test-e2e
test-e2e: build ## E2e specs on the local cluster; FOCUS=<regexp> selects them
	@hack/test-e2e.sh $(if $(FOCUS),'$(FOCUS)')

.PHONY: test-e2e-kind
test-e2e-kind: build ## Those of Dynamic Containers on a kind cluster; FOCUS=<regexp> selects others
	@hack/test-e2e-kind.sh $(if $(FOCUS),'$(FOCUS)')

.PHONY: test-docs
test-docs: build ## The commands of the documentation, on the local cluster
	@hack/test-docs.sh

.PHONY: test-model
test-model: build ## Random sequences of changes and faults on the local cluster; FLAGS=<flags>
	@hack/test-model.sh $(FLAGS)

.PHONY: test-e2e-vm
test-e2e-vm: build ## E2e specs in a virtual machine with cgroup v2 and systemd; FOCUS=<regexp> selects them
	@hack/test-e2e-vm.sh $(if $(FOCUS),'$(FOCUS)')

.PHONY: test-skew
test-skew: build ## Components with and without our changes beside each other, on a kind cluster
	@hack/test-skew.sh

.PHONY: test-conformance
test-conformance: build ## Upstream's conformance specs with and without our changes, on kind clusters; FOCUS=<regexp>
	@hack/test-conformance.sh $(if $(FOCUS),'$(FOCUS)')

.PHONY: bench
bench: build ## Measure additions and removals of containers next to the runtime alone; FLAGS=<flags>
	@hack/bench.sh $(FLAGS)

.PHONY: verify
verify: ## All checks that take less than a minute; ends with their times and all that failed
	@hack/verify.sh

.PHONY: verify-all
verify-all: build ## All checks: those above, and those below
	@hack/verify.sh all

.PHONY: verify-lint
verify-lint: tree ## golangci-lint with upstream's configuration on what we add
	@hack/verify-lint.sh

.PHONY: update-lint
update-lint: tree ## Mend what golangci-lint can mend, and save it
	@FIX=true hack/verify-lint.sh
	@$(TREE) save

.PHONY: verify-upstream
verify-upstream: tree ## Upstream's own checks that take long
	@hack/verify.sh upstream

.PHONY: verify-codegen
verify-codegen: build ## Check that generated files are what upstream's generators write
	@hack/verify-codegen.sh

.PHONY: update-codegen
update-codegen: build ## Run these generators, and save what they write
	@FIX=true hack/verify-codegen.sh
	@$(TREE) save

.PHONY: verify-alerts
verify-alerts: ## Test the alerts, and check the queries of the dashboard, with promtool
	@hack/verify-alerts.sh

.PHONY: verify-vulnerabilities
verify-vulnerabilities: tree ## Compare the programs with Go's vulnerability database
	@hack/verify-vulnerabilities.sh

##@ Other

.PHONY: help
help: ## Print this list
	@awk 'BEGIN { FS = ":.*## " } \
		/^##@ / { printf "\n\033[1m%s\033[0m\n", substr($$0, 5) } \
		/^[a-z0-9-]+:.*## / { printf "  \033[36mmake %-26s\033[0m %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
