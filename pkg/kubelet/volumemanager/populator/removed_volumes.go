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

package populator

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/cache"
)

// WasRemoved returns true if the volume was removed from the pod through pods/dynamic.
func WasRemoved(pod *v1.Pod, volume cache.VolumeToMount) bool {
	if volume.VolumeSpec == nil || volume.VolumeSpec.Volume == nil || !kubecontainer.AllocatesPodSpec(pod) {
		return false
	}
	return podcontainers.IsNodeLocalEphemeral(volume.VolumeSpec.Volume) && podcontainers.FindVolume(pod.Spec.Volumes, volume.VolumeSpec.Name()) == nil
}
