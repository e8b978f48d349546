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
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// scheduleOperations reduces the actions of a dynamic pod to those that can begin now. A later sync
// computes the others again. It returns the failures of the operations that wait for a retry.
func scheduleOperations(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, restartAllContainers bool, changes *podActions) []*kubecontainer.SyncResult {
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
	if changes.KillPod {
		scheduleSandboxStop(logger, pod, podStatus, changes)
		return nil
	}
	if restartAllContainers {
		scheduleRestartOfAllContainers(logger, pod, podStatus, changes)
		return nil
	}
	s := &scheduler{logger: logger, pod: pod, podStatus: podStatus, stopping: sets.New[string]()}
	s.scheduleStops(changes)
	s.scheduleDeletions(changes)
	s.scheduleResizes(changes)
	s.scheduleStarts(changes)
	return s.failures
}

// scheduleSandboxStop reduces the actions of a sync that stops the sandbox.
func scheduleSandboxStop(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) {
	// Which regular containers must start depends on how they exit, so leave them to the next sync.
	// Creating a sandbox deletes the init containers and their restart counts, so the first init
	// container must start in the same sync.
	*changes = podActions{
		KillPod:               true,
		CreateSandbox:         changes.CreateSandbox,
		InitContainersToStart: changes.InitContainersToStart,
		SandboxID:             changes.SandboxID,
		Attempt:               changes.Attempt,
	}
	inProgress := len(podStatus.Operations.InProgress())
	if inProgress == 0 {
		return
	}
	// The sandbox still stops now, and prepareSandboxStop cancels the starts. Only the new one waits.
	if changes.CreateSandbox {
		logger.V(4).Info("Postponing the new sandbox until container operations have ended", "pod", klog.KObj(pod), "operationCount", inProgress)
	}
	changes.CreateSandbox = false
	changes.InitContainersToStart = nil
}

// scheduleRestartOfAllContainers cancels all operations for RestartAllContainers, and postpones the
// reset of the containers until those operations have ended.
func scheduleRestartOfAllContainers(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) {
	inProgress := podStatus.Operations.InProgress()
	// The restart is immediate for terminating containers too.
	for _, op := range inProgress {
		op.Cancel(kubecontainer.ErrPodStopping, operations.IncludingCleanup)
	}
	if len(inProgress) > 0 {
		// Until the reset, a canceled start must keep its container from being reported as ready.
		logger.V(4).Info("Postponing the restart of all containers until canceled operations have ended", "pod", klog.KObj(pod), "operationCount", len(inProgress))
		changes.ContainersToReset = nil
		return
	}
	// The restart resets every backoff.
	for name := range podStatus.Operations.All() {
		podStatus.Operations.Delete(name)
	}
}

// markRestarts marks the containers that are killed in order to be started again. In a dynamic pod,
// the start is left to a later sync, which applies the restart policy to an unmarked container.
func markRestarts(pod *v1.Pod, changes *podActions) {
	for id, info := range changes.ContainersToKill {
		starts := func(containers []v1.Container, indexes []int) bool {
			return slices.ContainsFunc(indexes, func(i int) bool { return containers[i].Name == info.name })
		}
		mayRestart := info.reason != reasonRemoved && !kubecontainer.RunsOnce(pod, info.name)
		info.restart = mayRestart &&
			(starts(pod.Spec.Containers, changes.ContainersToStart) || starts(pod.Spec.InitContainers, changes.InitContainersToStart))
		changes.ContainersToKill[id] = info
	}
}

// waitReason says why an action on a container cannot begin in this sync. It is only logged.
type waitReason string

const (
	waitForOperation        waitReason = "another operation on the container is in progress"
	waitForRetry            waitReason = "backing off after a failed attempt"
	waitForStop             waitReason = "a runtime container with the same name must stop first"
	waitForDeletion         waitReason = "a removed container with the same name must be deleted first"
	waitForResources        waitReason = "the container's resources are not available yet"
	waitForEarlierContainer waitReason = "an earlier container in the spec is starting or stopping"
	waitForLaterContainer   waitReason = "the last start failed, so a later container in the spec starts first"
	waitForInitialization   waitReason = "the pod is not initialized yet"
)

// decision says whether an action on a container begins in this sync. The zero value says yes.
type decision struct {
	// wait is empty if the action begins.
	wait waitReason
	// isRetry is true if the action begins again after a failure.
	isRetry bool
	// detail completes the log message, for example with the name of the other container.
	detail string
	// failures holds the failed operations that were found to be in backoff. The sync must return
	// them, because each has the time at which the pod worker syncs the pod again.
	failures []*kubecontainer.SyncResult
}

func (d decision) begins() bool {
	return d.wait == ""
}

