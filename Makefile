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

# Each target calls a tool or script. See that tool or script for details and variables.

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := all
MAKEFLAGS += --no-print-directory

TREE := go run ./hack/tree

# Check the machine once for all goals, before anything is downloaded or built.
.PHONY: preflight
preflight:
	@hack/preflight.sh $(or $(filter-out preflight,$(MAKECMDGOALS)),all)

##@ Sources

.PHONY: tree
tree: preflight ## Compose upstream and the overlay into the git repository _output/tree
	@$(TREE) compose

.PHONY: save
save: preflight ## Save edits from _output/tree to this repository
	@$(TREE) save

.PHONY: series
series: tree ## Export the overlay as a series of upstream commits to _output/series
	@$(TREE) series

.PHONY: fork
fork: preflight ## Export upstream, vendor and the series as a standalone repository in the new DIR=<path>
	$(if $(DIR),,$(error Set DIR to a new directory, as in 'make fork DIR=../kubernetes'))
	@$(TREE) fork "$(DIR:~/%=$(HOME)/%)"

##@ Binaries and cluster

.PHONY: all
all: build ## The same as build, and the default

.PHONY: build
ifeq ($(DBG),1)
export STRIP := false
export GOGCFLAGS := all=-N -l
endif
build: tree ## Build Kubernetes and the plugin, or WHAT=cmd/kubelet, into _output/bin (DBG=1 to debug)
	$(if $(KUBE_BUILD_PLATFORMS),$(error KUBE_BUILD_PLATFORMS applies only to 'make release'))
	@hack/build.sh $(WHAT)

.PHONY: up
up: tree ## Start the local single-node cluster (_output/cluster/kubeconfig)
	@hack/build.sh cluster
	@hack/local-up-cluster.sh up

.PHONY: down
down: ## Stop the local cluster and revert its changes to the host
	@hack/local-up-cluster.sh down

.PHONY: demo
demo: up ## Add a container to a running pod, then remove the container
	@hack/demo/run.sh

.PHONY: demo-sim
demo-sim: tree ## Show an addition, a deferral and a removal on a simulated runtime; needs no root
	@hack/build.sh dynamic_sim
	@hack/demo/sim.sh

.PHONY: demo-slurm
demo-slurm: up ## Start Slurm in a pod, and run a job step as an added container
	@hack/demo/slurm.sh

.PHONY: demo-ray
demo-ray: tree ## Start Ray on a temporary cluster, and run workers as added containers
	@hack/build.sh cluster
	@hack/demo/ray.sh

.PHONY: kind-image
kind-image: tree ## Build the kind node image kindest/node:dynamic
	@hack/kind-image.sh

.PHONY: kind-up
kind-up: kind-image ## Create a kind cluster with NODES=<n> nodes (_output/kind/kubeconfig)
	@hack/build.sh kubectl-dynamic
	@hack/kind.sh up

.PHONY: kind-down
kind-down: ## Delete the kind cluster
	@hack/kind.sh down

.PHONY: vm-up
vm-up: tree ## Start a cluster with a cgroup v2 VM as its node (_output/vm/cluster/kubeconfig)
	@hack/build.sh cluster
	@hack/vm.sh up

.PHONY: vm-down
vm-down: ## Delete the VM cluster
	@hack/vm.sh down

##@ Tests

.PHONY: test-quick
test-quick: preflight ## Format-check, vet and unit-test what differs from the last commit; needs no root
	@hack/testing/quick.sh

.PHONY: test
# hack/test.sh checks the machine itself, because its needs depend on the groups that can run.
test: $(if $(WHAT),tree) ## Run the tests that this machine can run, TEST_GROUPS='unit sim', or WHAT=./pkg/kubelet
	$(if $(and $(WHAT),$(TEST_GROUPS)),$(error WHAT selects unit tests and TEST_GROUPS selects groups; set only one))
	@$(if $(WHAT),hack/testing/unit.sh $(WHAT),hack/test.sh) $(KUBE_TEST_ARGS) $(FLAGS)

.PHONY: test-slow
test-slow: ## Run every slow suite in turn, or SUITES='swap slurm', and print a table
	@hack/testing/slow.sh $(SUITES)

SUITE_TARGETS := $(shell sed -n 's/^suite \([^ ]*\) .*/test-\1/p' hack/testing/suites.sh)
.PHONY: $(SUITE_TARGETS)
$(SUITE_TARGETS): test-%: tree
	@hack/suite.sh $* $(WHAT) $(KUBE_TEST_ARGS) $(FLAGS)

.PHONY: bench
bench: tree ## Benchmark adding and removing containers against the runtime baseline (FLAGS=<flags>)
	@hack/build.sh cluster dynamic_perf
	@hack/bench/run.sh $(FLAGS)

.PHONY: bench-clients
bench-clients: tree ## Compare the plugin, the library and MCP with their plain equivalents (FLAGS=-bench=Run)
	@hack/build.sh cluster
	@hack/bench/run.sh clients $(FLAGS)

.PHONY: bench-compare
bench-compare: tree ## Compare the benchmark with another build (WITH=1.38 or WITH=<directory of binaries>)
	$(if $(WITH),,$(error Set WITH to 1.38 or to a directory of binaries, as in 'make bench-compare WITH=1.38'))
	@hack/build.sh cluster dynamic_perf benchstat
	@hack/bench/compare.sh $(WITH:~/%=$(HOME)/%) $(FLAGS)

##@ Checks

.PHONY: verify
verify: tree ## Run the quick checks, or the named ones (WHAT='prose lint'), and print a summary
	@hack/verify.sh $(WHAT)

.PHONY: verify-all
verify-all: tree ## Run all checks, including the slow ones
	@hack/verify.sh all

.PHONY: verify-series
verify-series: tree ## Verify that each commit of the series applies and builds
	@hack/verify/series.sh

.PHONY: update
update: tree ## Update generated files and save them; WHAT=lint applies the linter's fixes instead
	@FIX=true hack/verify.sh $(or $(WHAT),link-copy codegen)
	@$(TREE) save

##@ Releases

.PHONY: release
release: tree ## Build release archives for KUBE_BUILD_PLATFORMS into _output/release
	@hack/release.sh

.PHONY: publish
publish: tree ## Upload the release archives and the kind node image to GitHub, as a draft
	@hack/release.sh publish

##@ Other

.PHONY: clean
clean: ## Delete the binaries and images, but not the tree, which can have unsaved edits
	@rm -rf _output/bin _output/images

.DEFAULT:
	$(error There is no target '$@'. To build one binary, run 'make WHAT=cmd/kubelet'. See 'make help-all')

# help is help-all, limited to the targets that a newcomer needs.
.PHONY: help help-all
help: HELP_TARGETS := tree save build up down demo demo-sim kind-up kind-down test-quick test verify help-all
help: help-all ## List the most common targets

help-all: ## List all targets, including the other test suites, benchmarks and releases
	@sed -e '/^SUITE_TARGETS/r hack/testing/suites.sh' Makefile | \
		sed "s/^suite \([^ ]*\) '\([^']*\)'.*/test-\1: ## \2/" | \
		awk -v only='$(HELP_TARGETS)' 'BEGIN { FS = ":.*## " } \
		/^##@ / { heading = sprintf("\n\033[1m%s\033[0m\n", substr($$0, 5)) } \
		only != "" && !index(" " only " ", " " $$1 " ") { next } \
		/^[a-z0-9-]+:.*## / { printf "%s  \033[36mmake %-20s\033[0m %s\n", heading, $$1, $$2; heading = "" }'
