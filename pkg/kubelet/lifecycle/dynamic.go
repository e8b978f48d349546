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

package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/klog/v2"
	v1helper "k8s.io/kubernetes/pkg/apis/core/v1/helper"
	v1qos "k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/scheduler/framework/plugins/nodeaffinity"
)

// ExceedsNodeAllocatable is the admission failure reason for an update that requests more of a
// resource than the node's allocatable amount. Such an update cannot fit even on an empty node.
const ExceedsNodeAllocatable = "ExceedsNodeAllocatable"

// addedContainersHandler wraps the admission handler that allocates exclusive resources to new
// pods, so that it also allocates them to added containers.
type addedContainersHandler struct {
	PodAdmitHandler
	// skippedAdditions counts the additions that skipped the wrapped handler.
	skippedAdditions atomic.Int32
}

// staleStateCleanupInterval is the number of skipped additions between calls to removeStaleState.
// The CPU manager and the memory manager track every started container, and they drop deleted
// containers only when they handle an admission request.
const staleStateCleanupInterval = 100

// WithAddedContainers wraps the handler that allocates exclusive CPUs, memory and devices, so that
// it also handles containers that are added to a running pod. Existing containers keep their
// allocations.
func WithAddedContainers(handler PodAdmitHandler) PodAdmitHandler {
	return &addedContainersHandler{PodAdmitHandler: handler}
}

// Admit implements PodAdmitHandler.
func (h *addedContainersHandler) Admit(ctx context.Context, attrs *PodAdmitAttributes) PodAdmitResult {
	if attrs.addedContainers() == nil {
		return h.PodAdmitHandler.Admit(ctx, attrs)
	}
	if !mayHaveExclusiveResources(attrs.Pod) {
		if h.skippedAdditions.Add(1)%staleStateCleanupInterval == 0 {
			h.removeStaleState(ctx, attrs.Pod)
		}
		return PodAdmitResult{Admit: true}
	}
	added := *attrs
	added.Operation = AddOperation
	result := h.PodAdmitHandler.Admit(ctx, &added)
	if !result.Admit {
		klog.FromContext(ctx).V(4).Info("Resource managers rejected the added containers, retrying without the pod's devices",
			"pod", klog.KObj(attrs.Pod), "reason", result.Reason, "message", result.Message)
		added.Pod = withoutDevices(attrs.Pod)
		result = h.PodAdmitHandler.Admit(ctx, &added)
	}
	if !result.Admit && len(kubecontainer.DiffContainers(attrs.AllocatedPod, attrs.Pod).Removed) > 0 {
		result.Message += "; exclusively allocated resources are released only after the removed containers terminate: remove them first, then add containers in a separate update"
	}
	return result
}

// ReleaseRemovedContainers makes the resource managers release the exclusive resources of removed
// containers that have terminated. It uses only the handlers that WithAddedContainers returned.
func ReleaseRemovedContainers(ctx context.Context, handlers PodAdmitHandlers, pod *v1.Pod) {
	if !mayHaveExclusiveResources(pod) {
		return
	}
	for _, handler := range handlers {
		if h, ok := handler.(*addedContainersHandler); ok {
			h.removeStaleState(ctx, pod)
		}
	}
}

// removeStaleState admits a copy of the pod that requests no resources. The resource managers
// remove their stale state as a side effect of every admission request.
func (h *addedContainersHandler) removeStaleState(ctx context.Context, pod *v1.Pod) {
	emptyPod := &v1.Pod{ObjectMeta: pod.ObjectMeta, Spec: v1.PodSpec{Containers: []v1.Container{{Name: pod.Spec.Containers[0].Name}}}}
	h.PodAdmitHandler.Admit(ctx, &PodAdmitAttributes{Pod: emptyPod, Operation: AddOperation})
}

// mayHaveExclusiveResources returns true if containers added to the pod can get exclusive CPUs or
// memory. Added containers cannot request devices. Skipping the resource managers for other pods
// saves time, because each call scans all pods on the node.
func mayHaveExclusiveResources(pod *v1.Pod) bool {
	return v1qos.GetPodQOS(pod) == v1.PodQOSGuaranteed
}