// scheduler holds the state of one call to scheduleOperations. Its decide methods change nothing.
// Its schedule methods record each decision, and drop the actions that must wait.
type scheduler struct {
	logger    klog.Logger
	pod       *v1.Pod
	podStatus *kubecontainer.PodStatus
	// stopping holds the names of the containers that must be stopped, now or later.
	stopping sets.Set[string]
	// busyOriginal is the first original container, in the order of the spec, that is starting or
	// stopping. It is empty until scheduleStarts has passed such a container.
	busyOriginal string
	// failures holds the failures of all recorded decisions.
	failures []*kubecontainer.SyncResult
}

// record collects the failures of a decision, and logs the reason for a wait or a retry.
func (s *scheduler) record(action kubecontainer.SyncAction, name string, d decision) {
	s.failures = append(s.failures, d.failures...)
	loggerV := s.logger.V(4)
	if !loggerV.Enabled() {
		return
	}
	if !d.begins() {
		loggerV.Info("Postponing container action", "pod", klog.KObj(s.pod), "containerName", name, "action", action, "reason", d.wait, "detail", d.detail)
	} else if d.isRetry {
		loggerV.Info("Retrying container action", "pod", klog.KObj(s.pod), "containerName", name, "action", action, "reason", d.detail)
	}
}

func (s *scheduler) scheduleStops(changes *podActions) {
	for id, info := range changes.ContainersToKill {
		if s.isAlreadyStopped(info.name, id) {
			s.logger.V(4).Info("Skipping the stop of a container that has already been stopped", "pod", klog.KObj(s.pod), "containerName", info.name, "containerID", id.String())
			delete(changes.ContainersToKill, id)
			continue
		}
		d := s.decideOperation(newOperation(kubecontainer.KillContainer, info.name, id))
		s.record(kubecontainer.KillContainer, info.name, d)
		if !d.begins() {
			delete(changes.ContainersToKill, id)
		}
		s.stopping.Insert(info.name)
	}
}

// isAlreadyStopped returns true if the runtime container is the latest attempt of an allocated
// container, and cannot be running. The runtime can report the state as unknown even after a stop.
func (s *scheduler) isAlreadyStopped(name string, id kubecontainer.ContainerID) bool {
	status := s.podStatus.FindContainerStatusByName(name)
	return status != nil && status.ID == id && !s.podStatus.MayBeRunning(status)
}

func (s *scheduler) scheduleDeletions(changes *podActions) {
	for name, ids := range changes.ContainersToDelete {
		d := s.decideOperation(newDeleteOperation(name, ids))
		s.record(kubecontainer.RemoveContainer, name, d)
		if !d.begins() {
			delete(changes.ContainersToDelete, name)
		}
	}
}

func (s *scheduler) scheduleResizes(changes *podActions) {
	for resource, updates := range changes.ContainersToUpdate {
		var scheduled []containerToUpdateInfo
		for _, update := range updates {
			if s.podStatus.HasOperation(update.container.Name) {
				s.record(kubecontainer.ResizePodInPlace, update.container.Name, decision{wait: waitForOperation})
				continue
			}
			scheduled = append(scheduled, update)
		}
		if len(scheduled) == 0 {
			delete(changes.ContainersToUpdate, resource)
		} else {
			changes.ContainersToUpdate[resource] = scheduled
		}
	}
}

// scheduleStarts starts added and ephemeral containers concurrently. The pod's original containers
// start in the order of the spec, as in any other pod: each waits for the operations of the earlier
// ones.
func (s *scheduler) scheduleStarts(changes *podActions) {
	var ephemeral []int
	for _, i := range changes.EphemeralContainersToStart {
		spec := ephemeralContainerStartSpec(&s.pod.Spec.EphemeralContainers[i])
		d := s.decideStart(spec)
		s.record(kubecontainer.StartContainer, spec.container.Name, d)
		if d.begins() {
			ephemeral = append(ephemeral, i)
		}
	}
	changes.EphemeralContainersToStart = ephemeral

	changes.InitContainersToStart = s.scheduleStartsInOrder(changes, s.pod.Spec.InitContainers, changes.InitContainersToStart)
	if s.busyOriginal != "" && !kubecontainer.HasAnyActiveRegularContainerStarted(&s.pod.Spec, s.podStatus) {
		// The pod is not initialized until the postStart hook of its last sidecar has returned.
		for _, i := range changes.ContainersToStart {
			s.record(kubecontainer.StartContainer, s.pod.Spec.Containers[i].Name, decision{wait: waitForInitialization, detail: s.busyOriginal})
		}
		changes.ContainersToStart = nil
	}
	changes.ContainersToStart = s.scheduleStartsInOrder(changes, s.pod.Spec.Containers, changes.ContainersToStart)
}

