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
	"k8s.io/kubernetes/pkg/features"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/utils/ptr"
)

// MaxRemovedContainerStatuses is the number of terminated containers whose status, with the
// container in the runtime, is kept in a pod after they were removed from its spec.
const MaxRemovedContainerStatuses = 10

// ContainerStage says how far a main container of a pod is on its way from the request that adds
// it until nothing is left of it. docs/development/how-it-works.md has the table.
type ContainerStage string

const (
	// ContainerUnallocated is a container that was asked for and is not allocated.
	ContainerUnallocated ContainerStage = "Unallocated"
	// ContainerWaiting is an allocated container that starts when the removed one of its name has
	// stopped, or when removed ones have made room for it.
	ContainerWaiting ContainerStage = "Waiting"
	// ContainerToStart is an allocated container of which the runtime has no instance, or one that the
	// kubelet has killed to start the container again.
	ContainerToStart ContainerStage = "ToStart"
	// ContainerStarting is a container whose start is in flight, or has ended since the last sync of
	// the pod without that it runs: this sync must not start it.
	ContainerStarting ContainerStage = "Starting"
	// ContainerRunning is an allocated container that runs, or of which nobody knows whether it does.
	ContainerRunning ContainerStage = "Running"
	// ContainerStopping is an allocated container whose instance is being killed, because another image
	// is to run, or a probe failed: it goes on as it is until that is over.
	ContainerStopping ContainerStage = "Stopping"
	// ContainerExited is an allocated container that does not run any more. Its restart policy says
	// how it goes on.
	ContainerExited ContainerStage = "Exited"
	// ContainerRemoving is an instance of a container that was removed, and that may still run.
	ContainerRemoving ContainerStage = "Removing"
	// ContainerRemoved is a removed instance that has exited, and is kept with its status.
	ContainerRemoved ContainerStage = "Removed"
	// ContainerSuperseded is a removed instance that has exited and whose name another container has:
	// it is deleted before that one starts.
	ContainerSuperseded ContainerStage = "Superseded"
	// ContainerExpired is a removed instance that does not run and is to be deleted.
	ContainerExpired ContainerStage = "Expired"
)

// PodContainer is a main container of a pod, or what is left in the runtime of a removed one.
type PodContainer struct {
	Name  string
	Stage ContainerStage
	// Spec is the container as it is asked for if it is unallocated, as it is allocated otherwise, and
	// nil if it was removed.
	Spec *v1.Container
	// Status is its newest instance in the runtime, nil if there is none. Each instance of what was
	// removed has an entry of its own.
	Status *Status
	// Missing is the resource that there is too little of if that is what the container waits for.
	Missing v1.ResourceName
}

// PodContainers are the main containers of a pod with the stage of each: first those of the spec, in
// its order, then those that were removed, the newest instance first.
type PodContainers []PodContainer

// ContainersInput is all that the stages of a pod's containers depend on.
type ContainersInput struct {
	// Desired is the pod as the API has it, nil if it has none.
	Desired *v1.Pod
	// Allocated is the pod as it is allocated, with the status that was reported last.
	Allocated *v1.Pod
	// Statuses are those of all instances of containers in the runtime, the newest of a name first.
	Statuses []*Status
	// StartsInFlight has the names of the containers that are being started, and StartsEnded of those
	// whose start has ended since the last sync of the pod.
	StartsInFlight, StartsEnded sets.Set[string]
	// Generations are those of the pod with which the allocated containers were added, by name, see
	// NextContainerGenerations.
	Generations map[string]int64
	// Killed has the instances of allocated containers that the kubelet kills, or has killed to start the
	// container again, by ID, and the stage of the container until another instance is there.
	Killed map[string]ContainerStage
	// Now is the time, by which those are known that finished before the clock was set back.
	Now time.Time
	// IsExpired returns true for an instance of a removed container of which nothing is kept, whatever
	// becomes of the others: its deletion has begun. It may be nil.
	IsExpired func(*Status) bool
}

// ClassifyContainers returns the containers of a pod with the stage of each. It depends on nothing but
// its input, and does not change it.
func ClassifyContainers(in *ContainersInput) PodContainers {
	removed := slices.DeleteFunc(slices.Clone(in.Statuses), func(s *Status) bool { return !in.isRemoved(s) })
	slices.SortStableFunc(removed, func(a, b *Status) int { return b.CreatedAt.Compare(a.CreatedAt) })

	containers := make(PodContainers, 0, len(in.Allocated.Spec.Containers)+len(removed))
	for i := range in.Allocated.Spec.Containers {
		containers = append(containers, in.allocated(&in.Allocated.Spec.Containers[i], removed))
	}
	if in.Desired != nil {
		for i := range in.Desired.Spec.Containers {
			if c := &in.Desired.Spec.Containers[i]; GetContainerSpec(in.Allocated, c.Name) == nil {
				containers = append(containers, PodContainer{Name: c.Name, Stage: ContainerUnallocated, Spec: c})
			}
		}
	}
	for _, name := range sets.List(in.StartsInFlight.Union(in.StartsEnded)) {
		// What was removed while it was started: an instance that the start has made is removed by itself.
		if GetContainerSpec(in.Allocated, name) == nil {
			containers = append(containers, PodContainer{Name: name, Stage: ContainerStarting})
		}
	}
	return append(containers, in.removed(removed)...)
}

