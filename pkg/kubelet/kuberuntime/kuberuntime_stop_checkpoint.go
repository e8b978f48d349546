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
	"encoding/json"
	"errors"
	"math"
	"os"
	"path/filepath"
	"time"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/kubeletconfig"
)

// stopCheckpoint is the progress of stopping a runtime container. In a dynamic pod, every later
// attempt to stop that container resumes from the checkpoint: a retry, the deletion of the pod, or
// the next kubelet. Other pods only write the checkpoint, in case they become dynamic.
//
// The file is in the container's directory, so it needs no cleanup of its own. It is not synced to
// disk, because no container survives a crash of the machine. If the file cannot be written, the
// checkpoint stays in memory. Otherwise, a full disk would make an interrupted container look
// completed.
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
	checkpoint, err := m.loadStopCheckpoint(m.stopCheckpointPath(pod, name))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Error(err, "Failed to read container termination checkpoint", "pod", klog.KObj(pod), "containerName", name)
	}
	if err != nil || checkpoint.ContainerID != id.ID {
		return stopCheckpoint{ContainerID: id.ID}
	}
	return checkpoint
}

func (m *kubeGenericRuntimeManager) loadStopCheckpoint(path string) (checkpoint stopCheckpoint, _ error) {
	if unwritten, ok := m.unwrittenStopCheckpoints.Load(path); ok {
		return unwritten.(stopCheckpoint), nil
	}
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &checkpoint)
	}
	return checkpoint, err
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
	if err := m.storeStopCheckpoint(m.stopCheckpointPath(pod, name), checkpoint); err != nil {
		logger.Error(err, "Failed to checkpoint container termination state, keeping it in memory", "pod", klog.KObj(pod), "containerName", name)
	}
}

// storeStopCheckpoint writes the checkpoint, or else keeps it in memory and returns the error. The
// caller must hold stopCheckpointLock.
func (m *kubeGenericRuntimeManager) storeStopCheckpoint(path string, checkpoint stopCheckpoint) error {
	if err := writeJSON(path, checkpoint); err != nil {
		m.unwrittenStopCheckpoints.Store(path, checkpoint)
		return err
	}
	m.unwrittenStopCheckpoints.Delete(path)
	return nil
}

// flushStopCheckpoints evicts the checkpoints of deleted runtime containers from memory. It tries
// to write the others again, so that they survive a restart of the kubelet.
func (m *kubeGenericRuntimeManager) flushStopCheckpoints(ctx context.Context) {
	for path, checkpoint := range m.unwrittenStopCheckpoints.Range {
		if err := m.flushStopCheckpoint(ctx, path.(string), checkpoint.(stopCheckpoint)); err != nil {
			klog.FromContext(ctx).V(2).Info("Keeping container termination state in memory", "path", path, "err", err)
		}
	}
}

func (m *kubeGenericRuntimeManager) flushStopCheckpoint(ctx context.Context, path string, checkpoint stopCheckpoint) error {
	containers, err := m.runtimeService.ListContainers(ctx, &runtimeapi.ContainerFilter{Id: checkpoint.ContainerID})
	if err != nil {
		return err
	}
	m.stopCheckpointLock.Lock()
	defer m.stopCheckpointLock.Unlock()
	if current, _ := m.unwrittenStopCheckpoints.Load(path); current != checkpoint {
		// An update has replaced the checkpoint during the call.
		return nil
	}
	if len(containers) == 0 {
		m.unwrittenStopCheckpoints.Delete(path)
		return nil
	}
	return m.storeStopCheckpoint(path, checkpoint)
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
		// If its resize is only postponed, a container that exits on the earlier signal must restart.
		isStopNeeded := isKilled(changes, s.Name) || podStatus.PostponedResizes.Has(s.Name)
		if !isStopNeeded && !podStatus.HasOperation(s.Name) {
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
