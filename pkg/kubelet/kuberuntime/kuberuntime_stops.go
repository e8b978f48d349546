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
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	crierror "k8s.io/cri-api/pkg/errors"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
	"k8s.io/utils/ptr"
)

// signalDelay is how long a call usually needs to reach a container.
const signalDelay = 500 * time.Millisecond

// stopCheckpoint is the progress of stopping a runtime container. In a dynamic pod, every later
// attempt to stop that container resumes from the checkpoint: a retry, the deletion of the pod, or
// the next kubelet. Other pods only write the checkpoint, in case they become dynamic.
//
// The file is in the container's directory, so it needs no cleanup of its own. It is not synced to
// disk, because no container survives a crash of the machine.
type stopCheckpoint struct {
	ContainerID string `json:"containerID"`
	// Deadline is the end of the grace period. It is zero until the grace period begins.
	Deadline time.Time `json:"deadline,omitzero"`
	// PreStopDone is true once the preStop hook has returned.
	PreStopDone bool `json:"preStopDone,omitempty"`
	// Interrupted is true once a temporary container has been told to stop. See reportInterruption.
	Interrupted bool `json:"interrupted,omitempty"`
	// Restart is true if the container must start again, regardless of its restart policy.
	Restart bool `json:"restart,omitempty"`
	// PreviousExit is when the attempt before this runtime container exited, or zero if there is none.
	// It is set from the decision to restart until the first start. See popPreviousExit.
	PreviousExit *time.Time `json:"previousExit,omitempty"`
}

// limitDeadline ends the grace period in the given number of seconds and returns true, unless the
// grace period already ends earlier.
func (c *stopCheckpoint) limitDeadline(seconds int64) bool {
	// A longer grace period would overflow.
	deadline := time.Now().Add(time.Duration(min(seconds, math.MaxInt32)) * time.Second)
	if !c.Deadline.IsZero() && !deadline.Before(c.Deadline) {
		return false
	}
	c.Deadline = deadline
	return true
}

func (m *kubeGenericRuntimeManager) stopCheckpointPath(pod *v1.Pod, name string) string {
	return filepath.Join(m.runtimeHelper.GetPodDir(pod.UID), kubeletconfig.DefaultKubeletContainersDirName, name, "stop.json")
}

// readStopCheckpoint returns the checkpoint of the runtime container, or an empty one.
func (m *kubeGenericRuntimeManager) readStopCheckpoint(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID) stopCheckpoint {
	var checkpoint stopCheckpoint
	data, err := os.ReadFile(m.stopCheckpointPath(pod, name))
	if err == nil {
		err = json.Unmarshal(data, &checkpoint)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Error(err, "Failed to read container termination checkpoint", "pod", klog.KObj(pod), "containerName", name)
	}
	if err != nil || checkpoint.ContainerID != id.ID {
		return stopCheckpoint{ContainerID: id.ID}
	}
	return checkpoint
}

// updateStopCheckpoint changes the checkpoint of the runtime container. It only logs an error,
// because stopping the container may be what frees the disk.
func (m *kubeGenericRuntimeManager) updateStopCheckpoint(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID, change func(*stopCheckpoint)) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	m.stopCheckpointLock.Lock()
	defer m.stopCheckpointLock.Unlock()
	old := m.readStopCheckpoint(logger, pod, name, id)
	checkpoint := old
	change(&checkpoint)
	if checkpoint == old {
		return
	}
	if err := writeJSON(m.stopCheckpointPath(pod, name), checkpoint); err != nil {
		logger.Error(err, "Failed to checkpoint container termination state", "pod", klog.KObj(pod), "containerName", name)
	}
}

func writeJSON(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0750); err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", data, 0600); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