// isRemoved returns true for an instance of a container that the allocated pod does not have. Where it
// has one of the same name, that may be an ephemeral one, which waits for the end of this.
func (in *ContainersInput) isRemoved(status *Status) bool {
	return GetContainerSpec(in.Allocated, status.Name) == nil ||
		status.Generation != nil && podcontainers.Find(in.Allocated.Spec.Containers, status.Name) == nil ||
		in.Generations[status.Name] != ptr.Deref(status.Generation, 0) && in.Generations[status.Name] != 0
}

// isSetApart returns true for an instance that is not one of a container which runs or has run as the
// allocated pod says. One that runs its postStart hook does not count as running.
func (in *ContainersInput) isSetApart(status *Status) bool {
	return in.isRemoved(status) || in.StartsInFlight.Has(status.Name) && status.State != ContainerStateExited && !in.isKilled(status)
}

func (in *ContainersInput) isKilled(status *Status) bool {
	return status != nil && in.Killed[status.ID.ID] != ""
}

func (in *ContainersInput) allocated(spec *v1.Container, removed []*Status) PodContainer {
	c := PodContainer{Name: spec.Name, Spec: spec}
	for _, status := range in.Statuses {
		if status.Name == spec.Name && !slices.Contains(removed, status) && (c.Status == nil || status.CreatedAt.After(c.Status.CreatedAt)) {
			c.Status = status
		}
	}
	isInFlight := in.StartsInFlight.Has(spec.Name)
	switch {
	case in.isKilled(c.Status):
		c.Stage = in.Killed[c.Status.ID.ID]
	case c.Status != nil && c.Status.MayRun() && !isInFlight:
		c.Stage = ContainerRunning
	case slices.ContainsFunc(removed, func(s *Status) bool { return s.Name == spec.Name && s.MayRun() }):
		c.Stage = ContainerWaiting
	case isInFlight || in.StartsEnded.Has(spec.Name):
		c.Stage = ContainerStarting
	case c.Status != nil:
		c.Stage = ContainerExited
	default:
		c.Stage = ContainerToStart
	}
	return c
}

// removed returns the containers of the removed instances, which are sorted by age, the newest first.
// Kept is the newest instance of each that has exited, as far as it is one of those that finished last.
// One that never ran leaves nothing.
func (in *ContainersInput) removed(instances []*Status) PodContainers {
	containers := make(PodContainers, len(instances))
	var kept []*PodContainer
	seen := sets.New[string]()
	for i, status := range instances {
		c := &containers[i]
		*c = PodContainer{Name: status.Name, Stage: ContainerExpired, Status: status}
		switch {
		case status.MayRun():
			c.Stage = ContainerRemoving
		case GetContainerSpec(in.Allocated, status.Name) != nil:
			c.Stage = ContainerSuperseded
		case status.hasRun() && !seen.Has(status.Name) && !(in.IsExpired != nil && in.IsExpired(status)):
			c.Stage = ContainerRemoved
			kept = append(kept, c)
		}
		if status.MayRun() || status.hasRun() {
			seen.Insert(status.Name)
		}
	}
	slices.SortStableFunc(kept, func(a, b *PodContainer) int { return b.Status.EndedAt(in.Now).Compare(a.Status.EndedAt(in.Now)) })
	for i := MaxRemovedContainerStatuses; i < len(kept); i++ {
		kept[i].Stage = ContainerExpired
	}
	return containers
}

// In returns the containers in one of the stages.
func (containers PodContainers) In(stages ...ContainerStage) PodContainers {
	return slices.DeleteFunc(slices.Clone(containers), func(c PodContainer) bool { return !slices.Contains(stages, c.Stage) })
}

// Any returns true if a container is in one of the stages.
func (containers PodContainers) Any(stages ...ContainerStage) bool {
	return slices.ContainsFunc(containers, func(c PodContainer) bool { return slices.Contains(stages, c.Stage) })
}

// Has returns true if a container of that name is in one of the stages.
func (containers PodContainers) Has(name string, stages ...ContainerStage) bool {
	return slices.ContainsFunc(containers, func(c PodContainer) bool { return c.Name == name && slices.Contains(stages, c.Stage) })
}

