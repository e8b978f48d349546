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
	"time"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

const (
	reasonRemoved containerKillReason = "Removed"

	// operationRetryDelay is the time until a failed operation is retried. It matches the pod worker's
	// backoff after a failed sync. The end of any operation triggers a sync, so without this delay,
	// two failing operations would retry each other in a loop.
	operationRetryDelay = 10 * time.Second
)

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

// removedContainersToReset returns the removed containers for RestartAllContainers. If they
// remained in the sandbox, the init containers would appear to have run already.
func removedContainersToReset(podStatus *kubecontainer.PodStatus) (containers []containerToRemoveInfo) {
	for _, status := range podStatus.RemovedContainerStatuses {
		containers = append(containers, containerToRemoveInfo{containerID: status.ID, container: &v1.Container{Name: status.Name}, kill: podStatus.MayBeRunning(status)})
	}
	return containers
}

// scheduleOperations reduces the actions of a dynamic pod to those that can begin now. A later sync
// computes the others again. It returns the failures of the operations that wait for a retry.
func scheduleOperations(pod *v1.Pod, podStatus *kubecontainer.PodStatus, restartAllContainers bool, changes *podActions) []*kubecontainer.SyncResult {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return nil
	}
	markRestarts(pod, changes)
	// Ephemeral containers are not allocated, so one can have the name of a container whose removal is
	// still pending.
	changes.EphemeralContainersToStart = slices.DeleteFunc(changes.EphemeralContainersToStart, func(i int) bool {
		return podcontainers.Find(pod.Spec.Containers, pod.Spec.EphemeralContainers[i].Name) != nil
	})
	if !podStatus.Dynamic {
		return nil
	}

	// syncPodCgroup manages the pod cgroup.
	changes.UpdatePodResources = false
	inProgress := podStatus.Operations.InProgress()
	switch {
	case changes.KillPod:
		// Which regular containers must start depends on how they exit, so leave them to the next sync.
		// The first init container must start now, because the sync deletes its restart count.
		*changes = podActions{
			KillPod:               true,
			CreateSandbox:         changes.CreateSandbox,
			InitContainersToStart: changes.InitContainersToStart,
			SandboxID:             changes.SandboxID,
			Attempt:               changes.Attempt,
		}
		if len(inProgress) > 0 {
			changes.CreateSandbox = false
			changes.InitContainersToStart = nil
		}
		return nil
	case restartAllContainers:
		// This is immediate for terminating containers too.
		for _, op := range inProgress {
			op.Cancel(kubecontainer.ErrPodStopping, operations.IncludingCleanup)
		}
		if len(inProgress) > 0 {
			// Until the reset, a canceled start must keep its container from being reported as ready.
			changes.ContainersToReset = nil
			return nil
		}
		// The restart resets every backoff.
		for name := range podStatus.Operations.All() {
			podStatus.Operations.Delete(name)
		}
		return nil
	}

	s := &scheduler{pod: pod, podStatus: podStatus, stopping: sets.New[string]()}
	s.scheduleStops(changes)
	s.scheduleDeletions(changes)
	s.scheduleResizes(changes)
	s.scheduleStarts(changes)
	return s.failures
}

// markRestarts marks the containers that are killed in order to be started again.
func markRestarts(pod *v1.Pod, changes *podActions) {
	for id, info := range changes.ContainersToKill {
		starts := func(containers []v1.Container, indexes []int) bool {
			return slices.ContainsFunc(indexes, func(i int) bool { return containers[i].Name == info.name })
		}
		info.restart = info.reason != reasonRemoved &&
			(starts(pod.Spec.Containers, changes.ContainersToStart) || starts(pod.Spec.InitContainers, changes.InitContainersToStart))
		changes.ContainersToKill[id] = info
	}
}

// scheduler holds the state of one call to scheduleOperations.
type scheduler struct {
	pod       *v1.Pod
	podStatus *kubecontainer.PodStatus
	// stopping holds the names of the containers that must be stopped, now or later.
	stopping sets.Set[string]
	failures []*kubecontainer.SyncResult
}

func (s *scheduler) scheduleStops(changes *podActions) {
	for id, info := range changes.ContainersToKill {
		status := s.podStatus.FindContainerStatusByName(info.name)
		if status != nil && status.ID == id && !s.podStatus.MayBeRunning(status) {
			// The runtime still reports the state as unknown after a successful stop.
			delete(changes.ContainersToKill, id)
			continue
		}
		if s.stopping.Has(info.name) || !s.isDue(newOperation(kubecontainer.KillContainer, info.name, id)) {
			delete(changes.ContainersToKill, id)
		}
		s.stopping.Insert(info.name)
	}
}

func (s *scheduler) scheduleDeletions(changes *podActions) {
	for name, ids := range changes.ContainersToDelete {
		if s.stopping.Has(name) || !s.isDue(newDeleteOperation(name, ids)) {
			delete(changes.ContainersToDelete, name)
		}
	}
}