// withoutDevices returns a copy of the pod without device requests, for a second admission attempt.
// Added containers have no devices, but the device manager rejects an existing container while its
// devices are unhealthy or their plugin restarts. The first attempt includes the devices, so that
// CPUs are aligned with them.
func withoutDevices(pod *v1.Pod) *v1.Pod {
	pod = pod.DeepCopy()
	isDevice := func(name v1.ResourceName, _ resource.Quantity) bool { return v1helper.IsExtendedResourceName(name) }
	for _, containers := range [][]v1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			maps.DeleteFunc(containers[i].Resources.Requests, isDevice)
			maps.DeleteFunc(containers[i].Resources.Limits, isDevice)
		}
	}
	return pod
}

// addedContainers returns a copy of the pod that has only the added containers, or nil if the
// update adds none.
func (a *PodAdmitAttributes) addedContainers() *v1.Pod {
	if a.AllocatedPod == nil {
		return nil
	}
	added := kubecontainer.DiffContainers(a.AllocatedPod, a.Pod).Added
	if len(added) == 0 {
		return nil
	}
	pod := *a.Pod
	pod.Spec.InitContainers = nil
	pod.Spec.EphemeralContainers = nil
	pod.Spec.Containers = nil
	for _, c := range added {
		pod.Spec.Containers = append(pod.Spec.Containers, *c)
	}
	return &pod
}

// withoutPreexistingFailures drops the failure reasons that an update to an allocated pod did not
// cause:
//   - A node affinity mismatch. Node labels can change after scheduling.
//   - A shortage of a resource whose request does not increase. The resources of removed containers
//     count as free, because added containers wait for those containers to terminate.
func (a *PodAdmitAttributes) withoutPreexistingFailures(logger klog.Logger, reasons []PredicateFailureReason) []PredicateFailureReason {
	if a.AllocatedPod == nil || len(reasons) == 0 {
		return reasons
	}
	allocated := kubecontainer.PodRequests(a.AllocatedPod)
	allocated[v1.ResourcePods] = resource.MustParse("1")
	return slices.DeleteFunc(reasons, func(reason PredicateFailureReason) bool {
		if !isPreexistingFailure(reason, allocated) {
			return false
		}
		logger.V(4).Info("Ignoring admission failure that the pod update did not cause", "pod", klog.KObj(a.Pod), "reason", reason.GetReason())
		return true
	})
}

// isPreexistingFailure returns true if the pod would also fail with its allocated requests.
func isPreexistingFailure(reason PredicateFailureReason, allocated v1.ResourceList) bool {
	switch failure := reason.(type) {
	case *PredicateFailureError:
		return failure.PredicateName == nodeaffinity.Name
	case *InsufficientResourceError:
		allocatedQuantity := allocated[failure.ResourceName]
		if failure.ResourceName == v1.ResourceCPU {
			return failure.Requested <= allocatedQuantity.MilliValue()
		}
		return failure.Requested <= allocatedQuantity.Value()
	default:
		return false
	}
}

// exceededAllocatable returns the first reason whose request exceeds the node's allocatable amount.
// It returns nil if there is no such reason or the pod is not allocated yet.
func (a *PodAdmitAttributes) exceededAllocatable(reasons []PredicateFailureReason) *InsufficientResourceError {
	if a.AllocatedPod == nil {
		return nil
	}
	for _, reason := range reasons {
		if insufficient, ok := reason.(*InsufficientResourceError); ok && insufficient.Requested > insufficient.Capacity {
			return insufficient
		}
	}
	return nil
}

// describe returns the error message. For an update to an allocated pod, it formats quantities as
// in a pod spec, for example "2210m" instead of "2210".
func (a *PodAdmitAttributes) describe(err *InsufficientResourceError) string {
	if a.AllocatedPod == nil {
		return err.Error()
	}
	quantity := func(amount int64) string { return strconv.FormatInt(amount, 10) }
	switch {
	case err.ResourceName == v1.ResourceCPU:
		quantity = func(amount int64) string { return resource.NewMilliQuantity(amount, resource.DecimalSI).String() }
	case err.ResourceName == v1.ResourceMemory, err.ResourceName == v1.ResourceEphemeralStorage, v1helper.IsHugePageResourceName(err.ResourceName):
		quantity = func(amount int64) string { return resource.NewQuantity(amount, resource.BinarySI).String() }
	}
	return fmt.Sprintf("Node didn't have enough resource: %s, requested: %s, used: %s, capacity: %s",
		err.ResourceName, quantity(err.Requested), quantity(err.Used), quantity(err.Capacity))
}
