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
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/clock"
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

// RequestConstraints implements resourcequota.UpdateEvaluator. For pods/dynamic, it checks only the
// added and resized containers, so that a quota created after the pod does not deny the update
// because an existing container lacks a request.
func (p *podEvaluator) RequestConstraints(required []corev1.ResourceName, a admission.Attributes) error {
	if a.GetSubresource() != api.PodSubresourceDynamic {
		return p.Constraints(required, a.GetObject())
	}
	pod, newErr := toExternalPodOrError(a.GetObject())
	oldPod, oldErr := toExternalPodOrError(a.GetOldObject())
	if err := errors.Join(newErr, oldErr); err != nil {
		return err
	}
	changed := *pod
	// As on the main resource, the whole pod must satisfy a quota whose scope it enters.
	if IsTerminating(oldPod) == IsTerminating(pod) {
		changed.Spec.Containers = addedOrResized(pod.Spec.Containers, oldPod.Spec.Containers)
		changed.Spec.InitContainers = addedOrResized(pod.Spec.InitContainers, oldPod.Spec.InitContainers)
	}
	if err := p.Constraints(required, &changed); err != nil {
		return err
	}

	// Constraints requires nothing of a pod that has any pod-level value, but a pod-level CPU request
	// does not limit the memory of an added container.
	var added corev1.Pod
	for _, i := range podcontainers.Diff(pod.Spec.Containers, oldPod.Spec.Containers).Added {
		added.Spec.Containers = append(added.Spec.Containers, pod.Spec.Containers[i])
	}
	return p.Constraints(quota.Difference(required, podLevelValues(pod)), &added)
}

// podLevelValues returns the quota's names for the requests and limits in spec.resources.
func podLevelValues(pod *corev1.Pod) []corev1.ResourceName {
	if pod.Spec.Resources == nil {
		return nil
	}
	// A limit of zero limits nothing.
	return quota.ResourceNames(podComputeUsageHelper(pod.Spec.Resources.Requests, quota.RemoveZeros(pod.Spec.Resources.Limits)))
}

// UpdateUsage implements resourcequota.UpdateEvaluator. An update of a dynamically updated pod pays
// for the growth of the spec. The old status must not pay for an update, because a status can raise
// the pod's usage without any admission.
func (p *podEvaluator) UpdateUsage(oldItem, newItem runtime.Object) (corev1.ResourceList, error) {
	pod, err := toExternalPodOrError(newItem)
	if err != nil || !podcontainers.IsDynamicallyUpdated(pod) {
		return nil, err
	}
	oldPod, err := toExternalPodOrError(oldItem)
	if err != nil {
		return nil, err
	}
	return specGrowth(oldPod, pod, p.clock)
}

// specGrowth returns by how much the usage of the new spec exceeds that of the old spec.
func specGrowth(oldPod, newPod *corev1.Pod, clock clock.Clock) (corev1.ResourceList, error) {
	specUsage := func(pod *corev1.Pod) (corev1.ResourceList, error) {
		// A terminal pod uses nothing, whatever its spec is.
		return PodUsageFunc(&corev1.Pod{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec, Status: corev1.PodStatus{Phase: pod.Status.Phase}}, clock)
	}
	oldUsage, oldErr := specUsage(oldPod)
	newUsage, newErr := specUsage(newPod)
	return quota.SubtractWithNonNegativeResult(newUsage, oldUsage), errors.Join(oldErr, newErr)
}

// ReleasesQuota returns true if a write leaves a dynamically updated pod with less usage than it
// was charged, or moves the pod out of a scope. No other write may cause a recalculation, because
// each one erases the charges of the requests that the controller has not seen yet.
func ReleasesQuota(oldPod, newPod *corev1.Pod, clock clock.Clock) bool {
	if IsTerminating(oldPod) != IsTerminating(newPod) {
		return true
	}
	oldUsage, oldErr := PodUsageFunc(oldPod, clock)
	newUsage, newErr := PodUsageFunc(newPod, clock)
	growth, growthErr := specGrowth(oldPod, newPod, clock)
	if errors.Join(oldErr, newErr, growthErr) != nil {
		return true
	}
	charged := quota.Add(oldUsage, growth)
	return len(quota.IsNegative(quota.Subtract(newUsage, charged))) > 0
}

// The limits in a pod-level status come from the pod cgroup.
const (
	// cpuLimitRounding is the multiple of millicores to which systemd rounds up a CPU limit.
	cpuLimitRounding = 10
	// unlimitedMemory is a lower bound for the limit that cgroup v1 reports if there is none.
	unlimitedMemory = 1 << 62
)

// peakResources returns the largest requests and limits in the pod's spec and its status. Unlike
// the scheduler, quota also charges an Infeasible spec, because a later update can make any part of
// that spec feasible without increasing it.
func peakResources(pod *corev1.Pod, opts resourcehelper.PodResourcesOptions) (requests, limits corev1.ResourceList) {
	feasible := *pod
	feasible.Status.Conditions = slices.DeleteFunc(slices.Clone(pod.Status.Conditions), func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodResizePending
	})
	requests = resourcehelper.PodRequests(&feasible, opts)
	limits = resourcehelper.PodLimits(&feasible, opts)

	// The pod-level status also includes the resources of claims. On their own, these need no quota.
	opts.UseDRANodeAllocatableResourceClaimStatus = true
	expectedRequests := resourcehelper.PodRequests(&feasible, opts)
	expectedLimits := resourcehelper.PodLimits(&feasible, opts)
	for name, allocated := range pod.Status.AllocatedResources {
		if allocated.Cmp(expectedRequests[name]) > 0 {
			requests[name] = allocated
		}
	}
	if pod.Status.Resources == nil {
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
