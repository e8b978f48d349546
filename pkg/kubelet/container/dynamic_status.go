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

package container

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/features"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/utils/ptr"
)

// DynamicStatus is the part of a PodStatus that does not come from the container runtime: what else
// a sync must know to tell the state of each container. It is empty in the pod cache. If
// AllocatesPodSpec is true, the pod worker sets it in a copy for each sync (WithAllocation).
type DynamicStatus struct {
	// Dynamic is true once the kubelet has allocated an addition or a removal for the pod. The sync of
	// a dynamic pod does not wait for its operations, so the pod worker detaches Operations whenever
	// it sets this field.
	Dynamic bool
	// AddedContainers maps the name of each added container to its generation: the pod's
	// metadata.generation at its allocation. Original containers have no entry. See
	// NextContainerGenerations.
	AddedContainers map[string]int64
	// RemovedContainerStatuses holds the runtime containers of removed containers, newest first.
	// ContainerStatuses excludes them, because their names can be reused. ActiveContainerStatuses
	// includes them.
	RemovedContainerStatuses []*Status
	// Operations holds the latest start, stop or deletion for each container name. An operation is
	// in progress exactly if the runtime statuses in this PodStatus may not show its effects yet,
	// so those statuses must be read together with it. See IsStarting and MayBeRunning.
	//
	// This is the pod worker's tracker, not a copy: the sync also runs and cancels its operations
	// here. Only the pod worker's goroutine may use it. It is nil in a pod that cannot become
	// dynamic, and a nil tracker has no operations.
	Operations *Operations

	// DynamicRuntime.PreparePodSync sets the next four fields, in a dynamic pod only.

	// PendingRestarts holds the containers that the kubelet has stopped in order to restart them. They
	// restart regardless of their restart policy.
	PendingRestarts sets.Set[string]
	// LostAttempts holds the added containers that have had an attempt, but have no runtime container.
	// The status in the sync's pod cannot tell, because it can be that of an earlier namesake.
	LostAttempts sets.Set[string]
	// PostponedResizes holds the containers whose increase must wait for resources.
	PostponedResizes sets.Set[string]
	// ResourceWaits maps each container whose first start must wait for resources to an explanation.
	ResourceWaits map[string]string

	// Abandoned maps each attached temporary container that must stop, because it has no client, to
	// an explanation. The kubelet sets it for each sync of a dynamic pod.
	Abandoned map[string]string
}

// AllocatesPodSpec returns true if the kubelet allocates the pod's containers, images and volumes,
// in addition to its resources. This requires a feature gate for pods/dynamic. The spec of a static
// pod is never allocated, because its updates do not pass the validation of that subresource.
func AllocatesPodSpec(pod *v1.Pod) bool {
	return features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) && !kubetypes.IsStaticPod(pod)
}

// WithAllocation returns a copy of the runtime status in which the removed containers are separate
// from the containers of the allocated pod. ops can be nil.
func (podStatus *PodStatus) WithAllocation(allocatedPod *v1.Pod, added map[string]int64, ops *Operations) *PodStatus {
	status := *podStatus
	status.ContainerStatuses = nil
	status.DynamicStatus = DynamicStatus{AddedContainers: added, Operations: ops}
	for _, s := range podStatus.ContainerStatuses {
		if s.isRemoved(allocatedPod, added) {
			status.RemovedContainerStatuses = append(status.RemovedContainerStatuses, s)
		} else {
			status.ContainerStatuses = append(status.ContainerStatuses, s)
		}
	}
	// Removed containers identify a dynamic pod even if its allocation checkpoint was lost.
	status.Dynamic = ops.IsDetached() || len(status.RemovedContainerStatuses) > 0
	return &status
}

func (s *Status) isRemoved(allocatedPod *v1.Pod, added map[string]int64) bool {
	if podcontainers.Find(allocatedPod.Spec.Containers, s.Name) == nil {
		return s.IsRegular(&allocatedPod.Spec)
	}
	generation := added[s.Name]
	return generation != 0 && generation != ptr.Deref(s.Generation, 0)
}

// IsRegularContainer returns true if the named container is a regular container of the spec. With
// the DynamicContainers feature gate, it also returns true if the spec has no such container, which
// implies that a regular container was removed.
func IsRegularContainer(spec *v1.PodSpec, name string) bool {
	if podcontainers.Find(spec.Containers, name) != nil {
		return true
	}
	// Without the feature gate, no container is ever removed.
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return false
	}
	return GetContainerSpec(&v1.Pod{Spec: *spec}, name) == nil
}

// IsRegular is like IsRegularContainer, but also recognizes a removed container whose name an
// ephemeral container has reused.
func (s *Status) IsRegular(spec *v1.PodSpec) bool {
	// Only regular containers have a generation.
	if s.Generation != nil && features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return true
	}
	return IsRegularContainer(spec, s.Name)
}
