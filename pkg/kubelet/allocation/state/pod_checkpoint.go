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
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/pkg/kubelet/checkpointmanager"
	"k8s.io/kubernetes/pkg/kubelet/checkpointmanager/checksum"
)

// podCheckpointVersion is the format version of the per-pod checkpoint, which holds the full pod
// spec. Version 1 is the shared checkpoint (Checkpoint), which holds the resources of all pods.
const podCheckpointVersion = 2

var _ checkpointmanager.Checkpoint = &podCheckpoint{}

// podAllocation is the serialized allocation of one pod.
type podAllocation struct {
	PodUID types.UID `json:"podUID"`
	// Resources is the pod's entry in the version 1 format.
	Resources PodResourceInfo `json:"resources"`
	// Spec is nil if only the resources of the pod are allocated, as for static pods.
	Spec *v1.PodSpec `json:"spec,omitempty"`
	// ContainerGenerations distinguishes containers that reuse a name.
	ContainerGenerations map[string]int64 `json:"containerGenerations,omitempty"`
	// ReadinessExempt holds the names of the containers that do not affect pod readiness.
	ReadinessExempt []string `json:"readinessExempt,omitempty"`
	// Dynamic is true once an addition or a removal has been allocated.
	Dynamic bool `json:"dynamic,omitempty"`
}

// podCheckpoint is the checkpoint file of one pod. It shares no JSON keys with Checkpoint, so
// neither format can be mistaken for the other.
type podCheckpoint struct {
	Version int `json:"podAllocationVersion"`
	// Allocation is the serialized podAllocation. The checksum covers these raw bytes, so it does not
	// depend on how values are formatted after a round trip.
	Allocation json.RawMessage   `json:"podAllocation"`
	Checksum   checksum.Checksum `json:"podAllocationChecksum"`
}

func newPodCheckpoint(podUID types.UID, info PodResourceInfo) (*podCheckpoint, error) {
	allocation, err := json.Marshal(podAllocation{
		PodUID: podUID, Resources: info, Spec: info.AllocatedSpec, ContainerGenerations: info.ContainerGenerations,
		ReadinessExempt: info.ReadinessExempt, Dynamic: info.Dynamic,
	})
	if err != nil {
		return nil, fmt.Errorf("failed to serialize pod allocation: %w", err)
	}
	return &podCheckpoint{
		Version:    podCheckpointVersion,
		Allocation: allocation,
		Checksum:   checksum.New(string(allocation)),
	}, nil
}

// MarshalCheckpoint implements checkpointmanager.Checkpoint.
func (cp *podCheckpoint) MarshalCheckpoint() ([]byte, error) {
	return json.Marshal(cp)
}

// UnmarshalCheckpoint implements checkpointmanager.Checkpoint.
func (cp *podCheckpoint) UnmarshalCheckpoint(blob []byte) error {
	return json.Unmarshal(blob, cp)
}

// VerifyChecksum implements checkpointmanager.Checkpoint.
func (cp *podCheckpoint) VerifyChecksum() error {
	return cp.Checksum.Verify(string(cp.Allocation))
}

// info decodes the allocation. It returns an error if the checkpoint has an unsupported version,
// belongs to another pod or is malformed.
func (cp *podCheckpoint) info(podUID types.UID) (PodResourceInfo, error) {
	if cp.Version != podCheckpointVersion {
		return PodResourceInfo{}, fmt.Errorf("unsupported pod allocation checkpoint version %d, expected %d", cp.Version, podCheckpointVersion)
	}
	var allocation podAllocation
	if err := json.Unmarshal(cp.Allocation, &allocation); err != nil {
		return PodResourceInfo{}, fmt.Errorf("failed to decode pod allocation: %w", err)
	}
	if allocation.PodUID != podUID {
		return PodResourceInfo{}, fmt.Errorf("checkpoint belongs to a different pod with UID %q", allocation.PodUID)
	}
	if allocation.Spec != nil && len(allocation.Spec.Containers) == 0 {
		return PodResourceInfo{}, fmt.Errorf("checkpointed pod spec has no containers")
	}
	info := allocation.Resources
	info.AllocatedSpec = allocation.Spec
	info.ContainerGenerations = allocation.ContainerGenerations
	info.ReadinessExempt = allocation.ReadinessExempt
	info.Dynamic = allocation.Dynamic
	return info, nil
}

// sharedCheckpointInfo is the content of the shared checkpoint when per-pod checkpoints exist
// alongside it. A kubelet without this feature can read it, and drops AccompaniesVersion when it
// rewrites the file.
type sharedCheckpointInfo struct {
	PodResourceCheckpointInfo
	// AccompaniesVersion is the version of the per-pod checkpoints. If it is unset, a kubelet without
	// this feature wrote the shared checkpoint last, and the per-pod checkpoints are stale.
	AccompaniesVersion int `json:"accompaniesPodAllocationVersion,omitempty"`
}

func newSharedCheckpoint(pods PodResourceInfoMap) (*Checkpoint, error) {
	data, err := json.Marshal(sharedCheckpointInfo{
		PodResourceCheckpointInfo: PodResourceCheckpointInfo{Entries: pods},
		AccompaniesVersion:        podCheckpointVersion,
	})
	if err != nil {
		return nil, fmt.Errorf("failed to serialize shared allocation checkpoint: %w", err)
	}
	return &Checkpoint{Data: string(data), Checksum: checksum.New(string(data))}, nil
}