// clearStaleStopCheckpoints clears the checkpoints of containers that the sync keeps running, for
// example because an image update was reverted while the kubelet was down. The next stop of such a
// container starts from the beginning. The container may still exit because of the earlier signal.
func (m *kubeGenericRuntimeManager) clearStaleStopCheckpoints(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, changes *podActions) {
	if !kubecontainer.AllocatesPodSpec(pod) || changes.KillPod {
		return
	}
	for _, s := range podStatus.GetRunningContainerStatuses() {
		if !podStatus.HasOperation(s.Name) && !isKilled(changes, s.Name) {
			m.updateStopCheckpoint(logger, pod, s.Name, s.ID, func(c *stopCheckpoint) {
				*c = stopCheckpoint{ContainerID: s.ID.ID, Interrupted: c.Interrupted}
			})
		}
	}
}

// stopProgress returns the checkpoint to resume from. It is empty unless the pod is dynamic.
func (m *kubeGenericRuntimeManager) stopProgress(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID) stopCheckpoint {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return stopCheckpoint{}
	}
	// If a pod was force-deleted while the kubelet was down, only its removed containers identify it.
	isDynamic := m.runtimeHelper.IsDynamicPod(pod.UID) || kubecontainer.GetContainerSpec(pod, name) == nil
	if !isDynamic {
		return stopCheckpoint{}
	}
	return m.readStopCheckpoint(logger, pod, name, id)
}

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

// shortenStopsOfRemovedContainers applies the pod's grace period to the stops that began before
// their container was removed, and that may have the longer grace period of a probe. Such a stop is
// canceled when the pod's grace period ends. The next sync then stops the container again.
func (m *kubeGenericRuntimeManager) shortenStopsOfRemovedContainers(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	for _, s := range podStatus.TerminatingStatuses() {
		op := podStatus.Operations.Get(s.Name)
		if !op.InProgress() || op.Value.Action != kubecontainer.KillContainer || !hasProbeGracePeriod(op.Value.Container) {
			continue
		}
		m.updateStopCheckpoint(logger, pod, s.Name, s.ID, func(c *stopCheckpoint) {
			if c.limitDeadline(ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, 0)) {
				logger.V(4).Info("Shortening the grace period of a container that was removed while it was stopping", "pod", klog.KObj(pod), "containerName", s.Name, "deadline", c.Deadline)
				time.AfterFunc(time.Until(c.Deadline), func() { op.Cancel(errContainerRemoved) })
			}
		})
	}
}

func hasProbeGracePeriod(c *v1.Container) bool {
	return c != nil && slices.ContainsFunc([]*v1.Probe{c.LivenessProbe, c.StartupProbe}, func(probe *v1.Probe) bool {
		return probe != nil && probe.TerminationGracePeriodSeconds != nil
	})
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
	return pending
}

// remainingGracePeriod limits gracePeriod to what is left of an earlier attempt to stop the
// container. Both values are in seconds.
func (m *kubeGenericRuntimeManager) remainingGracePeriod(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64) int64 {
	deadline := m.stopProgress(logger, pod, name, id).Deadline
	if deadline.IsZero() {
		return gracePeriod
	}
	secondsLeft := max(int64(math.Ceil(time.Until(deadline).Seconds())), 0)
	if secondsLeft >= gracePeriod {
		return gracePeriod
	}
	logger.V(4).Info("Continuing a grace period that has already begun", "pod", klog.KObj(pod), "containerName", name, "containerID", id.String(), "gracePeriod", secondsLeft)
	return secondsLeft
}

// withinGracePeriod checkpoints the end of the grace period, unless an earlier end is already
// checkpointed, and then makes a call that tells the container to stop.
func (m *kubeGenericRuntimeManager) withinGracePeriod(logger klog.Logger, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64, call func() error) error {
	began := time.Now()
	var previous stopCheckpoint
	m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) {
		previous = *c
		c.limitDeadline(gracePeriod)
		c.Interrupted = c.Interrupted || podcontainers.IsTemporary(pod, name)
	})
	err := call()
	if grpcstatus.Code(err) == codes.Unavailable && time.Since(began) < signalDelay {
		// The runtime is down, so the call has not reached the container.
		m.updateStopCheckpoint(logger, pod, name, id, func(c *stopCheckpoint) {
			c.Deadline = previous.Deadline
			c.Interrupted = previous.Interrupted
		})
	}
	return err
}