// Statuses returns the instances in the runtime of the containers.
func (containers PodContainers) Statuses() []*Status {
	var statuses []*Status
	for i := range containers {
		if containers[i].Status != nil {
			statuses = append(statuses, containers[i].Status)
		}
	}
	return statuses
}

// Classify returns podStatus with the stages of its containers, and with the statuses set apart of
// the containers that are being started or were removed: who knows of neither must not take them for
// those of the spec. A container that is killed and started again runs all the time, for those who look
// at its status: they would take the end of the old instance for that of the container, and see nothing
// of it if the sync did all that at once. Classify does not change podStatus.
func (podStatus *PodStatus) Classify(in ContainersInput) *PodStatus {
	in.Statuses = podStatus.AllContainerStatuses()
	known := len(in.Statuses)
	in.Statuses = append(in.Statuses, in.vanished()...)
	classified := *podStatus
	classified.Containers = ClassifyContainers(&in)
	classified.ContainerStatuses, classified.SetApartContainerStatuses = nil, nil
	for _, status := range in.Statuses[:known] {
		if in.isSetApart(status) {
			classified.SetApartContainerStatuses = append(classified.SetApartContainerStatuses, status)
			continue
		}
		if in.isKilled(status) && classified.FindContainerStatusByName(status.Name) == nil {
			status = status.asRunning()
		}
		classified.ContainerStatuses = append(classified.ContainerStatuses, status)
	}
	return &classified
}

// AllContainerStatuses returns the statuses of all instances of containers of the pod.
func (podStatus *PodStatus) AllContainerStatuses() []*Status {
	return slices.Concat(podStatus.ContainerStatuses, podStatus.SetApartContainerStatuses)
}

// IsRemovalInProgress returns true if a container that was removed from the pod may still run.
func (podStatus *PodStatus) IsRemovalInProgress() bool {
	return podStatus.Containers.Any(ContainerRemoving)
}

// MayRun returns true if the container runs or is in a state from which nobody knows whether it
// does.
func (s *Status) MayRun() bool {
	return s.State == ContainerStateRunning || s.State == ContainerStateUnknown
}

// hasRun returns true if the container has exited, and was started before: one that could not be has exited, too, and began at
// the beginning of Unix time.
func (s *Status) hasRun() bool {
	return s.State == ContainerStateExited && !s.StartedAt.Equal(time.Unix(0, 0))
}

// EndedAt returns when the container finished, and the zero time if that is to come: then the clock was set back since, and
// whatever ends now is the newer one.
func (s *Status) EndedAt(now time.Time) time.Time {
	// now was not taken at the same moment.
	if s.FinishedAt.After(now.Add(time.Minute)) {
		return time.Time{}
	}
	return s.FinishedAt
}

// asRunning returns the status as it was before the container exited.
func (s *Status) asRunning() *Status {
	running := *s
	running.State, running.FinishedAt = ContainerStateRunning, time.Time{}
	running.ExitCode, running.Reason, running.Message = 0, "", ""
	return &running
}

// AllocatesPodSpec returns true if the containers of the pod, and not only their resources, take
// effect once they are allocated. The spec of a static pod is never allocated: it comes from the
// node itself and does not pass the validation of the pods/dynamic subresource.
func AllocatesPodSpec(pod *v1.Pod) bool {
	return utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) && !kubetypes.IsStaticPod(pod)
}

// HasRun returns true if a main container of a pod whose spec was updated was started in its current sandbox: the
// pod goes on whatever becomes of those that are added to it. Until the first update, it is treated as ever.
func HasRun(pod *v1.Pod, podStatus *PodStatus) bool {
	return AllocatesPodSpec(pod) && IsUpdated(pod) && HasAnyActiveRegularContainerStarted(&pod.Spec, podStatus)
}

// IsUpdated returns true if the spec of the pod was updated since it was created, or the pod is being deleted.
func IsUpdated(pod *v1.Pod) bool { return pod.Generation > 1 }

// IsRegularContainer returns true if the container of that name in a pod with this spec is a main
// container, or was one until it was removed from the spec.
func IsRegularContainer(spec *v1.PodSpec, name string) bool {
	// An ephemeral container of the name of a main one waits until that one is removed.
	return podcontainers.Find(spec.Containers, name) != nil ||
		utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) && GetContainerSpec(&v1.Pod{Spec: *spec}, name) == nil
}

// IsRegular returns true if the status is that of a main container of a pod with this spec, or of
// one that was removed from it, even if an ephemeral container was added under its name.
func (s *Status) IsRegular(spec *v1.PodSpec) bool {
	// The generation is recorded of main containers only.
	return s.Generation != nil && utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) || IsRegularContainer(spec, s.Name)
}
