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
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

const reasonRemoved containerKillReason = "Removed"

// computeRemovedContainerActions stops the removed containers that may be running, and deletes
// those that are not retained. See KEP-5972, "Container Termination".
func computeRemovedContainerActions(pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) {
	for _, status := range podStatus.TerminatingStatuses() {
		changes.ContainersToKill[status.ID] = containerToKillInfo{
			name:    status.Name,
			message: fmt.Sprintf("Container %s was removed from the pod", status.Name),
			reason:  reasonRemoved,
		}
	}
	for _, status := range podStatus.UnretainedStatuses(pod) {
		if changes.ContainersToDelete == nil {
			changes.ContainersToDelete = map[string][]kubecontainer.ContainerID{}
		}
		changes.ContainersToDelete[status.Name] = append(changes.ContainersToDelete[status.Name], status.ID)
	}
}

// stopsRegularContainers returns true if a dynamic pod has regular containers to stop. Containers
// can be added until they have exited, so the sandbox and the sidecars must keep running.
func stopsRegularContainers(pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) bool {
	for _, info := range changes.ContainersToKill {
		if podStatus.Dynamic && podcontainers.Find(pod.Spec.InitContainers, info.name) == nil {
			return true
		}
	}
	return false
}

// isChangedInDynamicPod returns true if the pod is dynamic, and the running container has an old
// image.
func isChangedInDynamicPod(container *v1.Container, status *kubecontainer.Status, podStatus *kubecontainer.PodStatus) bool {
	_, _, changed := containerChanged(container, status)
	return changed && podStatus.Dynamic
}

// restartChangedSidecar restarts the init container with the index before it has passed its startup
// probe. Kubernetes 1.37 waits for that probe, so the rollback of a bad image can take minutes.
func restartChangedSidecar(container *v1.Container, index int, status *kubecontainer.Status, changes *podActions) {
	changes.ContainersToKill[status.ID] = containerToKillInfo{
		name:      container.Name,
		container: container,
		message:   fmt.Sprintf("Init container %s definition changed", container.Name),
	}
	changes.InitContainersToStart = append(changes.InitContainersToStart, index)
}

// removedContainersToReset returns the removed containers for RestartAllContainers. If they
// remained in the sandbox, the init containers would appear to have run already.
func removedContainersToReset(podStatus *kubecontainer.PodStatus) (containers []containerToRemoveInfo) {
	for _, status := range podStatus.RemovedContainerStatuses {
		containers = append(containers, containerToRemoveInfo{containerID: status.ID, container: &v1.Container{Name: status.Name}, kill: podStatus.MayBeRunning(status)})
	}
	return containers
}

// retainSurvivors changes the actions of RestartAllContainers, so that it only stops the containers
// that run once.
func retainSurvivors(pod *v1.Pod, podStatus *kubecontainer.PodStatus, targets []containerToRemoveInfo) (containers []containerToRemoveInfo) {
	for _, info := range targets {
		info.retain = slices.ContainsFunc(podStatus.ContainerStatuses, func(s *kubecontainer.Status) bool {
			return s.ID == info.containerID && s.SurvivesReset(pod)
		})
		if info.kill || !info.retain {
			containers = append(containers, info)
		}
	}
	return containers
}
