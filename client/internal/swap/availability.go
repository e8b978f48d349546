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

package swap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubectl/pkg/util/podutils"
)

// isSwap returns false for the request of another command, which lacks the flags of swap.
func (r *Request) isSwap() bool {
	return r.Method != ""
}

// isDisruptive returns true if the upgrade takes the pod out of service.
func (u *upgrade) isDisruptive() bool {
	if u.record != nil {
		// A waiting pod has the record of another command, whose rollback stops a container.
		return u.record.Disruptive || u.progress.State == Waiting
	}
	return u.request.Method != Overlap || !u.progress.checked.hasExemptions
}

// blocker returns why the upgrade must not take the pod out of service now, or "" (U2).
func (u *upgrade) blocker() string {
	if !u.isDisruptive() {
		return ""
	}
	if !isObserved(u.pod) {
		return "the kubelet has not reported the pod's last update"
	}
	// The upgrade of an unready pod may be its fix.
	if !podutils.IsPodReady(u.pod) {
		return ""
	}
	var unavailable []*v1.Pod
	reserved := sets.New[types.UID]()
	for _, other := range u.rollout.upgrades {
		// Without exemptions, the upgrade itself has made its pod unavailable.
		if other == u && u.record != nil {
			continue
		}
		if u.yieldsTo(other.pod, other.record) {
			reserved.Insert(other.pod.UID)
		}
		if reserved.Has(other.pod.UID) || !other.isAvailable() {
			unavailable = append(unavailable, other.pod)
		}
	}
	return cmp.Or(u.concurrencyBlocker(unavailable), u.serviceBlocker(reserved), u.budgetBlocker(unavailable))
}

func (u *upgrade) concurrencyBlocker(unavailable []*v1.Pod) string {
	missing := u.rollout.missingPods()
	if len(unavailable)+missing < u.request.MaxConcurrency {
		return ""
	}
	var causes []string
	for _, pod := range unavailable {
		causes = append(causes, pod.Name)
	}
	if missing > 0 {
		causes = append(causes, fmt.Sprintf("%d missing", missing))
	}
	if !u.request.isSwap() {
		return fmt.Sprintf("pods are unavailable (%s)", strings.Join(causes, ", "))
	}
	return fmt.Sprintf("the unavailable pods (%s) have reached --max-concurrency=%d", strings.Join(causes, ", "), u.request.MaxConcurrency)
}

func (r *rollout) missingPods() int {
	return max(r.observed.workload.Replicas-len(r.upgrades), 0)
}

// serviceBlocker keeps concurrent upgrades from taking all endpoints of a Service (U7). reserved
// has the other pods whose upgrade is in progress.
func (u *upgrade) serviceBlocker(reserved sets.Set[types.UID]) string {
	index := u.rollout.endpoints
	isReserved := func(e endpoint) bool { return reserved.Has(e.pod) }
	keepsServing := func(e endpoint) bool { return e.serving && !isReserved(e) }
	for _, own := range index.byPod[u.pod.UID] {
		if index.hasPeer(own, isReserved) && !index.hasPeer(own, keepsServing) {
			return fmt.Sprintf("the other endpoints of Service %s are being upgraded", own.service)
		}
	}
	return ""
}

func (u *upgrade) budgetBlocker(unavailable []*v1.Pod) string {
	for _, pod := range u.rollout.observed.neighbors {
		if u.yieldsTo(pod, readRecord(pod)) {
			unavailable = append(slices.Clip(unavailable), pod)
		}
	}
	for _, budget := range u.budgets() {
		// The budget's status lags behind the pods, so also count what it may not show yet.
		allowed, spare := budget.Status.DisruptionsAllowed, budget.Status.ExpectedPods-budget.Status.DesiredHealthy
		for _, other := range unavailable {
			if !selects(budget, other) {
				continue
			}
			spare--
			if podutils.IsPodReady(other) {
				allowed--
			}
		}
		if min(allowed, spare) <= 0 || budget.Status.ObservedGeneration < budget.Generation {
			return fmt.Sprintf("PodDisruptionBudget %s allows no disruption", budget.Name)
		}
	}
	return ""
}

