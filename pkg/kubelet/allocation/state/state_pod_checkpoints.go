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

package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/checkpointmanager"
	checkpointerrors "k8s.io/kubernetes/pkg/kubelet/checkpointmanager/errors"
)

// podCheckpointsDirSuffix is appended to the name of the shared checkpoint to form the name of the
// directory for per-pod checkpoints.
const podCheckpointsDirSuffix = "_by_pod"

// PodCheckpointState is a State with one checkpoint file per pod, so the cost of a write does not
// depend on the number of pods. A change is written to disk before it is applied in memory.
//
// A write survives a kubelet crash at any point. If the machine loses power, the final rename may
// be lost. In that case all containers have terminated too, and the kubelet admits the update
// again.
//
// Flush also maintains the shared version 1 checkpoint, which holds the resources of all pods. A
// kubelet without this feature reads that checkpoint, and it is the fallback for a corrupt per-pod
// checkpoint. An unreadable checkpoint is never fatal: the pod only loses the distinction between
// its allocated spec and a pending update.
type PodCheckpointState struct {
	// The lock of stateMemory is held only for in-memory changes, never during disk writes.
	*stateMemory

	// logger is for the methods to which State passes none.
	logger           klog.Logger
	stateDir         string
	sharedCheckpoint string

	// mux serializes all state changes.
	mux sync.Mutex
	// podCheckpoints is nil until prepare succeeds.
	podCheckpoints checkpointmanager.CheckpointManager
	// shared is nil if the state directory cannot be used.
	shared checkpointmanager.CheckpointManager
	// obsolete is true while the directory may contain per-pod checkpoints that are older than the
	// shared checkpoint.
	obsolete bool
	// written has an entry for each pod with a checkpoint on disk. The value is true if the checkpoint
	// matches the in-memory state.
	written map[types.UID]bool
	// unwritten holds the pods whose allocation is only in memory because the write failed.
	unwritten sets.Set[types.UID]
	// sharedIsStale is true if the state changed since the shared checkpoint was written.
	sharedIsStale bool
}

var _ State = &PodCheckpointState{}

// NewPodCheckpointState restores the state from the checkpoints in stateDir. sharedCheckpoint is
// the file name of the checkpoint that holds the resources of all pods. Errors are logged and do
// not prevent the kubelet from starting.
func NewPodCheckpointState(logger klog.Logger, stateDir, sharedCheckpoint string) *PodCheckpointState {
	s := &PodCheckpointState{
		logger:           logger,
		stateDir:         stateDir,
		sharedCheckpoint: sharedCheckpoint,
		written:          map[types.UID]bool{},
		unwritten:        sets.New[types.UID](),
		sharedIsStale:    true,
	}
	s.stateMemory = NewStateMemory(logger, s.restore(logger)).(*stateMemory)
	if err := s.prepare(); err != nil {
		logger.Error(err, "Failed to prepare the allocation checkpoint directory, allocations cannot be checkpointed", "directory", s.podDir())
	}
	return s
}

func (s *PodCheckpointState) podDir() string {
	return filepath.Join(s.stateDir, s.sharedCheckpoint+podCheckpointsDirSuffix)
}