// executePreStopHookInSlot is executePreStopHook, limited like a stop if the hook runs a command.
func (m *kubeGenericRuntimeManager) executePreStopHookInSlot(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, container *v1.Container, gracePeriod int64, ordering *terminationOrdering) int64 {
	if container.Lifecycle.PreStop.Exec != nil {
		defer m.acquireStopSlot(ctx, pod, id, ordering)()
	}
	return m.executePreStopHook(ctx, pod, id, container, gracePeriod)
}

// runPreStopHook runs the container's preStop hook once. Concurrent callers wait for the same run.
func (m *kubeGenericRuntimeManager) runPreStopHook(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, container *v1.Container, gracePeriod int64) error {
	logger := klog.FromContext(ctx)
	run := func() error {
		_, err := m.runner.Run(ctx, id, pod, container, container.Lifecycle.PreStop)
		return err
	}
	if !kubecontainer.AllocatesPodSpec(pod) {
		return run()
	}
	_, err, _ := m.preStopHooks.Do(id.ID, func() (any, error) {
		if m.stopProgress(logger, pod, container.Name, id).PreStopDone {
			logger.V(4).Info("Skipping the preStop hook because an earlier attempt has run it", "pod", klog.KObj(pod), "containerName", container.Name, "containerID", id.String())
			return nil, nil
		}
		err := m.withinGracePeriod(logger, pod, container.Name, id, gracePeriod, run)
		// A crash of the runtime interrupts the hook.
		if grpcstatus.Code(err) != codes.Unavailable {
			m.updateStopCheckpoint(logger, pod, container.Name, id, func(c *stopCheckpoint) { c.PreStopDone = true })
		}
		return nil, err
	})
	return err
}

// stopContainer sends the container its stop signal, and kills it after gracePeriod seconds. The
// grace period begins when a slot is available, unless a hook or an earlier attempt has begun it.
func (m *kubeGenericRuntimeManager) stopContainer(ctx context.Context, pod *v1.Pod, name string, id kubecontainer.ContainerID, gracePeriod int64, ordering *terminationOrdering) error {
	defer m.acquireStopSlot(ctx, pod, id, ordering)()
	logger := klog.FromContext(ctx)
	// The caller rounds down a sidecar's hook and its wait separately, which can add a second.
	if remaining := m.remainingGracePeriod(logger, pod, name, id, gracePeriod) + ordering.extension(name); remaining < gracePeriod-1 {
		gracePeriod = max(remaining, minimumGracePeriodInSeconds)
	}
	return m.withinGracePeriod(logger, pod, name, id, gracePeriod, func() error {
		return m.runtimeService.StopContainer(ctx, id.ID, gracePeriod)
	})
}

// getContainerSpecToKill returns the part of the container's spec that killContainer needs. For a
// removed container, it comes from the annotations of the runtime container.
func (m *kubeGenericRuntimeManager) getContainerSpecToKill(ctx context.Context, pod *v1.Pod, name string, id kubecontainer.ContainerID, reason containerKillReason) (*v1.Container, error) {
	mayBeRemoved := reason == reasonRemoved
	if reason == reasonUnknown {
		// When the kubelet kills a whole pod, it does not know whether the name has been reused.
		mayBeRemoved = m.runtimeHelper.IsDynamicPod(pod.UID)
	}
	allocated := kubecontainer.GetContainerSpec(pod, name)
	if allocated != nil && !mayBeRemoved {
		return allocated, nil
	}
	_, container, err := m.restoreSpecsFromContainerLabels(ctx, id)
	if err == nil {
		return container, nil
	}
	// A deleted runtime container needs no hook. Killing a whole pod is not retried, and its sandbox
	// is stopped even after an error.
	if crierror.IsNotFound(err) || reason == reasonUnknown {
		return cmp.Or(allocated, &v1.Container{Name: name}), nil
	}
	return container, err
}
