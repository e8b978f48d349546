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

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	quotacore "k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
	schedulerframework "k8s.io/kubernetes/pkg/scheduler/framework"
	"k8s.io/utils/clock"
)

// The rules in this file are G9. They compare what the real quota evaluator and the real scheduler
// compute from the pod object with the runtime, the pod cgroup and the allocation.

// Until the kubelet has reported a pod for the first time, only its spec is charged.
const resizeBeforeStatus exemption = "resize-before-status"

// amounts holds millicores and bytes. Zero means that a value is not set.
type amounts [4]int64

// These are the indexes of amounts.
const (
	requestsCPU = iota
	requestsMemory
	limitsCPU
	limitsMemory
)

var amountNames = [len(amounts{})]string{"requests.cpu", "requests.memory", "limits.cpu", "limits.memory"}

func amountsOf(r *v1.ResourceRequirements) amounts {
	if r == nil {
		return amounts{}
	}
	return amounts{r.Requests.Cpu().MilliValue(), r.Requests.Memory().Value(), r.Limits.Cpu().MilliValue(), r.Limits.Memory().Value()}
}

func (a amounts) plus(other amounts) amounts {
	for i := range a {
		a[i] += other[i]
	}
	return a
}

// above returns by how much each value exceeds that of other.
func (a amounts) above(other amounts) amounts {
	for i := range a {
		a[i] = max(a[i]-other[i], 0)
	}
	return a
}

func (a amounts) atMost(other amounts) amounts {
	for i := range a {
		a[i] = min(a[i], other[i])
	}
	return a
}

func (a amounts) atLeast(other amounts) amounts {
	return a.plus(other.above(a))
}

func podAmounts(pod *v1.Pod, opts resourcehelper.PodResourcesOptions) amounts {
	return amountsOf(&v1.ResourceRequirements{Requests: resourcehelper.PodRequests(pod, opts), Limits: resourcehelper.PodLimits(pod, opts)})
}

func quotaCharge(pod *v1.Pod) amounts {
	usage, err := quotacore.PodUsageFunc(pod, clock.RealClock{})
	must(err)
	return amountsOf(&v1.ResourceRequirements{
		Requests: v1.ResourceList{v1.ResourceCPU: usage[v1.ResourceRequestsCPU], v1.ResourceMemory: usage[v1.ResourceRequestsMemory]},
		Limits:   v1.ResourceList{v1.ResourceCPU: usage[v1.ResourceLimitsCPU], v1.ResourceMemory: usage[v1.ResourceLimitsMemory]},
	})
}

// schedulerCharge returns only requests.
func schedulerCharge(pod *v1.Pod) amounts {
	requests := (&schedulerframework.PodInfo{Pod: pod}).CalculateResource().Resource
	return amounts{requests.GetMilliCPU(), requests.GetMemory()}
}

// totalAmounts returns the total of a spec. For the allocated spec, that is what the kubelet can
// start without another admission.
func totalAmounts(pod *v1.Pod) amounts {
	return podAmounts(pod, resourcehelper.PodResourcesOptions{})
}

// runningAmounts adds up the running containers, except for the values that the pod's cgroup sets
// instead.
func (p *podHistory) runningAmounts(cgroup limits) (total amounts) {
	anyRuns := false
	for _, s := range p.specs {
		a := s.running()
		if a == nil {
			continue
		}
		anyRuns = true
		held := a.heldLimits()
		values := amounts{held.cpuRequest, 0, held.cpuLimit, held.memoryLimit * mebibyte}
		// Memory requests do not cross the CRI, but they are either 0 or half of the limits.
		if !s.Resources.Requests.Memory().IsZero() {
			values[requestsMemory] = held.memoryLimit * mebibyte / 2
		}
		// An init container is charged only its allocation. See docs/reference/guarantees.md#quota.
		if s.isRegularInit() {
			values = values.atMost(amountsOf(&s.Resources))
		}
		total = total.plus(values)
	}
	if !anyRuns {
		return amounts{}
	}
	applied := amounts{cgroup.cpuRequest, 0, cgroup.cpuLimit, cgroup.memoryLimit * mebibyte}
	for i, value := range amountsOf(p.allocated().Spec.Resources) {
		if value > 0 {
			total[i] = applied[i]
		}
	}
	return total
}

