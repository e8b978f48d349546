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

package allocation

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// DynamicManager is the part of Manager for pods whose containers and volumes can change.
type DynamicManager interface {
	// GetPodBeingAllocated returns the desired pod while an update to it is in admission or being
	// checkpointed, and nil otherwise.
	GetPodBeingAllocated(podUID types.UID) *v1.Pod

	// IsDynamicPod returns true if an addition or a removal has ever been allocated for the pod.
	IsDynamicPod(podUID types.UID) bool
	// GetDynamicAllocation returns a consistent view of a dynamic pod's allocation: the allocated pod,
	// the generations of its added containers, and true. Any other pod is returned unchanged.
	GetDynamicAllocation(pod *v1.Pod) (_ *v1.Pod, added map[string]int64, dynamic bool)
}
