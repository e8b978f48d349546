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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// vanished returns the removed containers that have run and that the runtime does not know any more, as
// they were reported last. Each is an exited instance like any other. The API lets no other container have
// its name for as long as that is reported.
func (in *ContainersInput) vanished() []*Status {
	if !AllocatesPodSpec(in.Allocated) {
		return nil
	}
	var vanished []*Status
	for i := range in.Allocated.Status.ContainerStatuses {
		reported := &in.Allocated.Status.ContainerStatuses[i]
		if slices.ContainsFunc(in.Statuses, func(s *Status) bool { return s.Name == reported.Name }) {
			continue
		}
		if status := exitedStatus(reported); status != nil && GetContainerSpec(in.Allocated, reported.Name) == nil {
			vanished = append(vanished, status)
		}
	}
	return vanished
}

// exitedStatus returns the status of an exited instance from what was reported of it, or nil if it has
// not run. Of one that was reported as running, no more is known than of any container that vanished.
func exitedStatus(reported *v1.ContainerStatus) *Status {
	terminated := reported.State.Terminated
	switch {
	case terminated != nil:
	case reported.State.Running != nil:
		terminated = &v1.ContainerStateTerminated{
			Reason:    ContainerReasonStatusUnknown,
			Message:   "The container could not be located when it was removed from the pod. The container used to be Running",
			ExitCode:  137,
			StartedAt: reported.State.Running.StartedAt,
			// It is kept for as long as others that finished now.
			FinishedAt: metav1.NewTime(time.Now()),
		}
	default:
		// It was to be restarted.
		terminated = reported.LastTerminationState.Terminated
	}
	status := &Status{
		Name:         reported.Name,
		State:        ContainerStateExited,
		Image:        reported.Image,
		ImageRef:     reported.ImageID,
		RestartCount: int(reported.RestartCount),
		StopSignal:   reported.StopSignal,
	}
	if terminated == nil || status.ID.ParseString(reported.ContainerID) != nil {
		return nil
	}
	status.CreatedAt, status.StartedAt, status.FinishedAt = terminated.StartedAt.Time, terminated.StartedAt.Time, terminated.FinishedAt.Time
	status.ExitCode, status.Reason, status.Message = int(terminated.ExitCode), terminated.Reason, terminated.Message
	if reported.User != nil && reported.User.Linux != nil {
		user := LinuxContainerUser(*reported.User.Linux)
		status.User = &ContainerUser{Linux: &user}
	}
	return status
}
