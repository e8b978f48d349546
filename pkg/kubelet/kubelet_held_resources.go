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
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/utils/ptr"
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
			held := withHeldRequests(pod, h.kl.dynamicRuntime.GetHeldResources(pod))
			// The scheduler keeps new pods from using unreleased memory, but it does not see updates.
			if excess := h.kl.excessReportedMemory(pod, kubecontainer.PodRequests(held)[v1.ResourceMemory]); excess > 0 && attrs.Operation == lifecycle.ResizeOperation {
				held.Spec.Overhead = quota.Add(held.Spec.Overhead, v1.ResourceList{v1.ResourceMemory: *resource.NewQuantity(excess, resource.BinarySI)})
			}
			charged.OtherPods[i] = held
		}
	}
	return h.PodAdmitHandler.Admit(ctx, &charged)
}

// excessReportedMemory returns by how much the pod's last status exceeds the given memory request.
func (kl *Kubelet) excessReportedMemory(pod *v1.Pod, request resource.Quantity) int64 {
	reported := ptr.Deref(kl.lastStatus(pod).Resources, v1.ResourceRequirements{})
	return reported.Requests.Memory().Value() - request.Value()
}

// chargeUnreleasedMemory keeps charging a dynamic pod for the memory that its removed containers
// have left, up to the request in its last status (G8). A pod-level request already includes it.
func (kl *Kubelet) chargeUnreleasedMemory(pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	if !podStatus.Dynamic || pod.Spec.Resources != nil && !pod.Spec.Resources.Requests.Memory().IsZero() {
		return
	}
	request := kubecontainer.PodRequests(withHeldRequests(pod, kl.dynamicRuntime.GetHeldResources(pod)))[v1.ResourceMemory]
	// If only the limit includes the memory, the pod cgroup differs from the allocation.
	if excess := kl.excessReportedMemory(pod, request); excess > 0 || kl.containerRuntime.IsPodResizeInProgress(pod, podStatus) {
		unreleased := kl.dynamicRuntime.GetUnreleasedMemory(pod, podStatus)
		podStatus.UnreleasedMemory = min(max(excess, 0), unreleased)
		if unreleased > 0 && kl.resizeInProgressReason(pod.UID) != v1.PodReasonError {
			kl.statusManager.SetPodResizeInProgressCondition(pod.UID, events.MemoryNotReleased, fmt.Sprintf("%dMi of memory was not released; delete the files that removed containers have left in /dev/shm or a memory-backed volume", unreleased>>20), pod.Generation)
		}
	}
}

// reportHeldMemory sets the memory request in a dynamic pod's status to what admission charges, so
// that the scheduler charges the same. The CPU request already comes from the pod cgroup.
func (kl *Kubelet) reportHeldMemory(pod *v1.Pod, podStatus *kubecontainer.PodStatus, resources *v1.ResourceRequirements) {
	if !podStatus.Dynamic || resources == nil {
		return
	}
	unreleased := v1.ResourceList{v1.ResourceMemory: *resource.NewQuantity(podStatus.UnreleasedMemory, resource.BinarySI)}
	if memory := quota.Add(kubecontainer.PodRequests(withHeldRequests(pod, kl.dynamicRuntime.GetHeldResources(pod))), unreleased)[v1.ResourceMemory]; !memory.IsZero() {
		resources.Requests[v1.ResourceMemory] = memory
	}
}

// withHeldRequests returns a pod whose requests are the larger of the allocated and held requests.
// The difference counts as overhead.
func withHeldRequests(allocatedPod *v1.Pod, held v1.PodSpec) *v1.Pod {
	pod := *allocatedPod
	pod.Status = v1.PodStatus{QOSClass: pod.Status.QOSClass, NodeAllocatableResourceClaimStatuses: pod.Status.NodeAllocatableResourceClaimStatuses}
	held.Overhead = pod.Spec.Overhead
	excess := quota.SubtractWithNonNegativeResult(kubecontainer.PodRequests(&v1.Pod{Spec: held, Status: pod.Status}), kubecontainer.PodRequests(&pod))
	pod.Spec.Overhead = quota.Add(pod.Spec.Overhead, quota.RemoveZeros(excess))
	return &pod
}
