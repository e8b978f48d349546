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

package podcertificate

import (
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
)

// forgetRemovedVolumes deletes the credentials of the volumes that are no longer in the allocated
// pod. A later volume with the same name must get its own.
func (m *IssuingManager) forgetRemovedVolumes(pod *corev1.Pod) {
	m.lock.Lock()
	defer m.lock.Unlock()
	maps.DeleteFunc(m.credStore, func(key projectionKey, _ *projectionRecord) bool {
		return key.PodUID == string(pod.UID) && podcontainers.FindVolume(pod.Spec.Volumes, key.VolumeName) == nil
	})
}
