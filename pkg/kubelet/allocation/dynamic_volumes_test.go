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

package allocation

import (
	"testing"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func secretVolume(name, secret string) v1.Volume {
	return v1.Volume{Name: name, VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: secret}}}
}

func TestEphemeralContainersWaitForTheirVolumes(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	allocated := runningPod(container("main", "image", ""))
	allocated.Spec.Volumes = []v1.Volume{secretVolume("unchanged", "a"), secretVolume("reused", "a")}
	desired := allocated.DeepCopy()
	desired.Spec.Volumes = []v1.Volume{secretVolume("unchanged", "a"), secretVolume("reused", "b"), secretVolume("added", "a")}
	for _, volume := range desired.Spec.Volumes {
		desired.Spec.EphemeralContainers = append(desired.Spec.EphemeralContainers, v1.EphemeralContainer{
			EphemeralContainerCommon: v1.EphemeralContainerCommon{Name: volume.Name, VolumeMounts: []v1.VolumeMount{{Name: volume.Name}}},
		})
	}

	got := applyAllocation(allocated, desired)

	assert.Equal(t, allocated.Spec.Volumes, got.Spec.Volumes)
	assert.Equal(t, desired.Spec.EphemeralContainers[:1], got.Spec.EphemeralContainers)
}

func TestVolumeResizesAreMatchedByName(t *testing.T) {
	memory := func(size string) v1.Volume {
		return v1.Volume{Name: "memory", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory, SizeLimit: new(resource.MustParse(size))}}}
	}
	pod := func(volumes ...v1.Volume) *v1.Pod { return &v1.Pod{Spec: v1.PodSpec{Volumes: volumes}} }
	allocated := pod(memory("1Mi"))
	secret := secretVolume("secret", "a")
	assert.False(t, IsMemoryBackedVolumeResizeRequested(pod(secret), allocated))
	assert.False(t, IsMemoryBackedVolumeResizeRequested(pod(secret, memory("1Mi")), allocated))
	assert.True(t, IsMemoryBackedVolumeResizeRequested(pod(secret, memory("2Mi")), allocated))
}
