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

package dynamiccontainers

import (
	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/internal/containerstatus"
)

// ReasonUnallocated is the waiting reason of an added container that the kubelet has not allocated.
const ReasonUnallocated = "Unallocated"

// State is the allocation state of a regular container, derived from the pod's spec and status.
//
// See KEP-5972, "Container Status".
type State string

const (
	// StateAllocated means that the container is in the spec and is not reported as Unallocated. The
	// container is part of the pod whether or not it is running.
	StateAllocated State = "Allocated"
	// StateUnallocated means that the container was added to the spec, but the kubelet has not
	// allocated or started it.
	StateUnallocated State = "Unallocated"
	// StateRemoving means that the container was removed from the spec and still holds its resources.
	StateRemoving State = "Removing"
	// StateRemoved means that the container was removed from the spec and is not running. Either it
	// has terminated and has a retained status, or it was never allocated.
	StateRemoved State = "Removed"
)

// StateOf returns the state of the regular container that has the given status.
func StateOf(pod *v1.Pod, status *v1.ContainerStatus) State {
	switch inSpec := FindContainer(pod.Spec.Containers, status.Name) != nil; {
	case inSpec && isUnallocated(status):
		return StateUnallocated
	case inSpec:
		return StateAllocated
	case isUnallocated(status) || status.State.Terminated != nil:
		return StateRemoved
	default:
		return StateRemoving
	}
}

func isUnallocated(status *v1.ContainerStatus) bool {
	return status.State.Waiting != nil && status.State.Waiting.Reason == ReasonUnallocated
}

// AcceptsUpdates returns true if the pod's phase allows adding and removing containers, and the pod
// is not being deleted.
func AcceptsUpdates(pod *v1.Pod) bool {
	return pod.Status.Phase == v1.PodRunning && pod.DeletionTimestamp == nil
}

// FindContainer returns a pointer to the named container in the list, or nil if there is none.
func FindContainer(containers []v1.Container, name string) *v1.Container {
	for i := range containers {
		if containers[i].Name == name {
			return &containers[i]
		}
	}
	return nil
}

// FindStatus returns a pointer to the status of the named regular container in the pod, or nil if
// there is none.
func FindStatus(pod *v1.Pod, name string) *v1.ContainerStatus {
	return containerstatus.Find(name, pod.Status.ContainerStatuses)
}
