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

package kubelet

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
)

// getPodsWithHeldContainers returns the active pods for the resource managers. See
// withHeldContainers.
func (kl *Kubelet) getPodsWithHeldContainers() []*v1.Pod {
	return kl.podsWithHeldContainers(kl.GetActivePods())
}

func (kl *Kubelet) podsWithHeldContainers(pods []*v1.Pod) []*v1.Pod {
	result := make([]*v1.Pod, len(pods))
	for i, pod := range pods {
		result[i] = kl.withHeldContainers(pod)
	}
	return result
}

// withHeldContainers returns the allocated pod with the other containers that hold resources: the
// removed containers that have not stopped, and the containers that are being admitted. The result
// is read-only.
func (kl *Kubelet) withHeldContainers(pod *v1.Pod) *v1.Pod {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return pod
	}
	// Read these in this order, so that a concurrent allocation cannot hide a container.
	admitted := kl.allocationManager.GetPodBeingAllocated(pod.UID)
	pod = kl.GetAllocatedPod(pod)
	var others []v1.Container
	if kl.IsDynamicPod(pod.UID) {
		others = slices.DeleteFunc(kl.dynamicRuntime.GetHeldResources(pod).Containers, func(c v1.Container) bool {
			return podcontainers.Find(pod.Spec.Containers, c.Name) != nil || podcontainers.Find(pod.Spec.InitContainers, c.Name) != nil
		})
	}
	if admitted != nil {
		for _, i := range podcontainers.Diff(admitted.Spec.Containers, pod.Spec.Containers).Added {
			others = append(others, v1.Container{Name: admitted.Spec.Containers[i].Name})
		}
	}
	if len(others) == 0 {
		return pod
	}
	result := *pod
	result.Spec.Containers = slices.Concat(pod.Spec.Containers, others)
	return &result
}

// heldResourcesAdmitHandler charges each other dynamic pod the larger of its allocated and held
// requests. The wrapped handler would use their API status, which can be stale.
type heldResourcesAdmitHandler struct {
	lifecycle.PodAdmitHandler
	kl *Kubelet
}

// Admit implements lifecycle.PodAdmitHandler.
func (h heldResourcesAdmitHandler) Admit(ctx context.Context, attrs *lifecycle.PodAdmitAttributes) lifecycle.PodAdmitResult {
	charged := *attrs
	charged.OtherPods = slices.Clone(attrs.OtherPods)
	for i, pod := range charged.OtherPods {
		if h.kl.IsDynamicPod(pod.UID) {
			charged.OtherPods[i] = withHeldRequests(pod, h.kl.dynamicRuntime.GetHeldResources(pod))
		} else if podcontainers.IsDynamicallyUpdated(pod) && pod.Status.AllocatedResources != nil {
			// The API server raises this field for updates that the kubelet may never allocate.
			charged.OtherPods[i] = new(*pod)
			charged.OtherPods[i].Status.AllocatedResources = v1.ResourceList{}
		}
	}
	return h.PodAdmitHandler.Admit(ctx, &charged)
}

// reportHeldRequests sets the allocated resources in a dynamic pod's status to what admission
// charges, so that quota and the scheduler charge the same.
func (kl *Kubelet) reportHeldRequests(pod *v1.Pod, podStatus *kubecontainer.PodStatus, s *v1.PodStatus) {
	if podStatus.Dynamic && s.Resources != nil {
		s.AllocatedResources = kubecontainer.PodRequests(withHeldRequests(pod, kl.dynamicRuntime.GetHeldResources(pod)))
	}
}

// reportHeldLimits raises the limits in the status of a Pending pod to those of its cgroup, if
// quota charges the pod for them. For such a pod, the status otherwise has only the allocation, but
// the memory usage of a sidecar or an init container can keep the cgroup from shrinking.
func (kl *Kubelet) reportHeldLimits(logger klog.Logger, pod *v1.Pod, s *v1.PodStatus) {
	if pod.Status.Phase != v1.PodPending || s.Resources == nil || !podcontainers.IsDynamicallyUpdated(pod) {
		return
	}
	pcm := kl.containerManager.NewPodContainerManager()
	if !pcm.Exists(pod) {
		return
	}
	raise := func(name v1.ResourceName, limitOf func(*cm.ResourceConfig) *resource.Quantity) {
		config, err := pcm.GetPodCgroupConfig(pod, name)
		if err != nil {
			logger.Error(err, "Failed to read the limit of the pod cgroup", "pod", klog.KObj(pod), "resource", name)
			return
		}
		// A missing limit is the highest one.
		allocated, hasLimit := s.Resources.Limits[name]
		if held := limitOf(config); hasLimit && held != nil && held.Cmp(allocated) > 0 {
			s.Resources.Limits[name] = *held
		}
	}
	raise(v1.ResourceCPU, cm.CPULimitsFromConfig)
	raise(v1.ResourceMemory, cm.MemoryLimitsFromConfig)
}

// reportUnappliedLimits raises the limits in the status to those of the allocation, if quota could
// otherwise miss them.
func (kl *Kubelet) reportUnappliedLimits(pod *v1.Pod, podStatus *kubecontainer.PodStatus, s *v1.PodStatus) {
	if s.Resources == nil || !kl.mayHaveUnappliedLimits(pod, podStatus) {
		return
	}
	for name, allocated := range getEffectiveAllocatedResources(pod).Limits {
		// A missing limit is the highest one.
		if applied, hasLimit := s.Resources.Limits[name]; hasLimit && allocated.Cmp(applied) > 0 {
			s.Resources.Limits[name] = allocated
		}
	}
}

// mayHaveUnappliedLimits returns true if both the pod cgroup and the spec can have lower limits
// than the allocation.
func (kl *Kubelet) mayHaveUnappliedLimits(pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if podStatus.Dynamic {
		// Only SyncPod grows the pod cgroup, so the cgroup can have missed the last addition. If a
		// restarted kubelet does not resume an eviction, it can still start that container.
		return kl.podWorkers.IsPodTerminationRequested(pod.UID)
	}
	// Until the pod is dynamic, its cgroup does not grow for the resize of a completed container.
	isUpdatePending := kl.statusManager.IsPodResizeDeferred(pod.UID) || kl.statusManager.IsPodResizeInfeasible(pod.UID)
	return podcontainers.IsDynamicallyUpdated(pod) && isUpdatePending
}

// withHeldRequests returns a pod whose requests are the larger of the allocated and held requests.
// The difference counts as overhead.
func withHeldRequests(allocatedPod *v1.Pod, held v1.PodSpec) *v1.Pod {
	pod := *allocatedPod
	pod.Status = v1.PodStatus{QOSClass: pod.Status.QOSClass, NodeAllocatableResourceClaimStatuses: pod.Status.NodeAllocatableResourceClaimStatuses}
	held.Overhead = pod.Spec.Overhead
	if held.Resources != nil {
		// In the actuated state, a pod-level request of 0 is one that is not set.
		held.Resources = &v1.ResourceRequirements{Requests: quota.RemoveZeros(held.Resources.Requests)}
	}
	excess := quota.SubtractWithNonNegativeResult(kubecontainer.PodRequests(&v1.Pod{Spec: held, Status: pod.Status}), kubecontainer.PodRequests(&pod))
	pod.Spec.Overhead = quota.Add(pod.Spec.Overhead, quota.RemoveZeros(excess))
	return &pod
}