// restore reads all checkpoints. If a per-pod checkpoint is unreadable, the pod falls back to its
// entry in the shared checkpoint.
func (s *PodCheckpointState) restore(logger klog.Logger) PodResourceInfoMap {
	pods, accompanied, err := s.restoreShared()
	if err != nil {
		logger.Error(err, "Failed to read the shared allocation checkpoint, ignoring it", "checkpointPath", filepath.Join(s.stateDir, s.sharedCheckpoint))
	}
	if pods != nil && !accompanied {
		// The previous kubelet did not maintain per-pod checkpoints, so any that exist are stale.
		s.obsolete = true
		return pods
	}
	if pods == nil {
		pods = PodResourceInfoMap{}
	}

	entries, err := os.ReadDir(s.podDir())
	if err != nil {
		if !os.IsNotExist(err) {
			logger.Error(err, "Failed to read the pod allocation checkpoints, ignoring them", "directory", s.podDir())
		}
		return pods
	}
	checkpoints, err := checkpointmanager.NewCheckpointManager(s.podDir())
	if err != nil {
		logger.Error(err, "Failed to read the pod allocation checkpoints, ignoring them", "directory", s.podDir())
		return pods
	}
	for _, entry := range entries {
		if isTemporary(entry.Name()) {
			continue
		}
		uid := types.UID(entry.Name())
		info, err := readPodCheckpoint(checkpoints, uid)
		if err != nil {
			s.written[uid] = false
			_, fallback := pods[uid]
			logger.Error(err, "Failed to read the pod allocation checkpoint, ignoring it",
				"podUID", uid, "checkpointPath", filepath.Join(s.podDir(), entry.Name()), "usingSharedCheckpoint", fallback)
			continue
		}
		s.written[uid] = true
		pods[uid] = info
	}
	return pods
}

func readPodCheckpoint(checkpoints checkpointmanager.CheckpointManager, podUID types.UID) (PodResourceInfo, error) {
	checkpoint := &podCheckpoint{}
	if err := checkpoints.GetCheckpoint(string(podUID), checkpoint); err != nil {
		return PodResourceInfo{}, err
	}
	return checkpoint.info(podUID)
}

// restoreShared returns the resources of all pods, or nil if there is no shared checkpoint.
// accompanied is true if the writer of the checkpoint also maintained per-pod checkpoints.
func (s *PodCheckpointState) restoreShared() (pods PodResourceInfoMap, accompanied bool, err error) {
	manager, err := checkpointmanager.NewCheckpointManager(s.stateDir)
	if err != nil {
		return nil, false, err
	}
	checkpoint := &Checkpoint{}
	if err := manager.GetCheckpoint(s.sharedCheckpoint, checkpoint); err != nil {
		if errors.Is(err, checkpointerrors.ErrCheckpointNotFound) {
			return nil, false, nil
		}
		return nil, false, err
	}
	var info sharedCheckpointInfo
	if err := json.Unmarshal([]byte(checkpoint.Data), &info); err != nil {
		return nil, false, err
	}
	if info.Entries == nil {
		info.Entries = PodResourceInfoMap{}
	}
	return info.Entries, info.AccompaniesVersion != 0, nil
}

func isTemporary(fileName string) bool {
	return strings.HasPrefix(fileName, ".")
}

// prepare creates the per-pod directory, deletes stale files from it, and writes the shared
// checkpoint with AccompaniesVersion set. The caller must hold s.mux.
func (s *PodCheckpointState) prepare() error {
	if s.podCheckpoints != nil {
		return nil
	}
	checkpoints, err := checkpointmanager.NewCheckpointManager(s.podDir())
	if err != nil {
		return fmt.Errorf("failed to create pod allocation checkpoint directory: %w", err)
	}
	entries, err := os.ReadDir(s.podDir())
	if err != nil {
		return fmt.Errorf("failed to list pod allocation checkpoints: %w", err)
	}
	for _, entry := range entries {
		// Also delete temporary files left by a crash, and entries that are not regular files, because a
		// rename may fail to replace them.
		if s.obsolete || isTemporary(entry.Name()) || !entry.Type().IsRegular() {
			if err := os.RemoveAll(filepath.Join(s.podDir(), entry.Name())); err != nil {
				return fmt.Errorf("failed to remove an obsolete checkpoint: %w", err)
			}
		}
	}
	if s.shared == nil {
		s.shared, err = checkpointmanager.NewCheckpointManager(s.stateDir)
		if err != nil {
			return fmt.Errorf("failed to create state directory: %w", err)
		}
	}
	checkpoint, err := s.snapshot()
	if err != nil {
		return err
	}
	if err := s.shared.CreateCheckpoint(s.sharedCheckpoint, checkpoint); err != nil {
		return fmt.Errorf("failed to write shared allocation checkpoint: %w", err)
	}
	s.sharedIsStale = false
	s.obsolete = false
	s.podCheckpoints = checkpoints
	return nil
}

