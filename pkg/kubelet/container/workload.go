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
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
)

// The workload of a pod is the set of containers that decide its phase. A temporary container
// outside the workload is a command. WorkloadOf decides for the allocated containers, and
// isRemovedCommand for the removed ones.

// WorkloadOf returns the allocated pod with only the containers of its workload. A temporary
// container is part of the workload only if all regular containers are temporary.
func WorkloadOf(pod *v1.Pod) *v1.Pod {
	if !AllocatesPodSpec(pod) {
		return pod
	}
	return podcontainers.WithoutTemporary(pod)
}

// isRemovedCommand returns true if the status of a removed container is that of a command. The spec
// lacks the container, so only the runtime's annotation can tell.
func isRemovedCommand(removed *Status) bool {
	return removed.Temporary
}

// IsCommand returns true if the named container of the allocated pod is a command.
func (podStatus *PodStatus) IsCommand(pod *v1.Pod, name string) bool {
	if !podStatus.Dynamic || !podcontainers.IsTemporary(pod, name) {
		return false
	}
	return podcontainers.Find(WorkloadOf(pod).Spec.Containers, name) == nil
}

// IsWorkloadBusy returns true if a container of the workload, even a removed one, has an operation
// in progress or is terminating. workload is the result of WorkloadOf.
func (podStatus *PodStatus) IsWorkloadBusy(workload *v1.Pod) bool {
	for _, op := range podStatus.Operations.InProgress() {
		if !op.Value.Temporary || podcontainers.Find(workload.Spec.Containers, op.Value.Name) != nil {
			return true
		}
	}
	return podStatus.isWorkloadTerminating()
}

// isWorkloadTerminating returns true if a removed container of the workload may be running.
func (podStatus *PodStatus) isWorkloadTerminating() bool {
	return len(slices.DeleteFunc(podStatus.TerminatingStatuses(), isRemovedCommand)) > 0
}

// IsWorkloadRunning returns true if any type of container in the workload is running. workload is
// the result of WorkloadOf.
func (podStatus *PodStatus) IsWorkloadRunning(workload *v1.Pod) bool {
	return slices.ContainsFunc(podStatus.GetRunningContainerStatuses(), func(s *Status) bool {
		return GetContainerSpec(workload, s.Name) != nil
	})
}

// HasWorkloadCompleted returns true if the pod is dynamic, and all regular containers of its
// workload, including removed ones, have exited and will not restart.
func (podStatus *PodStatus) HasWorkloadCompleted(logger klog.Logger, pod *v1.Pod) bool {
	if !podStatus.Dynamic {
		return false
	}
	for _, c := range WorkloadOf(pod).Spec.Containers {
		s := podStatus.FindContainerStatusByName(c.Name)
		if s == nil || s.State != ContainerStateExited {
			return false
		}
		if podStatus.PendingRestarts.Has(c.Name) || ShouldContainerBeRestarted(logger, &c, pod, podStatus) {
			return false
		}
	}
	return !podStatus.isWorkloadTerminating()
}

// WorkloadFinishedAt returns when the last regular container of the workload exited.
func (podStatus *PodStatus) WorkloadFinishedAt(pod *v1.Pod) (last time.Time) {
	statuses := slices.DeleteFunc(slices.Clone(podStatus.RemovedContainerStatuses), isRemovedCommand)
	for _, c := range WorkloadOf(pod).Spec.Containers {
		statuses = append(statuses, podStatus.FindContainerStatusByName(c.Name))
	}
	for _, s := range statuses {
		if s != nil && s.FinishedAt.After(last) {
			last = s.FinishedAt
		}
	}
	return last
}
