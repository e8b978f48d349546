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
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/kubectl/pkg/util/podutils"
	"k8s.io/utils/ptr"
)

// isDisruptive returns true if the upgrade takes the pod out of service.
func (u *upgrade) isDisruptive() bool {
	if u.record != nil {
		return u.record.Disruptive
	}
	return u.Method != Overlap || !u.checked.hasExemptions
}

// blocker returns why the upgrade must not take the pod out of service now, or "" (U2).
func (u *upgrade) blocker() string {
	if u.isDisruptive() && !isObserved(u.Pod) {
		return "the kubelet has not reported the pod's last update"
	}
	// The upgrade of an unready pod may be its fix.
	if !u.isDisruptive() || !podutils.IsPodReady(u.Pod) {
		return ""
	}
	var unavailable []*v1.Pod
	var causes []string
	for _, other := range u.upgrades {
		// Without exemptions, the upgrade itself has made its pod unavailable.
		if other == u && u.record != nil {
			continue
		}
		if u.yieldsTo(other.Pod, other.record) || !u.isAvailable(other.Pod) {
			unavailable = append(unavailable, other.Pod)
			causes = append(causes, other.Pod.Name)
		}
	}
	missing := max(u.workload.Replicas-len(u.upgrades), 0)
	if missing > 0 {
		causes = append(causes, fmt.Sprintf("%d missing", missing))
	}
	if len(unavailable)+missing >= u.MaxConcurrency {
		return fmt.Sprintf("the unavailable pods (%s) have reached --max-concurrency=%d", strings.Join(causes, ", "), u.MaxConcurrency)
	}
	for _, pod := range u.neighbors {
		if u.yieldsTo(pod, readRecord(pod)) {
			unavailable = append(unavailable, pod)
		}
	}
	for _, budget := range u.budgets {
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err != nil || !selector.Matches(labels.Set(u.Pod.Labels)) {
			continue
		}
		// The budget's status lags behind the pods, so also count what it may not show yet.
		allowed, spare := budget.Status.DisruptionsAllowed, budget.Status.ExpectedPods-budget.Status.DesiredHealthy
		for _, other := range unavailable {
			if selector.Matches(labels.Set(other.Labels)) {
				spare--
				if podutils.IsPodReady(other) {
					allowed--
				}
			}
		}
		if min(allowed, spare) <= 0 || budget.Status.ObservedGeneration < budget.Generation {
			return fmt.Sprintf("PodDisruptionBudget %s allows no disruption", budget.Name)
		}
	}
	return ""
}

// yieldsTo returns true if the record of another pod reserves a disruption, which that pod's status
// may not show yet. If two commands have made reservations at once, the first name wins.
func (u *upgrade) yieldsTo(pod *v1.Pod, r *record) bool {
	return r != nil && r.Disruptive && (u.record == nil || r.Phase != preparing || pod.Name < u.Pod.Name)
}

// isAvailable returns true if the workload counts the pod as available, and its Services use it.
func (r *rollout) isAvailable(pod *v1.Pod) bool {
	return pod.DeletionTimestamp == nil && isObserved(pod) && !r.isListed(pod, false) &&
		podutils.IsPodAvailable(pod, int32(r.workload.MinReady.Seconds()), metav1.NewTime(r.now))
}

// isListed returns true if an EndpointSlice lists the pod with that value of the condition serving.
// Unlike the condition ready, serving ignores publishNotReadyAddresses.
func (r *rollout) isListed(pod *v1.Pod, serving bool) bool {
	return slices.ContainsFunc(r.endpoints[pod.UID], func(e endpoint) bool { return e.serving == serving })
}

// sharesService returns true if one of the pod's Services has another endpoint. Otherwise, draining
// would only prolong the outage.
func (r *rollout) sharesService(pod *v1.Pod) bool {
	return slices.ContainsFunc(r.endpoints[pod.UID], func(own endpoint) bool {
		for uid, endpoints := range r.endpoints {
			if uid != pod.UID && slices.ContainsFunc(endpoints, func(e endpoint) bool { return e.service == own.service }) {
				return true
			}
		}
		return false
	})
}

func (u *upgrade) interruptsService() bool {
	return u.Method != Overlap && u.isListed(u.Pod, true) && !u.sharesService(u.Pod)
}

// endpoint is the membership of a pod in a Service.
type endpoint struct {
	service string
	serving bool
}

func (r *rollout) indexEndpoints() {
	for _, slice := range r.slices {
		for _, e := range slice.Endpoints {
			if e.TargetRef != nil {
				r.endpoints[e.TargetRef.UID] = append(r.endpoints[e.TargetRef.UID], endpoint{slice.Labels[discoveryv1.LabelServiceName], ptr.Deref(e.Conditions.Serving, true)})
			}
		}
	}
}