// snapshot serializes the in-memory state as a shared checkpoint. The caller must hold s.mux.
func (s *PodCheckpointState) snapshot() (*Checkpoint, error) {
	s.RLock()
	defer s.RUnlock()
	return newSharedCheckpoint(s.podResources)
}

// write writes the pod's checkpoint unless it is already up to date. The caller must hold s.mux.
func (s *PodCheckpointState) write(podUID types.UID, info PodResourceInfo) error {
	if s.written[podUID] {
		if current, ok := s.GetPodResourceInfo(podUID); ok && apiequality.Semantic.DeepEqual(current, info) {
			return nil
		}
	}
	if err := s.prepare(); err != nil {
		return err
	}
	checkpoint, err := newPodCheckpoint(podUID, info)
	if err != nil {
		return err
	}
	if err := s.podCheckpoints.CreateCheckpoint(string(podUID), checkpoint); err != nil {
		return fmt.Errorf("failed to write pod allocation checkpoint: %w", err)
	}
	s.written[podUID] = true
	s.unwritten.Delete(podUID)
	s.sharedIsStale = true
	return nil
}

// SetPodResourceInfo checkpoints the pod's allocation. If the write fails, it returns the error and
// the previous allocation stays in effect. However, if the pod has no allocation yet, or if info
// only adds the spec to an allocation that has none, info takes effect in memory despite the error,
// and Flush retries the write.
func (s *PodCheckpointState) SetPodResourceInfo(logger klog.Logger, podUID types.UID, info PodResourceInfo) error {
	s.mux.Lock()
	defer s.mux.Unlock()

	err := s.write(podUID, info)
	if err != nil {
		resources := info
		resources.AllocatedSpec = nil
		current, isAllocated := s.GetPodResourceInfo(podUID)
		if isAllocated && !apiequality.Semantic.DeepEqual(current, resources) {
			return err
		}
		s.unwritten.Insert(podUID)
		s.sharedIsStale = true
	}
	s.stateMemory.Lock()
	s.podResources[podUID] = info
	s.stateMemory.Unlock()
	logger.V(3).Info("Updated pod allocation", "podUID", podUID)
	return err
}

// update applies change to a copy of the pod's allocation and checkpoints the result.
func (s *PodCheckpointState) update(logger klog.Logger, podUID types.UID, change func(*PodResourceInfo)) error {
	info := PodResourceInfo{ContainerResources: map[string]v1.ResourceRequirements{}}
	if current, ok := s.GetPodResourceInfo(podUID); ok {
		info = PodResourceInfoMap{podUID: current}.Clone()[podUID]
	}
	change(&info)
	return s.SetPodResourceInfo(logger, podUID, info)
}

// SetContainerResources implements State.
func (s *PodCheckpointState) SetContainerResources(logger klog.Logger, podUID types.UID, containerName string, resources v1.ResourceRequirements) error {
	return s.update(logger, podUID, func(info *PodResourceInfo) { info.ContainerResources[containerName] = resources })
}

// SetPodLevelResources implements State.
func (s *PodCheckpointState) SetPodLevelResources(logger klog.Logger, podUID types.UID, resources *v1.ResourceRequirements) error {
	return s.update(logger, podUID, func(info *PodResourceInfo) { info.PodLevelResources = resources })
}

// SetEmptyDirVolumeLimit implements State.
func (s *PodCheckpointState) SetEmptyDirVolumeLimit(podUID types.UID, volumeName string, limit *resource.Quantity) error {
	return s.update(s.logger, podUID, func(info *PodResourceInfo) {
		if info.EmptyDirVolumeLimits == nil {
			info.EmptyDirVolumeLimits = map[string]*resource.Quantity{}
		}
		setOrDeleteLimit(info.EmptyDirVolumeLimits, volumeName, limit)
	})
}

