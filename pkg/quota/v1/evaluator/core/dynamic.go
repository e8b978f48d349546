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
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
)

// handlesDynamic returns true if an update to pods/dynamic may need additional quota, because it
// adds containers, changes resources or moves the pod to another quota scope.
//
// An update that only removes containers needs no quota, and must not be denied because an existing
// container lacks a request that a newer quota requires.
func handlesDynamic(a admission.Attributes) bool {
	if a.GetOperation() != admission.Update {
		return false
	}
	pod, err := toExternalPodOrError(a.GetObject())
	oldPod, oldErr := toExternalPodOrError(a.GetOldObject())
	if err != nil || oldErr != nil {
		return false
	}
	// Setting a deadline moves the pod from the scope NotTerminating to the scope Terminating.
	if IsTerminating(oldPod) != IsTerminating(pod) {
		return true
	}
	// Quota charges pod-level resources instead of those of the containers.
	if !equality.Semantic.DeepEqual(pod.Spec.Resources, oldPod.Spec.Resources) {
		return true
	}
	return len(addedOrResized(pod.Spec.Containers, oldPod.Spec.Containers)) > 0 ||
		len(addedOrResized(pod.Spec.InitContainers, oldPod.Spec.InitContainers)) > 0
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

// The limits in a pod-level status come from the pod cgroup.
const (
	// cpuLimitRounding is the multiple of millicores to which systemd rounds up a CPU limit.
	cpuLimitRounding = 10
	// unlimitedMemory is a lower bound for the limit that cgroup v1 reports if there is none.
	unlimitedMemory = 1 << 62
)

// ChargesPodStatus returns true if quota charges the pod by the rule of peakResources. The status
// identifies most such pods in a kube-controller-manager that lacks the feature gate.
func ChargesPodStatus(pod *corev1.Pod) bool {
	return feature.DefaultFeatureGate.Enabled(features.DynamicContainers) || podcontainers.HasChanges(pod)
}

// peakResources returns the largest requests and limits in the pod's spec and its status. Unlike
// the scheduler, quota also charges an Infeasible spec, because a later update can make any part of
// that spec feasible without increasing it.
func peakResources(pod *corev1.Pod, opts resourcehelper.PodResourcesOptions) (requests, limits corev1.ResourceList) {
	feasible := *pod
	feasible.Status.Conditions = nil
	requests = resourcehelper.PodRequests(&feasible, opts)
	limits = resourcehelper.PodLimits(&feasible, opts)
	lowerToPodStatus(pod, opts, requests, limits)

	// The pod-level status also includes the resources of claims. On their own, these need no quota.
	opts.UseDRANodeAllocatableResourceClaimStatus = true
	expectedRequests := resourcehelper.PodRequests(&feasible, opts)
	expectedLimits := resourcehelper.PodLimits(&feasible, opts)
	for name, allocated := range pod.Status.AllocatedResources {
		if allocated.Cmp(expectedRequests[name]) > 0 {
			requests[name] = allocated
		}
	}
	if pod.Status.Resources == nil || !isUpdating(pod) {
		return requests, limits
	}
	if cpu := podCgroupLimit(pod, corev1.ResourceCPU); cpu.MilliValue()-expectedLimits.Cpu().MilliValue() >= cpuLimitRounding {
		limits[corev1.ResourceCPU] = cpu
	}
	if memory := podCgroupLimit(pod, corev1.ResourceMemory); memory.Cmp(*expectedLimits.Memory()) > 0 && memory.CmpInt64(unlimitedMemory) < 0 {
		limits[corev1.ResourceMemory] = memory
	}
	return requests, limits
}

// lowerToPodStatus lowers the totals of the containers to what the spec, the pod-level status or
// the running containers confirm. Those totals mix the values of several generations, which never
// apply together. A status could otherwise raise the charge above what quota has admitted, and the
// excess would pay for the next addition.
func lowerToPodStatus(pod *corev1.Pod, opts resourcehelper.PodResourcesOptions, requests, limits corev1.ResourceList) {
	// Only a dynamic pod reports its cgroup while it is Pending.
	isDynamic := podcontainers.HasChanges(pod)
	if pod.Status.Resources == nil || (pod.Status.Phase != corev1.PodRunning && !isDynamic) {
		return
	}
	// The pod-level values come from the pod cgroup only once the kubelet has seen the phase Running.
	running := withOnlyRunningContainers(pod)
	runningRequests, runningLimits := resourcehelper.PodRequests(running, opts), resourcehelper.PodLimits(running, opts)
	if isDynamic {
		// The allocated resources cover these. A container without a request can report a higher one.
		runningRequests = nil
	}
	opts.UseStatusResources = false
	specRequests, specLimits := resourcehelper.PodRequests(pod, opts), resourcehelper.PodLimits(pod, opts)

	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		lower(requests, name, specRequests[name], runningRequests[name], pod.Status.AllocatedResources[name], pod.Status.Resources.Requests[name])
		if cgroupLimit := podCgroupLimit(pod, name); !cgroupLimit.IsZero() {
			lower(limits, name, specLimits[name], runningLimits[name], cgroupLimit)
		}
	}
}

