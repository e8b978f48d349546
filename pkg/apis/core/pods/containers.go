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

package pods

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// StateOf returns the state of a regular container. status must be an element of
// pod.Status.ContainerStatuses. It is the equivalent of podcontainers.StateOf for internal types.
func StateOf(pod *api.Pod, status *api.ContainerStatus) podcontainers.State {
	return podcontainers.Classify(
		HasContainer(pod.Spec.Containers, status.Name),
		status.State.Waiting != nil && status.State.Waiting.Reason == v1.ContainerReasonUnallocated,
		status.State.Terminated != nil,
	)
}

// HasContainer returns true if the list has a container with the given name.
func HasContainer(containers []api.Container, name string) bool {
	for i := range containers {
		if containers[i].Name == name {
			return true
		}
	}
	return false
}

// FindStatus returns the status with the given name, or nil. The result points into the list.
func FindStatus(statuses []api.ContainerStatus, name string) *api.ContainerStatus {
	for i := range statuses {
		if statuses[i].Name == name {
			return &statuses[i]
		}
	}
	return nil
}

// DiffContainers returns the changes from oldContainers to newContainers. It is the equivalent of
// podcontainers.Diff for internal types.
func DiffContainers(newContainers, oldContainers []api.Container) podcontainers.Changes[api.Container] {
	return podcontainers.DiffFunc(newContainers, oldContainers, func(c *api.Container) string { return c.Name })
}

// IsResize returns true if the specs differ in their pod-level resources, or in the resources of a
// regular or init container that both have.
func IsResize(newSpec, oldSpec *api.PodSpec) bool {
	return !apiequality.Semantic.DeepEqual(newSpec.Resources, oldSpec.Resources) ||
		isAnyResized(DiffContainers(newSpec.Containers, oldSpec.Containers)) ||
		isAnyResized(DiffContainers(newSpec.InitContainers, oldSpec.InitContainers))
}

func isAnyResized(changes podcontainers.Changes[api.Container]) bool {
	return slices.ContainsFunc(changes.Existing, func(i int) bool { return IsContainerResize(&changes.New[i], changes.Old[i]) })
}

// IsContainerResize returns true if two versions of a container differ in their resources.
func IsContainerResize(newContainer, oldContainer *api.Container) bool {
	return !apiequality.Semantic.DeepEqual(newContainer.Resources, oldContainer.Resources)
}