// setOrDeleteLimit sets the limit of a volume, or deletes it if limit is nil.
func setOrDeleteLimit(limits map[string]*resource.Quantity, volumeName string, limit *resource.Quantity) {
	if limit == nil {
		delete(limits, volumeName)
	} else {
		limits[volumeName] = limit
	}
}

// RemovePod deletes the pod's allocation. It returns an error if the checkpoint file cannot be
// deleted, in which case RemoveOrphanedPods retries later.
func (s *PodCheckpointState) RemovePod(logger klog.Logger, podUID types.UID) error {
	s.mux.Lock()
	defer s.mux.Unlock()
	return s.removePod(logger, podUID)
}

func (s *PodCheckpointState) removePod(logger klog.Logger, podUID types.UID) error {
	if _, ok := s.GetPodResourceInfo(podUID); ok {
		s.sharedIsStale = true
		if err := s.stateMemory.RemovePod(logger, podUID); err != nil {
			return err
		}
	}
	s.unwritten.Delete(podUID)
	if _, ok := s.written[podUID]; !ok {
		return nil
	}
	// Use RemoveAll in case the entry is not a regular file.
	if err := os.RemoveAll(filepath.Join(s.podDir(), string(podUID))); err != nil {
		return fmt.Errorf("failed to remove pod allocation checkpoint: %w", err)
	}
	delete(s.written, podUID)
	return nil
}

// RemoveOrphanedPods deletes the allocations and checkpoints of all pods that are not in
// remainingPods.
func (s *PodCheckpointState) RemoveOrphanedPods(remainingPods sets.Set[types.UID]) {
	s.mux.Lock()
	defer s.mux.Unlock()

	s.RLock()
	orphans := sets.KeySet(s.podResources).Union(sets.KeySet(s.written)).Difference(remainingPods)
	s.RUnlock()
	for podUID := range orphans {
		if err := s.removePod(s.logger, podUID); err != nil {
			s.logger.V(3).Info("Failed to remove the allocation of an orphaned pod, will retry", "podUID", podUID, "err", err)
		}
	}
}

// Flush retries failed per-pod writes and rewrites the shared checkpoint if it is stale. Call it
// periodically from a single goroutine.
func (s *PodCheckpointState) Flush() error {
	checkpoint, err := s.flushPods()
	if checkpoint == nil {
		return err
	}
	// The shared checkpoint grows with the number of pods. Write it without holding s.mux, so that it
	// does not block allocations.
	if writeErr := s.shared.CreateCheckpoint(s.sharedCheckpoint, checkpoint); writeErr != nil {
		s.mux.Lock()
		defer s.mux.Unlock()
		s.sharedIsStale = true
		return errors.Join(err, fmt.Errorf("failed to write shared allocation checkpoint: %w", writeErr))
	}
	return err
}

// flushPods retries failed per-pod writes. It returns the shared checkpoint to write, or nil if the
// shared checkpoint is up to date.
func (s *PodCheckpointState) flushPods() (*Checkpoint, error) {
	s.mux.Lock()
	defer s.mux.Unlock()

	if err := s.prepare(); err != nil {
		return nil, err
	}
	var errs []error
	for podUID := range s.unwritten.Clone() {
		info, _ := s.GetPodResourceInfo(podUID)
		if err := s.write(podUID, info); err != nil {
			errs = append(errs, fmt.Errorf("pod %q: %w", podUID, err))
		}
	}
	if !s.sharedIsStale {
		return nil, errors.Join(errs...)
	}
	checkpoint, err := s.snapshot()
	if err != nil {
		return nil, errors.Join(append(errs, err)...)
	}
	s.sharedIsStale = false
	return checkpoint, errors.Join(errs...)
}
