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
	goruntime "runtime"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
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

func memoryVolume(size string) v1.Volume {
	return v1.Volume{Name: "memory", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory, SizeLimit: new(resource.MustParse(size))}}}
}

func TestReusedVolumeNameIsNotAResize(t *testing.T) {
	if goruntime.GOOS == "windows" {
		t.Skip("resize is not supported on Windows")
	}
	featurestesting.SetDynamicContainersDuringTest(t, true)
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	for phase, wantSize := range map[v1.VolumeHostPhase]string{v1.VolumeHostPhasePending: "2Mi", v1.VolumeHostPhaseHostMounted: "1Mi"} {
		logger, tCtx := ktesting.NewTestContext(t)
		initial := runningPod(container("main", "image", ""))
		initial.Spec.Volumes = []v1.Volume{memoryVolume("1Mi")}
		pod := initial.DeepCopy()
		m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)
		require.NoError(t, m.SetAllocatedResources(logger, initial))

		pod.Spec.Volumes = []v1.Volume{memoryVolume("2Mi")}
		pod.Status.VolumeStatuses = []v1.PodVolumeStatus{{Name: "memory", HostPhase: phase}}
		m.PushPendingResize(logger, pod.UID)
		m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)

		allocated, _ := m.UpdatePodFromAllocation(pod)
		assert.Equal(t, wantSize, allocated.Spec.Volumes[0].EmptyDir.SizeLimit.String(), "size of a volume that is %s", phase)
	}
}

func TestVolumeResizesAreMatchedByName(t *testing.T) {
	pod := func(volumes ...v1.Volume) *v1.Pod { return &v1.Pod{Spec: v1.PodSpec{Volumes: volumes}} }
	allocated := pod(memoryVolume("1Mi"))
	secret := secretVolume("secret", "a")
	assert.False(t, IsMemoryBackedVolumeResizeRequested(pod(secret), allocated))
	assert.False(t, IsMemoryBackedVolumeResizeRequested(pod(secret, memoryVolume("1Mi")), allocated))
	assert.True(t, IsMemoryBackedVolumeResizeRequested(pod(secret, memoryVolume("2Mi")), allocated))
}
