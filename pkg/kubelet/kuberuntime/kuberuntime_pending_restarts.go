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

package kuberuntime

import (
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// checkpointRestart checkpoints that the container is being stopped in order to restart.
func (m *kubeGenericRuntimeManager) checkpointRestart(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, name string, id kubecontainer.ContainerID) {
	var previousExit time.Time
	for _, s := range slices.Backward(podStatus.ContainerStatuses) {
		if s.Name == name && s.State == kubecontainer.ContainerStateExited {
			previousExit = s.FinishedAt
		}
	}
	m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) {
		c.Restart = true
		c.PreviousExit = &previousExit
	})
}

// popPreviousExit returns and clears the PreviousExit in the checkpoint of an exited container. It
// returns nil unless the pod is dynamic, and this is the first start since the container was
// stopped for a restart.
//
// Other pods stop and start a container in one sync, so the backoff of that start counts from the
// attempt before the stopped one. A dynamic pod must not restart the container any later.
func (m *kubeGenericRuntimeManager) popPreviousExit(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, exited *kubecontainer.Status) (previousExit *time.Time) {
	if podStatus.Dynamic {
		m.updateStopCheckpoint(logger, pod, exited.Name, exited.ID, func(c *stopCheckpoint) {
			previousExit = c.PreviousExit
			c.PreviousExit = nil
		})
	}
	return previousExit
}

// pendingRestarts returns the containers whose last attempt was stopped for a restart. A plain pod
// stops and starts such a container in one sync, so neither its policy nor its rules see that exit.
func (m *kubeGenericRuntimeManager) pendingRestarts(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) sets.Set[string] {
	pending := sets.New[string]()
	seen := sets.New[string]()
	reportedStatuses := slices.Concat(reported.InitContainerStatuses, reported.ContainerStatuses)
	for _, s := range podStatus.ContainerStatuses {
		isEphemeral := podcontainers.Find(pod.Spec.Containers, s.Name) == nil && podcontainers.Find(pod.Spec.InitContainers, s.Name) == nil
		if s.State == kubecontainer.ContainerStateCreated || seen.Has(s.Name) || isEphemeral {
			continue
		}
		seen.Insert(s.Name)
		if s.State != kubecontainer.ContainerStateExited {
			continue
		}
		// If a restart failed before the pod became dynamic, the container may have been reported as
		// terminated. From then on, only its restart policy applies.
		last, ok := podutil.GetContainerStatus(reportedStatuses, s.Name)
		if ok && last.State.Terminated != nil && last.ContainerID == s.ID.String() {
			continue
		}
		// The next attempt can replace the checkpoint before podStatus shows that attempt.
		op := podStatus.Operations.Get(s.Name)
		isRestarting := op.InProgress() && op.Value.Action == kubecontainer.StartContainer && op.Value.ContainerID == s.ID
		if isRestarting || m.readStopCheckpoint(logger, pod, s.Name, s.ID).Restart {
			pending.Insert(s.Name)
		}
	}
	for _, s := range reported.ContainerStatuses {
		if m.hasLostStoppedAttempt(logger, pod, podStatus, &s) {
			pending.Insert(s.Name)
		}
	}
	return pending
}

// hasLostStoppedAttempt returns true if a container still waits for its restart, but the stopped
// attempt has been deleted, for example by RestartAllContainers or by garbage collection. Only the
// reported status then names that attempt, and getPhase would take its exit as final.
func (m *kubeGenericRuntimeManager) hasLostStoppedAttempt(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.ContainerStatus) bool {
	stopped := reported.LastTerminationState.Terminated
	if reported.State.Waiting == nil || stopped == nil || stopped.ContainerID == "" {
		return false
	}
	// The next attempt can exist, but is not reported until it has started.
	if s := podStatus.FindContainerStatusByName(reported.Name); s != nil && s.State != kubecontainer.ContainerStateCreated {
		return false
	}
	return m.readStopCheckpoint(logger, pod, reported.Name, kubecontainer.ParseContainerID(logger, stopped.ContainerID)).Restart
}
