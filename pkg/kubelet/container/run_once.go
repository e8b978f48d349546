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

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/utils/ptr"
)

// A temporary container that cannot restart runs at most once. Its runtime container is the proof
// that it has run, and holds its exit code and log, so RestartAllContainers does not delete it.

// RunsOnce returns true if the named container is temporary, and has the restart policy Never
// without rules. The kubelet stops such a container wherever it restarts any other one.
func RunsOnce(pod *v1.Pod, name string) bool {
	if !AllocatesPodSpec(pod) || !podcontainers.IsTemporary(pod, name) {
		return false
	}
	c := podcontainers.Find(pod.Spec.Containers, name)
	policy := ptr.Deref(c.RestartPolicy, v1.ContainerRestartPolicy(pod.Spec.RestartPolicy))
	return policy == v1.ContainerRestartPolicyNever && len(c.RestartPolicyRules) == 0
}

// SurvivesReset returns true if RestartAllContainers retains the runtime container, which must
// belong to an allocated container.
func (s *Status) SurvivesReset(pod *v1.Pod) bool {
	hasStarted := s.State == ContainerStateRunning || s.State == ContainerStateExited
	return s.Temporary && hasStarted && RunsOnce(pod, s.Name)
}

// MayPredateReset returns true if the runtime container can be left from before a
// RestartAllContainers. Such a container does not prove that the init containers have run since.
func (s *Status) MayPredateReset() bool {
	return s.Temporary && s.State == ContainerStateExited
}

// HasContainersSinceReset returns true if the allocated containers have a runtime container, apart
// from commands that RestartAllContainers would leave behind.
func (podStatus *PodStatus) HasContainersSinceReset(pod *v1.Pod) bool {
	return slices.ContainsFunc(podStatus.ContainerStatuses, func(s *Status) bool {
		return !s.isReset(pod) || !podStatus.IsCommand(pod, s.Name)
	})
}

// isReset returns true if RestartAllContainers has nothing left to do for the runtime container.
func (s *Status) isReset(pod *v1.Pod) bool {
	return s.State == ContainerStateExited && s.SurvivesReset(pod)
}
