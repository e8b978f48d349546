//go:build linux

/*
Copyright The Kubernetes Authors.

Licensed under the Apache License, Version 2.0 (the "License");
you may not use this file except in compliance with the License.
You may obtain a copy of the License at

    http://www.apache.org/licenses/LICENSE-2.0

Unless required by applicable law or agreed to in writing, software
distributed under the License is distributed on an "AS IS" BASIS,
WITHOUT WARRANTIES OR CONDITIONS OF ANY KIND, either express or implied.
See the License for the specific language governing permissions and
limitations under the License.
*/

package dynamicsim

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/utils/ptr"
)

// G3: a pod never runs more than it was admitted for.

// The kubelet releases the resources of a force-deleted pod before its containers have stopped.
const forceDeletion exemption = "force-deletion"

// checkWithinAllocation checks G3 after the attempt's limits have changed from old. The kubelet
// decided on the change at decidedAt or later.
func (k *checker) checkWithinAllocation(p *podHistory, a *attempt, old limits, decidedAt time.Time) {
	if !p.isDynamic() {
		return
	}
	if limitsOf(a.resources).cpuRequest > old.cpuRequest {
		k.checkWithinNode(p, a)
	}
	// After a force deletion, pods/allocated no longer shows the allocation.
	if p.gone {
		return
	}
	// totalLimits does not count regular init containers.
	if a.spec.isRegularInit() {
		return
	}
	running := p.runningLimits()
	// Memory requests do not cross the CRI. G9 covers them.
	current := limitsOf(a.resources)
	if pull := p.lastPulls[a.image()]; time.Since(pull.last) < promptBound && pull.first.Before(decidedAt) {
		// A container holds its resources during its pull.
		decidedAt = pull.first
	}
	for i, value := range current.values() {
		// The pod cgroup enforces a pod-level value. G9/ReservesTooMuch covers one that is not actuated.
		if limitsOfSpec(p.allocated().Spec.Resources).values()[i] > 0 {
			continue
		}
		allowed := totalLimits(p.allocated()).values()[i]
		// The kubelet may have acted on a recent allocation that has this limit for the container, and
		// then on later allocations for other containers.
		actedOn := slices.IndexFunc(p.allocations, func(allocation allocation) bool {
			isRecent := decidedAt.Sub(allocation.replacedAt) < promptBound || k.isRecovering()
			spec := findSpec(allocation.pod, a.script.name)
			return isRecent && spec != nil && limitsOfSpec(&spec.Resources).values()[i] == value
		})
		if actedOn >= 0 {
			for _, allocation := range p.allocations[actedOn:] {
				allowed = max(allowed, totalLimits(allocation.pod).values()[i])
			}
		}
		if value > old.values()[i] && running.values()[i] > allowed {
			k.report(p.name, "G3/ExceedsAllocation", "with %s, the pod runs %v, but its allocation is %v", a.id, running, totalLimits(p.allocated()))
		}
	}
}

// checkWithinNode checks that the running containers, including terminating ones, fit on the node.
func (k *checker) checkWithinNode(p *podHistory, a *attempt) {
	var total int64
	for _, other := range k.pods {
		cgroup := k.w.cgroups[other.pod.UID]
		if other.allocated() == nil || (other.gone && k.allows(forceDeletion)) {
			continue
		}
		request := other.runningLimits().cpuRequest
		// The containers share a pod-level request.
		if cgroup != nil && limitsOfSpec(other.allocated().Spec.Resources).cpuRequest > 0 {
			request = min(request, limitsOfPodCgroup(cgroup).cpuRequest)
		}
		total += request
	}
	if total > nodeCPUs*1000 {
		k.report(p.name, "G3/ExceedsNode", "with %s, the running containers request %dm of %d CPUs", a.id, total, nodeCPUs)
	}
}

// mayWaitForResources returns true if G3 allows an increase of the container's resources to wait.
func (k *checker) mayWaitForResources(p *podHistory, s *specHistory, current limits) bool {
	wanted, podLevel := limitsOfSpec(&s.Resources).values(), limitsOfSpec(p.allocated().Spec.Resources).values()
	if k.usesTooMuchMemory(p) {
		// The stuck resize keeps the kubelet from actuating a value that the pod was not created with.
		podLevel = limitsOfSpec(p.allocations[0].pod.Spec.Resources).values()
	}
	increases := false
	for i, value := range current.values() {
		// No container waits for a value that pod-level resources set.
		increases = increases || (podLevel[i] == 0 && wanted[i] > value)
	}
	if !increases {
		return false
	}
	for _, other := range p.specs {
		a, allocated := other.running(), limitsOfSpec(&other.Resources)
		// A removed container holds its resources until it has terminated.
		isTerminating := other.removed && (a != nil || k.isBusy(p, other))
		if isTerminating && allocated != (limits{}) {
			return true
		}
		// Another container holds its old resources until the runtime has confirmed their decrease.
		if a != nil && other != s && exceeds(a.assumedLimits(), allocated) {
			return true
		}
	}
	return false
}

func exceeds(a, b limits) bool {
	return a.cpuRequest > b.cpuRequest || a.cpuLimit > b.cpuLimit || a.memoryLimit > b.memoryLimit
}

// heldLimits returns the attempt's limits, without an increase whose result the kubelet never
// received.
func (a *attempt) heldLimits() limits {
	actual := limitsOf(a.resources)
	assumed := a.assumedLimits()
	return limits{min(actual.cpuRequest, assumed.cpuRequest), min(actual.cpuLimit, assumed.cpuLimit), min(actual.memoryLimit, assumed.memoryLimit)}
}

// assumedLimits returns the limits that the runtime has last confirmed to the kubelet.
func (a *attempt) assumedLimits() limits {
	return ptr.Deref(a.beforeResize, limitsOf(a.resources))
}

// runningLimits adds up the running containers.
func (p *podHistory) runningLimits() (total limits) {
	for _, s := range p.specs {
		if a := s.running(); a != nil {
			total = total.plus(a.heldLimits())
		}
	}
	return total
}

// totalLimits adds up the regular containers and sidecars.
func totalLimits(pod *v1.Pod) (total limits) {
	for c, kind := range podutil.ContainerIter(&pod.Spec, podutil.InitContainers|podutil.Containers) {
		if kind == podutil.Containers || podutil.IsRestartableInitContainer(c) {
			total = total.plus(limitsOfSpec(&c.Resources))
		}
	}
	return total
}
