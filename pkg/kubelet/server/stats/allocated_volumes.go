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

package stats

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	stats "k8s.io/kubelet/pkg/apis/stats/v1alpha1"
	"k8s.io/kubernetes/pkg/volume"
)

// DynamicPodProvider is a Provider whose pods can have volumes added and removed.
type DynamicPodProvider interface {
	IsDynamicPod(podUID types.UID) bool
	GetAllocatedPod(pod *v1.Pod) *v1.Pod
}

// allocatedVolumes returns the current volumes of the pod. s.pod lacks added volumes, which must
// count toward the pod's ephemeral storage.
func (s *volumeStatCalculator) allocatedVolumes() []v1.Volume {
	if provider, ok := s.statsProvider.(DynamicPodProvider); ok && provider.IsDynamicPod(s.pod.UID) {
		return provider.GetAllocatedPod(s.pod).Spec.Volumes
	}
	return s.pod.Spec.Volumes
}

// emptyDirs returns the mounted volumes that are emptyDirs. An emptyDir is never remounted, so its
// volume.Volume distinguishes it from a later volume with the same name.
func emptyDirs(mounted map[string]volume.Volume, specs map[string]v1.Volume) map[string]volume.Volume {
	result := map[string]volume.Volume{}
	for name, v := range mounted {
		if specs[name].EmptyDir != nil {
			result[name] = v
		}
	}
	return result
}

// withoutRemovedVolumes drops the stats of the emptyDirs that were removed since the calculation.
// Their usage could otherwise get the pod evicted.
func (s *volumeStatCalculator) withoutRemovedVolumes(cached PodVolumeStats) PodVolumeStats {
	if len(cached.emptyDirs) == 0 {
		return cached
	}
	if provider, ok := s.statsProvider.(DynamicPodProvider); !ok || !provider.IsDynamicPod(s.pod.UID) {
		return cached
	}
	mounted, _ := s.statsProvider.ListVolumesForPod(s.pod.UID)
	wasRemoved := func(v stats.VolumeStats) bool {
		measured, ok := cached.emptyDirs[v.Name]
		return ok && measured != mounted[v.Name]
	}
	cached.EphemeralVolumes = slices.DeleteFunc(slices.Clone(cached.EphemeralVolumes), wasRemoved)
	cached.PersistentVolumes = slices.DeleteFunc(slices.Clone(cached.PersistentVolumes), wasRemoved)
	return cached
}