// lower lowers the named resource to the largest of the bounds.
func lower(list corev1.ResourceList, name corev1.ResourceName, bounds ...resource.Quantity) {
	bound := slices.MaxFunc(bounds, func(a, b resource.Quantity) int { return a.Cmp(b) })
	if bound.Cmp(list[name]) < 0 {
		list[name] = bound
	}
}

// withOnlyRunningContainers returns a copy of the pod with only its running containers.
func withOnlyRunningContainers(pod *corev1.Pod) *corev1.Pod {
	filter := func(containers []corev1.Container, statuses []corev1.ContainerStatus) ([]corev1.Container, []corev1.ContainerStatus) {
		statuses = slices.DeleteFunc(slices.Clone(statuses), func(s corev1.ContainerStatus) bool { return s.State.Running == nil })
		return slices.DeleteFunc(slices.Clone(containers), func(c corev1.Container) bool {
			return !slices.ContainsFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == c.Name })
		}), statuses
	}
	running := *pod
	running.Status.Conditions = nil
	running.Spec.Containers, running.Status.ContainerStatuses = filter(pod.Spec.Containers, pod.Status.ContainerStatuses)
	running.Spec.InitContainers, running.Status.InitContainerStatuses = filter(pod.Spec.InitContainers, pod.Status.InitContainerStatuses)
	return &running
}

// isUpdating returns true unless the pod cgroup is expected to match the spec (G5).
func isUpdating(pod *corev1.Pod) bool {
	// The kubelet has not seen the spec yet.
	if pod.Status.ObservedGeneration < pod.Generation {
		return true
	}
	// The kubelet does not complete an update of a deleted pod.
	if pod.DeletionTimestamp != nil {
		return true
	}
	// The status shows added or removed containers.
	if podcontainers.HasChanges(pod) {
		return true
	}
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodResizePending || c.Type == corev1.PodResizeInProgress
	})
}

// podCgroupLimit returns the limit in the pod-level status. It returns zero if a container without
// a limit keeps the pod cgroup from having one, because the status can then retain an old value.
func podCgroupLimit(pod *corev1.Pod, name corev1.ResourceName) resource.Quantity {
	lacksLimit := func(r *corev1.ResourceRequirements) bool { return r.Limits.Name(name, resource.DecimalSI).IsZero() }
	// A pod-level limit applies whatever the containers have.
	if pod.Spec.Resources != nil && !lacksLimit(pod.Spec.Resources) {
		return pod.Status.Resources.Limits[name]
	}
	isUnlimited := func(s corev1.ContainerStatus) bool { return s.Resources != nil && lacksLimit(s.Resources) }
	if slices.ContainsFunc(pod.Status.InitContainerStatuses, isUnlimited) || slices.ContainsFunc(pod.Status.ContainerStatuses, isUnlimited) {
		return resource.Quantity{}
	}
	return pod.Status.Resources.Limits[name]
}
