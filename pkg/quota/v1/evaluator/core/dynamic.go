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

package core

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/utils/clock"
)

// handlesDynamic returns true if an update to pods/dynamic may need additional quota, because it
// adds containers, changes resources or moves the pod to another quota scope.
//
// An update that only removes containers normally needs no quota, and must not be denied because an
// existing container lacks a request that a newer quota requires. The exception is a pod whose
// previous update was Infeasible. That update was not charged, and its remaining containers may now
// fit on the node.
func handlesDynamic(a admission.Attributes) bool {
	if a.GetOperation() != admission.Update {
		return false
	}
	pod, err := toExternalPodOrError(a.GetObject())
	if err != nil {
		return false
	}
	oldPod, err := toExternalPodOrError(a.GetOldObject())
	if err != nil {
		return false
	}
	return IsTerminating(oldPod) != IsTerminating(pod) || resourcehelper.IsPodResizeInfeasible(oldPod) && increasesUsage(pod, oldPod) ||
		!equality.Semantic.DeepEqual(pod.Spec.Resources, oldPod.Spec.Resources) ||
		addsOrResizes(pod.Spec.Containers, oldPod.Spec.Containers) ||
		addsOrResizes(pod.Spec.InitContainers, oldPod.Spec.InitContainers)
}

func increasesUsage(pod, oldPod *corev1.Pod) bool {
	usage, err := PodUsageFunc(pod, clock.RealClock{})
	oldUsage, oldErr := PodUsageFunc(oldPod, clock.RealClock{})
	return err != nil || oldErr != nil || len(quota.IsNegative(quota.Subtract(oldUsage, usage))) > 0
}

func addsOrResizes(containers, oldContainers []corev1.Container) bool {
	return len(addedOrResized(containers, oldContainers)) > 0
}

func addedOrResized(containers, oldContainers []corev1.Container) (changed []corev1.Container) {
	for _, i := range podcontainers.Diff(containers, oldContainers).AddedOrChanged(func(c, old *corev1.Container) bool {
		return !equality.Semantic.DeepEqual(c.Resources, old.Resources)
	}) {
		changed = append(changed, containers[i])
	}
	return changed
}

// ConstrainedPart implements resourcequota.UpdateConstrainer. For pods/dynamic, it returns a copy
// of the pod with only the added and resized containers, so that a quota created after the pod does
// not deny the update because an existing container lacks a request. For other requests, it returns
// the object unchanged.
func (p *podEvaluator) ConstrainedPart(a admission.Attributes) runtime.Object {
	if a.GetSubresource() != api.PodSubresourceDynamic {
		return a.GetObject()
	}
	pod, err := toExternalPodOrError(a.GetObject())
	oldPod, oldErr := toExternalPodOrError(a.GetOldObject())
	if err != nil || oldErr != nil {
		return a.GetObject()
	}
	part := *pod
	part.Spec.Containers = addedOrResized(pod.Spec.Containers, oldPod.Spec.Containers)
	part.Spec.InitContainers = addedOrResized(pod.Spec.InitContainers, oldPod.Spec.InitContainers)
	return &part
}

// withoutStaleResizeCondition returns the pod without its PodResizePending condition if the
// condition refers to an older generation. An Infeasible condition for an earlier spec must not
// exempt the current spec from quota. The pod is returned unchanged if the feature gate is
// disabled.
func withoutStaleResizeCondition(pod *corev1.Pod) *corev1.Pod {
	// Deleting a pod increments its generation without changing its requests.
	if !feature.DefaultFeatureGate.Enabled(features.DynamicContainers) || pod.DeletionTimestamp != nil {
		return pod
	}
	isStale := func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodResizePending && c.ObservedGeneration < pod.Generation
	}
	if !slices.ContainsFunc(pod.Status.Conditions, isStale) {
		return pod
	}
	result := *pod
	result.Status.Conditions = slices.DeleteFunc(slices.Clone(pod.Status.Conditions), isStale)
	return &result
}

// HoldsUnallocatedMemory returns true if the kubelet reports a larger memory request for the pod
// than it has allocated. That happens only after containers were added or removed, for example if a
// removed container has left files in a tmpfs.
func HoldsUnallocatedMemory(pod *corev1.Pod) bool {
	return pod.Status.Resources != nil && pod.Status.AllocatedResources != nil &&
		pod.Status.Resources.Requests.Memory().Cmp(*pod.Status.AllocatedResources.Memory()) > 0
}

// unlimitedMemory is a lower bound for the limit that cgroup v1 reports if there is none.
const unlimitedMemory = 1 << 62

// chargeHeldMemory raises the memory in requests and limits to what the pod still holds. Otherwise,
// quota considers only the statuses of containers.
func chargeHeldMemory(pod *corev1.Pod, requests, limits corev1.ResourceList) {
	if !HoldsUnallocatedMemory(pod) {
		return
	}
	request := pod.Status.Resources.Requests.Memory()
	limit := pod.Status.Resources.Limits.Memory()
	if request.Cmp(*requests.Memory()) > 0 {
		requests[corev1.ResourceMemory] = *request
	}
	// The pod cgroup keeps its previous limit while the pod's usage exceeds the new one.
	if !limits.Memory().IsZero() && limit.Cmp(*limits.Memory()) > 0 && limit.CmpInt64(unlimitedMemory) < 0 {
		limits[corev1.ResourceMemory] = *limit
	}
}