func (s *scheduler) scheduleResizes(changes *podActions) {
	for resource, updates := range changes.ContainersToUpdate {
		updates = slices.DeleteFunc(updates, func(info containerToUpdateInfo) bool { return s.podStatus.HasOperation(info.container.Name) })
		if changes.ContainersToUpdate[resource] = updates; len(updates) == 0 {
			delete(changes.ContainersToUpdate, resource)
		}
	}
}

// scheduleStarts starts added and ephemeral containers concurrently. The pod's original containers
// start in the order of the spec, as in any other pod: each waits for the operations of the earlier
// ones.
func (s *scheduler) scheduleStarts(changes *podActions) {
	changes.EphemeralContainersToStart = slices.DeleteFunc(changes.EphemeralContainersToStart, func(i int) bool {
		return !s.canStart(ephemeralContainerStartSpec(&s.pod.Spec.EphemeralContainers[i]))
	})

	isEarlierBusy := false
	schedule := func(containers []v1.Container, candidates []int) (scheduled []int) {
		for i := range containers {
			name := containers[i].Name
			isOriginal := s.podStatus.AddedContainers[name] == 0
			starts := slices.Contains(candidates, i) && (!isOriginal || !isEarlierBusy && !s.mustYield(containers, candidates, i)) &&
				s.canStart(containerStartSpec(&containers[i]))
			if starts {
				scheduled = append(scheduled, i)
			}
			if isOriginal && (starts || s.podStatus.HasOperation(name) || isKilled(changes, name)) {
				isEarlierBusy = true
			}
		}
		return scheduled
	}
	changes.InitContainersToStart = schedule(s.pod.Spec.InitContainers, changes.InitContainersToStart)
	if isEarlierBusy && !kubecontainer.HasAnyActiveRegularContainerStarted(&s.pod.Spec, s.podStatus) {
		// The pod is not initialized until the postStart hook of its last sidecar has returned.
		changes.ContainersToStart = nil
	}
	changes.ContainersToStart = schedule(s.pod.Spec.Containers, changes.ContainersToStart)
}

// mustYield returns true if the start of containers[i] has failed, and a later original container
// has not had its own attempt since. Otherwise, slow failures could block that container forever.
func (s *scheduler) mustYield(containers []v1.Container, candidates []int, i int) bool {
	last := s.podStatus.Operations.Get(containers[i].Name)
	if !hasFailedToStart(s.podStatus, &containers[i]) || !isSameOperation(last.Value, newStartOperation(s.pod, s.podStatus, containerStartSpec(&containers[i]))) {
		return false
	}
	return slices.ContainsFunc(candidates, func(j int) bool {
		later := s.podStatus.Operations.Get(containers[j].Name)
		return j > i && s.podStatus.AddedContainers[containers[j].Name] == 0 && s.canStart(containerStartSpec(&containers[j])) &&
			(later == nil || later.EndedAt().Before(last.EndedAt()))
	})
}

func isKilled(changes *podActions, name string) bool {
	for _, info := range changes.ContainersToKill {
		if info.name == name {
			return true
		}
	}
	return false
}

func (s *scheduler) canStart(spec *startSpec) bool {
	name := spec.container.Name
	return !s.stopping.Has(name) && !s.podStatus.HasRemovedContainer(name) && s.podStatus.ResourceWaits[name] == "" &&
		s.isDue(newStartOperation(s.pod, s.podStatus, spec))
}

// isDue returns false if the container has an operation in progress, or if the same operation has
// just failed.
func (s *scheduler) isDue(next *kubecontainer.ContainerOperation) bool {
	last := s.podStatus.Operations.Get(next.Name)
	if last.InProgress() {
		return false
	}
	if last == nil || last.IsCanceled() || !isSameOperation(last.Value, next) {
		return true
	}
	failure := *last.Value.Result
	if next.Action == kubecontainer.StartContainer {
		// If the start has left an exited container, only the restart backoff applies, as in other pods.
		status := s.podStatus.FindContainerStatusByName(next.Name)
		if failure.Error == nil || status != nil && status.ID != last.Value.ContainerID && status.State == kubecontainer.ContainerStateExited {
			return true
		}
	}
	if failure.Error == nil {
		failure.Fail(fmt.Errorf("%sError", next.Action), "the container runtime reported success, but the container is unchanged")
	} else {
		failure.Error = &kubecontainer.RepeatedError{Err: failure.Error}
	}
	retryAt, ok := kubecontainer.MinBackoffExpiration(failure.Error)
	if !ok {
		retryAt = last.EndedAt().Add(operationRetryDelay)
	}
	if !time.Now().Before(retryAt) {
		return true
	}
	// The pod worker syncs the pod again at retryAt.
	failure.Error = kubecontainer.NewBackoffError(failure.Error, retryAt)
	s.failures = append(s.failures, &failure)
	return false
}

func isSameOperation(a, b *kubecontainer.ContainerOperation) bool {
	if a.Action != kubecontainer.StartContainer || b.Action != kubecontainer.StartContainer {
		return a.Action == b.Action && a.ContainerID == b.ContainerID
	}
	return a.Generation == b.Generation && a.SandboxID == b.SandboxID && a.Container.Image == b.Container.Image &&
		apiequality.Semantic.DeepEqual(a.Resources, b.Resources)
}
