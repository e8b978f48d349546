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

package kubelet

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// maxWaitingMessageLength limits the waiting messages in a dynamic pod, which can quote any part of
// a container's spec. The size limits of pods/dynamic depend on it.
const maxWaitingMessageLength = 1024

// reasonPullingImage replaces ContainerCreating while a temporary container waits for a slow image
// pull. A client that gave up during that time would cancel the pull.
const reasonPullingImage = "PullingImage"

// isInitializing returns true if a container that is not created yet waits for init containers.
func isInitializing(pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if len(pod.Spec.InitContainers) == 0 {
		return false
	}
	// Only a dynamic pod can get new regular containers after it has been initialized.
	if !podStatus.Dynamic {
		return true
	}
	return !kubecontainer.HasAnyActiveRegularContainerStarted(&pod.Spec, podStatus)
}

// reportPendingStarts updates the statuses of a dynamic pod's containers that are about to start.
func reportPendingStarts(pod *v1.Pod, podStatus *kubecontainer.PodStatus, apiStatus *v1.PodStatus) {
	if !podStatus.Dynamic {
		return
	}
	for i := range apiStatus.InitContainerStatuses {
		reportPendingRestart(podStatus, &apiStatus.InitContainerStatuses[i])
	}
	for i := range apiStatus.ContainerStatuses {
		s := &apiStatus.ContainerStatuses[i]
		reportPendingRestart(podStatus, s)
		reportPull(podStatus, s)
		if waiting := s.State.Waiting; waiting != nil && len(waiting.Message) > maxWaitingMessageLength {
			s.State.Waiting = &v1.ContainerStateWaiting{Reason: waiting.Reason, Message: truncateMessage(waiting.Message, maxWaitingMessageLength)}
		}
		if s.State.Waiting == nil || s.ContainerID != "" {
			continue
		}
		// The container can start with these resources, even if a later update lowers them.
		s.Resources = withoutClaims(&podcontainers.Find(pod.Spec.Containers, s.Name).Resources)
		s.AllocatedResources = s.Resources.Requests
		if message := podStatus.ResourceWaits[s.Name]; message != "" {
			s.State.Waiting = &v1.ContainerStateWaiting{Reason: podcontainers.ReasonWaitingForResources, Message: message}
		}
	}
}

// reportPendingRestart reports a container that is about to restart as waiting. A terminated state
// could be final, or could match a restart rule.
func reportPendingRestart(podStatus *kubecontainer.PodStatus, s *v1.ContainerStatus) {
	if s.State.Terminated != nil && isAboutToRestart(podStatus, s.Name) {
		s.LastTerminationState = s.State
		s.State = v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: ContainerCreating}}
	}
}

// reportPull sets reasonPullingImage. The error of an earlier start stays during the retry, as for
// any other container, so that clients cannot miss it.
func reportPull(podStatus *kubecontainer.PodStatus, s *v1.ContainerStatus) {
	if s.State.Waiting == nil || !podStatus.IsPulling(s.Name) {
		return
	}
	if reason := s.State.Waiting.Reason; reason == ContainerCreating || reason == PodInitializing {
		s.State.Waiting = &v1.ContainerStateWaiting{Reason: reasonPullingImage}
	}
}

// isAboutToRestart returns true if the kubelet has stopped the named container in order to restart
// it, or is already starting its next attempt.
func isAboutToRestart(podStatus *kubecontainer.PodStatus, name string) bool {
	if podStatus.PendingRestarts.Has(name) {
		return true
	}
	newest := podStatus.FindContainerStatusByName(name)
	return newest != nil && podStatus.IsStarting(newest)
}