// isCharged returns true if quota and the scheduler must count the pod.
func (k *checker) isCharged(p *podHistory) bool {
	// The pod has no resources on the node.
	if p.gone || p.allocated() == nil || k.w.cgroups[p.pod.UID] == nil {
		return false
	}
	// A plain pod loses its resize conditions after its deletion has stopped its sandbox. The pod can
	// then run nothing.
	hasTerminated := k.w.runtime.readySandbox(p.name) == nil && p.runningLimits() == (limits{})
	if !p.isDynamic() && p.pod.DeletionTimestamp != nil && hasTerminated {
		return false
	}
	return quotacore.QuotaV1Pod(p.pod, clock.RealClock{})
}

// observeCharge updates the history of the pod's charge after a write. old is the pod itself after
// its creation.
func (k *checker) observeCharge(p *podHistory, old *v1.Pod) {
	p.isDynamicallyUpdated = p.isDynamicallyUpdated || podcontainers.IsDynamicallyUpdated(p.pod)
	p.largestSpec = p.largestSpec.atLeast(totalAmounts(p.pod))
	if quotacore.QuotaV1Pod(p.pod, clock.RealClock{}) {
		p.lastCharge = quotaCharge(p.pod)
	}
	isReported := old.Status.ObservedGeneration == old.Generation && !resourcehelper.IsPodResizeDeferred(old)
	if k.subresource == "resize" && !p.isDynamicallyUpdated && !isReported {
		p.overtakingResize = p.pod.Generation
	}
	if old.Status.ObservedGeneration == 0 && p.pod.Generation != old.Generation && k.allows(resizeBeforeStatus) {
		p.overtakingResize = p.pod.Generation
	}
	p.observeStatusGaps()
	k.observePayment(p, old)
}

// observeStatusGaps records what the status cannot show, in Kubernetes 1.37 too.
func (p *podHistory) observeStatusGaps() {
	// Each gap lasts until the status is current.
	if p.pod.Status.ObservedGeneration >= p.pod.Generation {
		clear(p.lacksLimit[:])
		p.inPlainResize = false
		p.hasPlainStatus = false
		p.hasStatusBeforeUpdate = false
	}
	reported := amountsOf(p.pod.Status.Resources)
	statuses := slices.Concat(p.pod.Status.InitContainerStatuses, p.pod.Status.ContainerStatuses)
	for _, i := range []int{limitsCPU, limitsMemory} {
		// If the pod cgroup has no limit, the status can retain an old one.
		hasUnlimitedContainer := amountsOf(p.pod.Spec.Resources)[i] == 0 && slices.ContainsFunc(statuses, func(s v1.ContainerStatus) bool {
			return s.Resources != nil && amountsOf(s.Resources)[i] == 0
		})
		if reported[i] == 0 || reported[i] == unlimitedMemory || hasUnlimitedContainer {
			p.lacksLimit[i] = true
		}
	}
	if !p.isDynamic() {
		p.hasPlainStatus = true
	}
	if !p.isDynamicallyUpdated {
		p.hasStatusBeforeUpdate = true
	}
	_, resizing := podutil.GetPodCondition(&p.pod.Status, v1.PodResizeInProgress)
	// If a plain pod gets its first pod-level resources while it initializes, no condition shows that.
	mayLackCondition := p.pod.Spec.Resources != nil && p.pod.Status.Phase == v1.PodPending
	if resizing == nil && !mayLackCondition {
		p.inPlainResize = false
	} else if !p.isDynamic() {
		p.inPlainResize = true
	}
}

