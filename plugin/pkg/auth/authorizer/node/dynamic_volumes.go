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

package node

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
)

// removedVolumes caches the volumes that were removed from a pod's spec but that its status still
// lists. The kubelet keeps mounting and refreshing such a volume until it allocates the removal.
// The limitations of removedContainers apply.
type removedVolumes map[types.UID][]corev1.Volume

// observe updates the cache for a pod update. It returns true if the pod's references may have
// changed.
func (r *removedVolumes) observe(oldPod, pod *corev1.Pod) bool {
	removed := (*r)[oldPod.UID]
	delete(*r, oldPod.UID)
	if oldPod.UID != pod.UID {
		return true
	}
	// Compare the sources too. The informer may have missed a removal before the name was reused.
	changed := oldPod.Generation != pod.Generation && !apiequality.Semantic.DeepEqual(oldPod.Spec.Volumes, pod.Spec.Volumes)
	if changed {
		for _, volume := range podcontainers.DiffVolumes(pod.Spec.Volumes, oldPod.Spec.Volumes).Removed {
			removed = append(removed, *volume)
		}
	}
	count := len(removed)
	removed = slices.DeleteFunc(removed, func(volume corev1.Volume) bool {
		return !podcontainers.HasVolumeStatus(pod, volume.Name) || podcontainers.FindVolume(pod.Spec.Volumes, volume.Name) != nil
	})
	if len(removed) > 0 {
		if *r == nil {
			*r = removedVolumes{}
		}
		(*r)[pod.UID] = removed
	}
	return changed || len(removed) != count
}

// addTo returns the pod with its cached removed volumes appended. It does not modify the given pod.
func (r *removedVolumes) addTo(pod *corev1.Pod) *corev1.Pod {
	if len((*r)[pod.UID]) == 0 {
		return pod
	}
	result := *pod
	result.Spec.Volumes = slices.Concat(pod.Spec.Volumes, (*r)[pod.UID])
	return &result
}
