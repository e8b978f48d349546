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
	"encoding/json"
	"errors"
	"path/filepath"
	"time"

	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/util/store"
	utilfs "k8s.io/kubernetes/pkg/util/filesystem"
)

const (
	removalRecordsDir = "container_removals"
	// removalRecordDelay is how long a removal goes on before it is recorded. Most are over by then: a
	// restart of the kubelet gives the others that much more of their grace period.
	removalRecordDelay = time.Second
)

// removalRecord is what a kubelet that was restarted must know of a container that was being removed: what
// the runtime does not know.
type removalRecord struct {
	PodUID types.UID `json:"podUID"`
	// Since is when the grace period began.
	Since time.Time `json:"since"`
	// PreStopDone is true if the preStop hook has run.
	PreStopDone bool `json:"preStopDone,omitempty"`
}

// removalRecords are the records of the removals in progress, one file each, by container ID. The zero
// value keeps none.
type removalRecords struct {
	store store.Store
}

func newRemovalRecords(logger klog.Logger, rootDirectory string) removalRecords {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return removalRecords{}
	}
	dir := filepath.Join(rootDirectory, removalRecordsDir)
	files, err := store.NewFileStore(dir, &utilfs.DefaultFs{})
	if err != nil {
		logger.Error(err, "Failed to create the container termination checkpoint directory, grace periods will start over after a kubelet restart", "directory", dir)
		return removalRecords{}
	}
	return removalRecords{store: files}
}

// get returns the record of the container, or a zero one if there is none.
func (r removalRecords) get(logger klog.Logger, containerID string) (record removalRecord) {
	if r.store == nil {
		return record
	}
	data, err := r.store.Read(containerID)
	if err == nil {
		err = json.Unmarshal(data, &record)
	}
	if err != nil && !errors.Is(err, store.ErrKeyNotFound) {
		logger.Error(err, "Failed to read container termination checkpoint, restarting the grace period", "containerID", containerID)
		return removalRecord{}
	}
	return record
}

func (r removalRecords) save(logger klog.Logger, containerID string, record removalRecord) {
	if r.store == nil {
		return
	}
	data, err := json.Marshal(record)
	if err == nil {
		err = r.store.Write(containerID, data)
	}
	if err != nil {
		logger.Error(err, "Failed to checkpoint container termination state", "containerID", containerID)
	}
}

func (r removalRecords) delete(logger klog.Logger, containerID string) {
	if r.store == nil {
		return
	}
	if err := r.store.Delete(containerID); err != nil {
		logger.Error(err, "Failed to delete container termination checkpoint", "containerID", containerID)
	}
}

// forget deletes the records of pods that are gone.
func (r removalRecords) forget(logger klog.Logger, isGone func(types.UID) bool) {
	if r.store == nil {
		return
	}
	ids, err := r.store.List()
	if err != nil {
		logger.Error(err, "Failed to list container termination checkpoints")
		return
	}
	for _, id := range ids {
		if isGone(r.get(logger, id).PodUID) {
			r.delete(logger, id)
		}
	}
}
