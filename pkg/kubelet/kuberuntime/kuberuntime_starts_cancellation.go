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

package kuberuntime

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// These are the reasons for canceling a start.
var (
	errContainerRemoved = errors.New("the container was removed from the pod")
	errImageUpdated     = errors.New("the image of the container was updated")
	errResourcesReduced = errors.New("the resources of the container were reduced")
	errNotAllocated     = errors.New("the resources of the container are no longer allocated")
)

// cancelStaleStarts cancels the starts that no longer match the allocation.
func cancelStaleStarts(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	for _, op := range podStatus.Operations.InProgress() {
		if op.Value.Action != kubecontainer.StartContainer {
			continue
		}
		options, reason := checkStartIsCurrent(pod, podStatus, op.Value)
		if reason == nil {
			continue
		}
		op.Cancel(reason, options...)
		logger.V(4).Info("Requested cancellation of a stale container start", "pod", klog.KObj(pod), "containerName", op.Value.Name, "reason", reason, "committed", !op.WillNotCommit())
	}
}

// checkStartIsCurrent returns a nil reason if the start matches the allocation. Otherwise, it
// returns how and why to cancel the start.
func checkStartIsCurrent(pod *v1.Pod, podStatus *kubecontainer.PodStatus, start *kubecontainer.ContainerOperation) (_ []operations.CancelOption, reason error) {
	allocated := kubecontainer.GetContainerSpec(pod, start.Name)
	if allocated == nil && isStartingImage(pod, podStatus, start.Container.Image) {
		// Let the pull continue, because the other start may share it.
		return []operations.CancelOption{operations.AfterPreparation}, errContainerRemoved
	}
	if start.Generation != podStatus.AddedContainers[start.Name] || !kubecontainer.IsSameContainer(start.Container, allocated) {
		// The container was removed, or replaced by another one with the same name.
		return nil, errContainerRemoved
	}
	if start.Container.Image != allocated.Image {
		// A container that already exists stays in the pod, so it must get its postStart hook. A later
		// sync restarts it.
		return []operations.CancelOption{operations.UnlessCommitted}, errImageUpdated
	}
	if start.Resources != nil && exceedsAllocation(start, pod, allocated) {
		// The next start needs the same image. If the container already exists, a later sync resizes it.
		return []operations.CancelOption{operations.AfterPreparation, operations.UnlessCommitted}, errResourcesReduced
	}
	return nil, nil
}

// exceedsAllocation returns true if the start gives its container more of any resource than the
// allocated spec does.
func exceedsAllocation(start *kubecontainer.ContainerOperation, pod *v1.Pod, allocated *v1.Container) bool {
	return valuesOf(start.Resources).exceeds(valuesOf(effectiveResources(pod, allocated)))
}

// isStartingImage returns true if a regular container with the image has an operation in progress.
func isStartingImage(pod *v1.Pod, podStatus *kubecontainer.PodStatus, image string) bool {
	return slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Image == image && podStatus.HasOperation(c.Name) })
}

// CancelStarts implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) CancelStarts(ctx context.Context, podStatus *kubecontainer.PodStatus) kubecontainer.Pod {
	runningPod := kubecontainer.ConvertPodStatusToRunningPod(m.runtimeName, podStatus)
	starts := slices.DeleteFunc(podStatus.Operations.InProgress(), func(op *kubecontainer.Operation) bool {
		return op.Value.Action != kubecontainer.StartContainer
	})
	if len(starts) == 0 {
		return runningPod
	}
	logger := klog.FromContext(ctx)
	podRef := klog.KRef(podStatus.Namespace, podStatus.Name)
	logger.V(4).Info("Canceling container starts and waiting for those that have committed", "pod", podRef, "operationCount", len(starts), "reason", kubecontainer.ErrPodStopping)
	for _, op := range starts {
		op.Cancel(kubecontainer.ErrPodStopping)
	}
	// A start holds a slot from its commitment until the container is running.
	m.startSlots.Drain(string(podStatus.ID), maxConcurrentStarts)
	current, err := m.GetPod(ctx, podStatus.ID)
	if err != nil {
		logger.Error(err, "Failed to list recently started containers, stopping them with the sandbox", "pod", podRef)
		return runningPod
	}
	runningPod.Containers = slices.DeleteFunc(current.Containers, func(c *kubecontainer.Container) bool {
		return c.State != kubecontainer.ContainerStateRunning
	})
	return runningPod
}

// confirmAllocation cancels a start whose resources are no longer allocated, and returns an error
// in that case. The sync that would cancel the start may not have run yet.
//
// Admission charges a pod the larger of its allocated and held resources. Call confirmAllocation
// after commitStart and setActuatedContainerResources, when the container holds its resources, so
// that a concurrent update cannot release them to another pod.
func (m *kubeGenericRuntimeManager) confirmAllocation(ctx context.Context, pod *v1.Pod, op *kubecontainer.Operation) error {
	if op == nil || op.Value.Resources == nil || !m.runtimeHelper.IsDynamicPod(pod.UID) {
		return nil
	}
	pod = m.runtimeHelper.GetAllocatedPod(pod)
	if c := kubecontainer.GetContainerSpec(pod, op.Value.Name); c != nil && !exceedsAllocation(op.Value, pod, c) {
		return nil
	}
	op.Cancel(errNotAllocated)
	return context.Cause(ctx)
}