// budgetError returns an error if a budget would block the upgrade even if all pods were healthy.
func (u *upgrade) budgetError() error {
	if !u.isDisruptive() || !podutils.IsPodReady(u.pod) {
		return nil
	}
	for _, budget := range u.budgets() {
		status := &budget.Status
		isCurrent := status.ObservedGeneration >= budget.Generation && status.ExpectedPods > 0
		if isCurrent && int(status.ExpectedPods)+u.rollout.missingPods() <= int(status.DesiredHealthy) {
			fix := "to proceed anyway, name one pod at a time"
			if u.request.isSwap() {
				fix = "to upgrade anyway, use --ignore-budgets"
			}
			return fmt.Errorf("PodDisruptionBudget %s can never allow a disruption of pod %s, because it requires %d of %d pods to be healthy; %s",
				budget.Name, u.pod.Name, status.DesiredHealthy, status.ExpectedPods, fix)
		}
	}
	return nil
}

// budgets returns the PodDisruptionBudgets that apply to the pod.
func (u *upgrade) budgets() []*policyv1.PodDisruptionBudget {
	if u.request.IgnoreBudgets {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(u.rollout.observed.budgets), func(b *policyv1.PodDisruptionBudget) bool { return !selects(b, u.pod) })
}

func selects(budget *policyv1.PodDisruptionBudget, pod *v1.Pod) bool {
	selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
	return err == nil && selector.Matches(labels.Set(pod.Labels))
}

// yieldsTo returns true if the record of another pod reserves a disruption, which that pod's status
// may not show yet.
func (u *upgrade) yieldsTo(pod *v1.Pod, r *record) bool {
	if r == nil || !r.Disruptive || !r.isLive(u.now) {
		return false
	}
	// If two commands have made reservations at once, the first name wins.
	isTie := u.record != nil && r.State == Preparing
	return !isTie || pod.Name < u.pod.Name
}

// isAvailable returns true if the workload counts the pod as available, and its Services use it.
func (u *upgrade) isAvailable() bool {
	minReadySeconds := int32(u.rollout.observed.workload.MinReady.Seconds())
	return u.pod.DeletionTimestamp == nil && u.isServing() && podutils.IsPodAvailable(u.pod, minReadySeconds, metav1.NewTime(u.now))
}

// isServing returns true if the pod is Ready with its current spec, and its Services know that.
func (u *upgrade) isServing() bool {
	return isObserved(u.pod) && podutils.IsPodReady(u.pod) && !u.rollout.endpoints.lists(u.pod, false)
}

// isBackInService returns true if the pod is serving, or cannot be expected to.
func (u *upgrade) isBackInService() bool {
	return !u.record.PodReady || u.isServing() || u.hasWorkEnded()
}

// shouldDrain returns true if the pod must be not Ready while it has neither container.
func (u *upgrade) shouldDrain() bool {
	if index := u.rollout.endpoints; index.hasEndpoint(u.pod) {
		return index.mayDrain(u.pod)
	}
	// A budget counts a Ready pod as healthy, and would allow the eviction of another pod meanwhile.
	return slices.ContainsFunc(u.rollout.observed.budgets, func(b *policyv1.PodDisruptionBudget) bool { return selects(b, u.pod) })
}

func (u *upgrade) drainMessage() string {
	if u.rollout.endpoints.hasEndpoint(u.pod) {
		return "taking the pod out of its Services"
	}
	return "making the pod count as unavailable in its PodDisruptionBudget"
}

// isDrained returns true if the pod is not Ready, and its Services know that.
func (u *upgrade) isDrained() bool {
	return !podutils.IsPodReady(u.pod) && !u.rollout.endpoints.lists(u.pod, true)
}
