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

package status

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
)

// DynamicPodManager is a PodManager that can tell the original containers of a pod from added ones.
type DynamicPodManager interface {
	PodManager
	// OriginalContainers returns the allocated regular containers that the pod was created with.
	OriginalContainers(types.UID) []v1.Container
}

// withOriginalContainersFirst returns the statuses, which are sorted by name, with those of the
// original containers in the pod's spec first. The API promises no order, but scripts read the
// first status, and an addition must not change which container that is.
//
// Only the API server gets this order. The status manager sorts both its cached status and the API
// server's by name before it compares them, so the order causes no status update of its own.
func (m *manager) withOriginalContainersFirst(pod *v1.Pod, statuses []v1.ContainerStatus) []v1.ContainerStatus {
	podManager, ok := m.podManager.(DynamicPodManager)
	if !ok {
		return statuses
	}
	originals := podManager.OriginalContainers(pod.UID)
	var first, others []v1.ContainerStatus
	for _, s := range statuses {
		if podcontainers.Find(originals, s.Name) != nil && podcontainers.Find(pod.Spec.Containers, s.Name) != nil {
			first = append(first, s)
		} else {
			others = append(others, s)
		}
	}
	return slices.Concat(first, others)
}