// checkCharge checks that the pod is charged for what it can use. It runs after every write to the
// pod, allocation, start, resize and change of the pod cgroup.
func (k *checker) checkCharge(p *podHistory) {
	if p.isDynamic() && !p.isDynamicallyUpdated {
		k.report(p.name, "G9/NotDynamicallyUpdated", "the pod is dynamic, but lacks the condition %s", v1.DynamicallyUpdated)
	}
	// Kubernetes 1.37 has its own gaps for resizes, which are exceptions of G9.
	if !k.isCharged(p) || !p.isDynamicallyUpdated || p.pod.Status.ObservedGeneration < p.overtakingResize {
		return
	}
	cgroup := limitsOfPodCgroup(k.w.cgroups[p.pod.UID])
	// A pod without a limit can use any amount. expectCharge checks the limits of its containers.
	isBounded := [len(amounts{})]bool{true, true, cgroup.cpuLimit > 0 && !p.lacksLimit[limitsCPU], cgroup.memoryLimit > 0 && !p.lacksLimit[limitsMemory]}
	quota, scheduler := quotaCharge(p.pod), schedulerCharge(p.pod)
	check := func(rule, subject string, usable amounts) {
		for i, value := range usable {
			if isBounded[i] && quota[i] < value {
				k.report(p.name, rule, "quota charges %s=%d, but %s %d", amountNames[i], quota[i], subject, value)
			}
			if i <= requestsMemory && scheduler[i] < value {
				k.report(p.name, rule+"ByScheduler", "the scheduler charges %s=%d, but %s %d", amountNames[i], scheduler[i], subject, value)
			}
		}
	}
	check("G9/AllocatedUncharged", "the kubelet has allocated", totalAmounts(p.allocated()))
	if !p.inPlainResize {
		check("G9/RunningUncharged", "the running containers have", p.runningAmounts(cgroup))
	}
	if !p.hasStatusBeforeUpdate {
		check("G9/CgroupUncharged", "the pod cgroup has", amounts{limitsMemory: cgroup.memoryLimit * mebibyte})
	}
}

// checkReservation checks that the status reserves no more of the node than some spec of the pod.
func (k *checker) checkReservation(p *podHistory) {
	for i, value := range amountsOf(&v1.ResourceRequirements{Requests: p.pod.Status.AllocatedResources}) {
		if value > p.largestSpec[i] {
			k.report(p.name, "G9/ReservesTooMuch", "allocatedResources has %s=%d, but no spec had more than %d", amountNames[i], value, p.largestSpec[i])
		}
	}
}

// expectCharge checks that quota also counts the limits of the running containers in a dynamic pod
// that has no limit as a whole.
func (k *checker) expectCharge(p *podHistory) {
	if !k.isCharged(p) || !p.isDynamic() || p.pod.Spec.Resources != nil {
		return
	}
	for _, s := range p.specs {
		// In any pod, the status does not show a container's limits until its start has returned.
		if a := s.running(); a != nil && p.status(a) == nil && exceeds(a.heldLimits(), limitsOfSpec(&s.Resources)) {
			return
		}
	}
	quota := quotaCharge(p.pod)
	for i, value := range p.runningAmounts(limits{}) {
		if quota[i] < value {
			k.expect(p, "G9/ChargeLate", "a status that accounts for "+amountNames[i]+" of the running containers", promptBound)
		}
	}
}

// expectSettledCharge checks a dynamically updated pod whose containers and cgroup match its spec.
func (k *checker) expectSettledCharge(p *podHistory) {
	created := &v1.Pod{Spec: p.pod.Spec}
	if got, want := quotaCharge(p.pod), quotaCharge(created); got != want {
		k.expectPromptly(p, "G9/Overcharged", fmt.Sprintf("quota to charge %v instead of %v", want, got), 0)
	}
	if got, want := schedulerCharge(p.pod), schedulerCharge(created); got != want {
		k.expectPromptly(p, "G9/OverchargedByScheduler", fmt.Sprintf("the scheduler to charge %v instead of %v", want, got), 0)
	}
}
