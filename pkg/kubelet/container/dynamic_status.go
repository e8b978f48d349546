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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/operations"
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

	// Abandoned holds the attached temporary containers that must stop, because they have no client.
	// The kubelet sets it for each sync of a dynamic pod.
	Abandoned sets.Set[string]
}

type (
	// Operations tracks the operations on the containers of one pod.
	Operations = operations.Tracker[*ContainerOperation]
	// Operation is a tracked ContainerOperation.
	Operation = operations.Operation[*ContainerOperation]
)

// ContainerOperation describes the start, stop or deletion of a container.
type ContainerOperation struct {
	// Action is StartContainer, KillContainer or RemoveContainer.
	Action SyncAction
	Name   string
	// ContainerID is the runtime container to stop, or the newest one to delete. For a start, it is
	// the previous attempt, if there is one.
	ContainerID ContainerID

	// Container is the spec of the container to start or stop. It is nil for a removed container.
	Container *v1.Container
	// Generation identifies an allocated container among those with the same name.
	Generation int64
	// Temporary is true if the container is temporary, or was until its removal.
	Temporary bool
	// SandboxID is the sandbox to start the container in.
	SandboxID string
	// Resources is what the container holds once it starts. It is nil for an ephemeral container.
	Resources *v1.ResourceRequirements

	// RetryDelay is the time until a start is retried if it cannot create its container. It is zero
	// unless this is the first start of an added container.
	RetryDelay time.Duration

	// Result must not be read while the operation is in progress.
	Result *SyncResult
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

// HasOperation returns true if the named container has an operation in progress.
func (podStatus *PodStatus) HasOperation(name string) bool {
	return podStatus.Operations.Get(name).InProgress()
}

// IsStarting returns true if the runtime container belongs to a start that is in progress, or whose
// postStart hook was canceled. Such a container may be running, but must not be reported as such.
func (podStatus *PodStatus) IsStarting(s *Status) bool {
	op := podStatus.Operations.Get(s.Name)
	if op == nil || op.Value.Action != StartContainer || s.State == ContainerStateExited {
		return false
	}
	if op.InProgress() {
		return true
	}
	if !op.IsCanceled() {
		return false
	}
	// A canceled start can leave its container running without a completed hook.
	lifecycle := op.Value.Container.Lifecycle
	return lifecycle != nil && lifecycle.PostStart != nil
}

// MayBeRunning returns true if the runtime container is running, or if its state is unknown and the
// kubelet has not stopped it yet.
func (podStatus *PodStatus) MayBeRunning(s *Status) bool {
	if s.State != ContainerStateUnknown {
		return s.State == ContainerStateRunning
	}
	op := podStatus.Operations.Get(s.Name)
	if op == nil || op.Value.ContainerID != s.ID {
		return true
	}
	// A start or a deletion only follows a successful stop.
	if op.Value.Action != KillContainer {
		return false
	}
	return op.InProgress() || op.Value.Result.Error != nil
}

// TerminatingStatuses returns the removed containers that may be running.
func (podStatus *PodStatus) TerminatingStatuses() []*Status {
	return slices.DeleteFunc(slices.Clone(podStatus.RemovedContainerStatuses), func(s *Status) bool { return !podStatus.MayBeRunning(s) })
}

// RetainedStatuses returns the removed containers that have exited and keep their status, starting
// with the most recent exit.
func (podStatus *PodStatus) RetainedStatuses(allocatedPod *v1.Pod) []*Status {
	retained := slices.DeleteFunc(podStatus.lastExits(allocatedPod), func(s *Status) bool {
		return podcontainers.IsDiscarded(allocatedPod.Annotations, s.Name)
	})
	return retained[:min(len(retained), podcontainers.MaxRemovedContainerStatuses)]
}

// DiscardedStatuses returns the removed containers that have exited and that the user discards.
//
// The kubelet reports these containers until it has deleted them. The API server drops the
// annotation of a container that has no status, and the kubelet would then retain the container.
func (podStatus *PodStatus) DiscardedStatuses(allocatedPod *v1.Pod) []*Status {
	return slices.DeleteFunc(podStatus.lastExits(allocatedPod), func(s *Status) bool {
		return !podcontainers.IsDiscarded(allocatedPod.Annotations, s.Name)
	})
}

// lastExits returns the last attempt of each removed container, starting with the most recent exit.
// It omits a container that is running or never ran, or whose name has been reused.
func (podStatus *PodStatus) lastExits(allocatedPod *v1.Pod) []*Status {
	var exits []*Status
	seen := sets.New[string]()
	for _, s := range podStatus.RemovedContainerStatuses {
		// The runtime reports a container that failed to start as started at the Unix epoch.
		hasRun := s.State == ContainerStateExited && s.StartedAt.UnixNano() != 0
		if hasRun && !seen.Has(s.Name) && GetContainerSpec(allocatedPod, s.Name) == nil {
			exits = append(exits, s)
		}
		if hasRun || podStatus.MayBeRunning(s) {
			seen.Insert(s.Name)
		}
	}
	slices.SortStableFunc(exits, func(a, b *Status) int { return b.ExitTime().Compare(a.ExitTime()) })
	return exits
}

// UnretainedStatuses returns the removed containers that are neither terminating nor retained.
func (podStatus *PodStatus) UnretainedStatuses(allocatedPod *v1.Pod) []*Status {
	retained := podStatus.RetainedStatuses(allocatedPod)
	return slices.DeleteFunc(slices.Clone(podStatus.RemovedContainerStatuses), func(s *Status) bool {
		return podStatus.MayBeRunning(s) || slices.Contains(retained, s)
	})
}

// HasRemovedContainer returns true if the runtime has a removed container with that name.
func (podStatus *PodStatus) HasRemovedContainer(name string) bool {
	return slices.ContainsFunc(podStatus.RemovedContainerStatuses, func(s *Status) bool { return s.Name == name })
}

// ExitTime returns FinishedAt for sorting. If the clock was set back after the container exited,
// ExitTime returns the zero time, so that containers that exit later sort after it.
func (s *Status) ExitTime() time.Time {
	if time.Until(s.FinishedAt) > time.Minute {
		return time.Time{}
	}
	return s.FinishedAt
}

// PodRequests returns the requests in the pod's spec, including overhead.
func PodRequests(pod *v1.Pod) v1.ResourceList {
	return resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{
		SkipPodLevelResources:                    !utilfeature.DefaultFeatureGate.Enabled(features.PodLevelResources),
		UseDRANodeAllocatableResourceClaimStatus: utilfeature.DefaultFeatureGate.Enabled(features.DRANodeAllocatableResources),
	})
}
