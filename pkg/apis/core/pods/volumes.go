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

package pods

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// These functions are the equivalents of those in package podcontainers for internal types.

// IsNodeLocalEphemeral returns true if the volume has a type that can be added to and removed from
// a running pod.
func IsNodeLocalEphemeral(volume *api.Volume) bool {
	return volume.ConfigMap != nil || volume.Secret != nil || volume.Projected != nil || volume.EmptyDir != nil || volume.Image != nil
}

// DiffVolumes compares two lists of volumes by name.
func DiffVolumes(newVolumes, oldVolumes []api.Volume) podcontainers.Changes[api.Volume] {
	return podcontainers.DiffFunc(newVolumes, oldVolumes, func(v *api.Volume) string { return v.Name })
}

// HasVolumeStatus returns true if status.volumeStatuses lists the named volume.
func HasVolumeStatus(pod *api.Pod, name string) bool {
	return slices.ContainsFunc(pod.Status.VolumeStatuses, func(s api.PodVolumeStatus) bool { return s.Name == name })
}

// MountedVolumes returns the names of the volumes that the containers mount.
func MountedVolumes(containers ...*api.Container) sets.Set[string] {
	names := sets.New[string]()
	for _, c := range containers {
		for i := range c.VolumeMounts {
			names.Insert(c.VolumeMounts[i].Name)
		}
	}
	return names
}