// scheduleStartsInOrder returns the candidates that start now. Both are indexes into containers.
func (s *scheduler) scheduleStartsInOrder(changes *podActions, containers []v1.Container, candidates []int) (scheduled []int) {
	for i := range containers {
		name := containers[i].Name
		starts := false
		if slices.Contains(candidates, i) {
			d := s.decideStartInOrder(containers, candidates, i)
			s.record(kubecontainer.StartContainer, name, d)
			starts = d.begins()
		}
		if starts {
			scheduled = append(scheduled, i)
		}
		if s.busyOriginal != "" || !s.isOriginal(name) {
			continue
		}
		if starts || s.podStatus.HasOperation(name) || isKilled(changes, name) {
			s.busyOriginal = name
		}
	}
	return scheduled
}

// isOriginal returns true if the pod was created with the init container or regular container.
func (s *scheduler) isOriginal(name string) bool {
	return s.podStatus.AddedContainers[name] == 0
}

// decideStartInOrder is decideStart for containers[i], but also considers the order of the spec.
func (s *scheduler) decideStartInOrder(containers []v1.Container, candidates []int, i int) decision {
	spec := containerStartSpec(&containers[i])
	// An added container does not wait for any other container.
	if !s.isOriginal(spec.container.Name) {
		return s.decideStart(spec)
	}
	// Original containers start in the order of the spec, as in any other pod.
	if s.busyOriginal != "" {
		return decision{wait: waitForEarlierContainer, detail: s.busyOriginal}
	}
	// A container that keeps failing must not block the ones after it.
	yield := s.decideYield(containers, candidates, i)
	if !yield.begins() {
		return yield
	}
	d := s.decideStart(spec)
	d.failures = append(yield.failures, d.failures...)
	return d
}

// decideYield makes containers[i] wait if its start has failed, and a later original container can
// start and has not had its own attempt since. Otherwise, slow failures could block that container
// forever.
func (s *scheduler) decideYield(containers []v1.Container, candidates []int, i int) (d decision) {
	c := &containers[i]
	if !hasFailedToStart(s.podStatus, c) {
		return d
	}
	failed := s.podStatus.Operations.Get(c.Name)
	// An update or a new sandbox may have fixed the cause.
	if !isSameOperation(failed.Value, newStartOperation(s.pod, s.podStatus, containerStartSpec(c))) {
		return d
	}
	for _, j := range candidates {
		later := &containers[j]
		if j <= i || !s.isOriginal(later.Name) {
			continue
		}
		laterStart := s.decideStart(containerStartSpec(later))
		d.failures = append(d.failures, laterStart.failures...)
		if !laterStart.begins() {
			continue
		}
		if attempt := s.podStatus.Operations.Get(later.Name); attempt == nil || attempt.EndedAt().Before(failed.EndedAt()) {
			d.wait = waitForLaterContainer
			d.detail = later.Name
			return d
		}
	}
	return d
}

// decideStart decides whether the container starts now, regardless of the order of the spec.
func (s *scheduler) decideStart(spec *startSpec) decision {
	name := spec.container.Name
	// Two attempts of a container must not run at the same time.
	if s.stopping.Has(name) {
		return decision{wait: waitForStop}
	}
	// Runtime containers, logs and checkpoints are all identified by name.
	if s.podStatus.HasRemovedContainer(name) {
		return decision{wait: waitForDeletion}
	}
	// The pod must not run more than it was admitted for.
	if message := s.podStatus.ResourceWaits[name]; message != "" {
		return decision{wait: waitForResources, detail: message}
	}
	return s.decideOperation(newStartOperation(s.pod, s.podStatus, spec))
}

// decideOperation decides whether any kind of operation begins now, given the container's other
// operations.
func (s *scheduler) decideOperation(next *kubecontainer.ContainerOperation) decision {
	// A container name has one operation at a time, and stops come first.
	if s.stopping.Has(next.Name) {
		return decision{wait: waitForStop}
	}
	last := s.podStatus.Operations.Get(next.Name)
	if last.InProgress() {
		return decision{wait: waitForOperation, detail: string(last.Value.Action)}
	}
	if !s.isRetry(last, next) {
		return decision{}
	}
	failure, retryAt := failureOf(last)
	if !time.Now().Before(retryAt) {
		return decision{isRetry: true, detail: failure.Error.Error()}
	}
	detail := fmt.Sprintf("%v, retrying no earlier than %s", failure.Error, retryAt.Format(time.RFC3339))
	return decision{wait: waitForRetry, detail: detail, failures: []*kubecontainer.SyncResult{failure}}
}

func isKilled(changes *podActions, name string) bool {
	for _, info := range changes.ContainersToKill {
		if info.name == name {
			return true
		}
	}
	return false
}
