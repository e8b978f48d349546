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
	"k8s.io/component-helpers/podcontainers"
)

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
