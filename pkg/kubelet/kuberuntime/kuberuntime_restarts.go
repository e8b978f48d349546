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
	"context"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// killedInstance is an instance of a container in a running pod that is killed because another image is
// to run, its resources are to change or a probe failed. That may take all of its grace period, which no
// sync waits for. The sync that follows starts the container as the pod has it by then.
type killedInstance struct {
	id string
	// isRestarted is set if the container is started again, whatever its restart policy says.
	isRestarted bool
	// resources are what it was given.
	resources v1.ResourceRequirements
	// isSeen is set when a sync knew from its beginning that the instance has stopped.
	isSeen bool
}

// stageOfKilled returns the stage of the container until there is another instance than the one that was
// killed, or nothing if that one does not matter any more. The lock of containerStarts is held.
func (s *containerStart) stageOfKilled() kubecontainer.ContainerStage {
	switch {
	case s.killed == nil || s.isKill && s.isOutdated:
		return ""
	case !s.isKill:
		if s.hasEnded() && s.hasFailed() && !s.isOutdated {
			return ""
		}
		return kubecontainer.ContainerStarting
	case s.killed.isRestarted && s.hasEnded() && !s.hasFailed():
		return kubecontainer.ContainerToStart
	default:
		return kubecontainer.ContainerStopping
	}
}

// dueRestart returns what is known instead of a start or kill that has ended if the next sync has to start
// the container: the kill ended during this one, or the start was cancelled because the container has
// changed meanwhile. The lock of containerStarts is held.
func (s *containerStart) dueRestart() *containerStart {
	if s.killed == nil || !s.killed.isRestarted {
		return nil
	}
	isDue := s.isOutdated
	if s.isKill {
		isDue = !s.killed.isSeen && !s.hasFailed()
	}
	if !isDue {
		return nil
	}
	killed := &killedInstance{id: s.killed.id, isRestarted: true, resources: s.killed.resources}
	return &containerStart{container: s.container, killed: killed, isKill: true, cancel: s.cancel, done: s.done}
}

// mayKill returns true if the instance is not being killed, and was not since the last sync, and nothing is
// being started of its container.
func (s *containerStarts) mayKill(podUID types.UID, name, id string) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	start := s.pods[podUID][name]
	return start == nil || start.hasEnded() && !(start.isKill && start.killed.id == id)
}

// isKilling returns true if the container is being killed to be restarted.
func (s *containerStarts) isKilling(podUID types.UID, name string) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	start := s.pods[podUID][name]
	return start != nil && start.stageOfKilled() == kubecontainer.ContainerStopping
}

// resourcesBefore returns the resources of the instance, if it is the one that is killed to start its container again, or was.
func (s *containerStarts) resourcesBefore(podUID types.UID, status *kubecontainer.Status) (v1.ResourceRequirements, bool) {
	if status == nil {
		return v1.ResourceRequirements{}, false
	}
	s.lock.Lock()
	defer s.lock.Unlock()
	start := s.pods[podUID][status.Name]
	if start == nil || start.stageOfKilled() == "" || !start.killed.isRestarted || start.killed.id != status.ID.ID {
		return v1.ResourceRequirements{}, false
	}
	return start.killed.resources, true
}

// isBusy returns true if a sync must not start the container, because it is being killed or started, or was
// since the last sync.
func (s *containerStarts) isBusy(podUID types.UID, name string) bool {
	s.lock.Lock()
	defer s.lock.Unlock()
	start := s.pods[podUID][name]
	return start != nil && start.stageOfKilled() != kubecontainer.ContainerToStart
}

// continueRestart returns true if the container runs for its status only, because it is being killed or
// started again: then nothing is done to it, but that one which has been killed is started.
func continueRestart(podStatus *kubecontainer.PodStatus, idx int, name string, changes *podActions) bool {
	if status := podStatus.FindContainerStatusByName(name); status == nil || status.State != kubecontainer.ContainerStateRunning {
		return false
	}
	if podStatus.Containers.Has(name, kubecontainer.ContainerToStart) {
		changes.ContainersToStart = append(changes.ContainersToStart, idx)
		return true
	}
	return podStatus.Containers.Has(name, kubecontainer.ContainerStopping, kubecontainer.ContainerStarting)
}

// isInUse returns true if the pod must go on although no container is to be kept or started: one that was
// removed or is not restarted may still run, or is being started.
func isInUse(pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) bool {
	if podStatus.Containers.Any(kubecontainer.ContainerRemoving, kubecontainer.ContainerStarting) {
		return true
	}
	if kubecontainer.HasRun(pod, podStatus) {
		for _, info := range changes.ContainersToKill {
			if kubecontainer.IsRegularContainer(&pod.Spec, info.name) {
				return true
			}
		}
	}
	return false
}

