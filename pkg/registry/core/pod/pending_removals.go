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

package pod

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// Clients and policies know a removed container only from its status. The kubelet may have started
// a container without having reported that yet. If such a container is removed, the API server
// lists it until the kubelet has seen the removal.

// reportPendingRemovals ensures that each container that the update removes has a status, unless
// the container cannot have started.
func reportPendingRemovals(newPod, oldPod *api.Pod) {
	statuses := slices.Clone(newPod.Status.ContainerStatuses)
	for _, c := range pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers).Removed {
		status := pods.FindStatus(statuses, c.Name)
		// The kubelet has reported the container as allocated, so clients already know it.
		if status != nil && !isUnallocated(status) {
			continue
		}
		// The kubelet has reported that it will not allocate the container, so it cannot have started.
		if status != nil && isInfeasible(oldPod) {
			continue
		}
		statuses = setStatus(statuses, api.ContainerStatus{
			Name:    c.Name,
			Image:   c.Image,
			State:   api.ContainerState{Waiting: &api.ContainerStateWaiting{Reason: podcontainers.ReasonRemovalPending}},
			Started: new(false),
		})
	}
	newPod.Status.ContainerStatuses = statuses
}

// preservePendingRemovals prevents a stale status update from dropping what reportPendingRemovals
// has written, while the container can still start.
func preservePendingRemovals(newPod, oldPod *api.Pod) {
	if !pods.IsDynamicallyUpdated(oldPod) || !mayPrecedeAllocation(newPod, oldPod) {
		return
	}
	for _, old := range oldPod.Status.ContainerStatuses {
		if old.State.Waiting == nil || old.State.Waiting.Reason != podcontainers.ReasonRemovalPending {
			continue
		}
		if status := pods.FindStatus(newPod.Status.ContainerStatuses, old.Name); status == nil || isUnallocated(status) {
			newPod.Status.ContainerStatuses = setStatus(newPod.Status.ContainerStatuses, old)
		}
	}
}

// mayPrecedeAllocation returns true if the kubelet can still allocate a spec that the new status
// does not account for.
func mayPrecedeAllocation(newPod, oldPod *api.Pod) bool {
	// The kubelet allocates nothing for a terminal pod.
	if newPod.Status.Phase == api.PodSucceeded || newPod.Status.Phase == api.PodFailed {
		return false
	}
	return isStaleStatus(newPod, oldPod)
}

// isStaleStatus returns true if the kubelet generated the new status before it saw the stored spec.
func isStaleStatus(newPod, oldPod *api.Pod) bool {
	return newPod.Status.ObservedGeneration != 0 && newPod.Status.ObservedGeneration < oldPod.Generation
}

func setStatus(statuses []api.ContainerStatus, status api.ContainerStatus) []api.ContainerStatus {
	if existing := pods.FindStatus(statuses, status.Name); existing != nil {
		*existing = status
		return statuses
	}
	return append(statuses, status)
}

func isUnallocated(status *api.ContainerStatus) bool {
	return status.State.Waiting != nil && status.State.Waiting.Reason == v1.ContainerReasonUnallocated
}

// isInfeasible returns true if the kubelet has reported that it will not allocate the current spec.
func isInfeasible(pod *api.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c api.PodCondition) bool {
		return c.Type == api.PodResizePending && c.Reason == v1.PodReasonInfeasible && c.ObservedGeneration == pod.Generation
	})
}
