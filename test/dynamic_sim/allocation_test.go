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
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
)

// The kubelet allocates an update as a whole, once it fits on the node.

// allocationRetryPeriod is the longest time until the kubelet retries a deferred update.
const allocationRetryPeriod = 3 * time.Minute

// checkAllocation checks that a new allocation is a whole generation of the pod, is not older than
// the previous allocation, and fits on the node.
func (k *checker) checkAllocation(p *podHistory) {
	i := slices.IndexFunc(p.desired, func(desired *v1.Pod) bool { return sameAllocation(desired, p.allocated()) })
	if i >= 0 {
		p.skipped = append(p.skipped, p.desired[:i]...)
		p.desired = p.desired[i:]
	} else if !k.w.trace.GateDisabled {
		k.report(p.name, "Allocation/NotAtomic", "the allocated spec is not a generation of the pod since %d", p.desired[0].Generation)
	}

	pods, err := k.w.kubelet.GetAllocatedPods()
	must(err)
	var total int64
	for _, pod := range pods {
		total += cpuRequest(pod)
	}
	if total > nodeCPUs*1000 {
		k.report(p.name, "Allocation/Overcommitted", "the kubelet has allocated %dm of %d CPUs", total, nodeCPUs)
	}
}

func cpuRequest(pod *v1.Pod) int64 {
	requests := resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
	return requests.Cpu().MilliValue()
}

func (k *checker) expectAllocation(p *podHistory) {
	pending := p.resizePending()
	switch {
	case sameAllocation(p.allocated(), p.pod):
		if pending != nil {
			k.expectPromptly(p, "G2/StatusLate", "the removal of PodResizePending", 0)
		}
	case pending == nil:
		k.expectPromptly(p, "G2/AllocationLate", fmt.Sprintf("an allocation of generation %d, or PodResizePending", p.pod.Generation), 0)
	case k.fits(p):
		k.expect(p, "Progress/DeferredAlthoughItFits", fmt.Sprintf("the allocation of generation %d", p.pod.Generation), allocationRetryPeriod+promptBound)
	}
}

// resizePending returns the PodResizePending condition, or nil.
func (p *podHistory) resizePending() *v1.PodCondition {
	_, condition := podutil.GetPodCondition(&p.pod.Status, v1.PodResizePending)
	return condition
}

// fits returns true if the desired spec fits on the node by every way of counting the other pods.
func (k *checker) fits(p *podHistory) bool {
	total := cpuRequest(p.pod)
	for _, other := range k.pods {
		holdsResources := !other.gone && other.allocated() != nil && !podutil.IsPodTerminal(other.pod)
		if other == p || !holdsResources {
			continue
		}
		total += max(cpuRequest(other.pod), cpuRequest(other.allocated()))
		for _, s := range other.specs {
			if a := s.running(); a != nil && (s.removed || exceeds(limitsOf(a.resources), limitsOfSpec(&s.Resources))) {
				total += limitsOf(a.resources).cpuRequest
			}
		}
	}
	return total <= nodeCPUs*1000
}
