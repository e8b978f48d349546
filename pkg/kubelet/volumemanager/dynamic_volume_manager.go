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

package volumemanager

import (
	"context"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// DynamicVolumeManager is the part of VolumeManager for pods whose containers and volumes can
// change.
type DynamicVolumeManager interface {
	// SyncPod sets the version of the pod whose volumes the manager mounts, and does not wait for
	// them. A volume that was removed from the pod is unmounted unless inUse returns true for its
	// name. Only the pod's worker may call SyncPod, and only if AllocatesPodSpec is true.
	SyncPod(pod *v1.Pod, inUse func(name string) bool)

	// MayHaveVolume returns true until a removed volume of the pod has been unmounted.
	MayHaveVolume(pod *v1.Pod, name string) bool

	// WaitForVolumes is WaitForAttachAndMount for the named volumes only.
	WaitForVolumes(ctx context.Context, pod *v1.Pod, names sets.Set[string]) error

	// RefreshVolumes updates the content of the named ConfigMap, Secret, projected and downward API
	// volumes, which must be mounted. It blocks for up to two seconds. If an update fails, the volume
	// keeps its content.
	RefreshVolumes(ctx context.Context, pod *v1.Pod, names sets.Set[string])
}