// killInBackground kills the containers of a pod that runs, without that the sync waits for the end of
// their grace periods, and leaves their starts to the sync that follows. It returns those that the sync has
// to kill itself.
func (m *kubeGenericRuntimeManager) killInBackground(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) map[kubecontainer.ContainerID]containerToKillInfo {
	if len(changes.ContainersToKill) == 0 || !kubecontainer.HasRun(pod, podStatus) {
		return changes.ContainersToKill
	}
	isStarted := func(indices []int, name string) bool {
		return slices.ContainsFunc(indices, func(idx int) bool { return pod.Spec.Containers[idx].Name == name })
	}
	for id, info := range changes.ContainersToKill {
		if !m.containerStarts.mayKill(pod.UID, info.name, id.ID) {
			continue
		}
		// Sidecars always are, but may be missing among those to start, if a start of theirs has just ended.
		isRestarted := isStarted(changes.ContainersToStart, info.name) || !kubecontainer.IsRegularContainer(&pod.Spec, info.name)
		m.startKill(ctx, pod, id, info, isRestarted)
	}
	changes.ContainersToStart = m.withoutBusy(pod, pod.Spec.Containers, changes.ContainersToStart)
	changes.InitContainersToStart = m.withoutBusy(pod, pod.Spec.InitContainers, changes.InitContainersToStart)
	// The cgroup of the pod is made for other resources of a container when the old instance has stopped.
	logger := klog.FromContext(ctx)
	changes.UpdatePodResources = changes.UpdatePodResources && (m.podCgroupIsOutdated(pod, podStatus, changes.ContainersToStart) ||
		m.startingResizedContainer(logger, pod, pod.Spec.Containers, changes.ContainersToStart) ||
		m.startingResizedContainer(logger, pod, pod.Spec.InitContainers, changes.InitContainersToStart))
	return nil
}

// withoutBusy returns the indices without those of the containers that are being killed or started.
func (m *kubeGenericRuntimeManager) withoutBusy(pod *v1.Pod, containers []v1.Container, containersToStart []int) []int {
	return slices.DeleteFunc(containersToStart, func(idx int) bool {
		isBusy := m.containerStarts.isBusy(pod.UID, containers[idx].Name)
		if isBusy {
			m.containerStarts.skip(pod.UID, containers[idx].Name)
		}
		return isBusy
	})
}

// startKill starts to kill an instance of a container.
func (m *kubeGenericRuntimeManager) startKill(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, info containerToKillInfo, isRestarted bool) {
	klog.FromContext(ctx).V(3).Info("Killing unwanted container for pod", "containerName", info.name, "containerID", id, "pod", klog.KObj(pod))
	result := kubecontainer.NewSyncResult(kubecontainer.KillContainer, info.name)
	resources, _ := m.actuatedState.GetContainerResources(pod.UID, info.name)
	// The kill goes on when the sync is cancelled because the pod is deleted.
	m.startInBackground(context.WithoutCancel(ctx), pod.UID, &containerStart{
		container: info.container,
		killed:    &killedInstance{id: id.ID, isRestarted: isRestarted, resources: resources},
		isKill:    true,
		results:   []*kubecontainer.SyncResult{result},
		run: func(ctx context.Context) {
			if err := m.killContainer(ctx, pod, id, info.name, info.message, info.reason, nil, nil); err != nil {
				result.Fail(kubecontainer.ErrKillContainer, err.Error())
			}
		},
	})
}

// isDoneForGood returns true if the container was added to the pod, has exited, and does not restart: unlike the pod's first ones, it
// does not start again in another sandbox either. What is done step by step would be done anew, all at once.
func (m *kubeGenericRuntimeManager) isDoneForGood(logger klog.Logger, pod *v1.Pod, container *v1.Container, podStatus *kubecontainer.PodStatus) bool {
	if !kubecontainer.AllocatesPodSpec(pod) || m.runtimeHelper.GetContainerGenerations(pod.UID)[container.Name] == 0 {
		return false
	}
	status := podStatus.FindContainerStatusByName(container.Name)
	return status != nil && status.State == kubecontainer.ContainerStateExited && !kubecontainer.ShouldContainerBeRestarted(logger, container, pod, podStatus)
}

// killFailedStart kills the container whose postStart hook has failed. If its start was abandoned, it is left to who did that.
func (m *kubeGenericRuntimeManager) killFailedStart(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, container *v1.Container, id kubecontainer.ContainerID) error {
	if kubecontainer.IsStartAbandoned(ctx) {
		return nil
	}
	if kubecontainer.HasRun(pod, podStatus) {
		// The preStop hook runs only once. It must not be cut off when the start is abandoned now.
		ctx = context.WithoutCancel(ctx)
	}
	return m.killContainer(ctx, pod, id, container.Name, "FailedPostStartHook", reasonFailedPostStartHook, nil, nil)
}

// removedToReset returns what the runtime has of removed containers when all containers of the pod restart. If it
// stayed, the init containers would seem to have run already. Their statuses are kept, and their logs on disk only.
func removedToReset(podStatus *kubecontainer.PodStatus) (containers []containerToRemoveInfo) {
	for _, status := range podStatus.SetApartContainerStatuses {
		containers = append(containers, containerToRemoveInfo{containerID: status.ID, container: &v1.Container{Name: status.Name}, kill: status.MayRun()})
	}
	return containers
}

// killSideBySide kills those of the containers that run at once, the main ones before the sidecars, and
// returns the containers as they are then: without that, each that does not heed its signal takes two
// seconds. What it fails to kill is left to the caller.
func (m *kubeGenericRuntimeManager) killSideBySide(ctx context.Context, pod *v1.Pod, containers []containerToRemoveInfo) []containerToRemoveInfo {
	if !kubecontainer.AllocatesPodSpec(pod) || !kubecontainer.IsUpdated(pod) {
		return containers
	}
	containers = slices.Clone(containers)
	for _, isMain := range []bool{true, false} {
		var wg sync.WaitGroup
		for i := range containers {
			c := &containers[i]
			if !c.kill || kubecontainer.IsRegularContainer(&pod.Spec, c.container.Name) != isMain {
				continue
			}
			wg.Go(func() {
				defer utilruntime.HandleCrashWithContext(ctx)
				gracePeriod := int64(0)
				c.kill = m.killContainer(ctx, pod, c.containerID, c.container.Name, "killing", reasonRestartAllContainers, &gracePeriod, nil) != nil
			})
		}
		wg.Wait()
	}
	return containers
}
