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

package kubelet

import (
	"testing"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager"
	volumetesting "k8s.io/kubernetes/pkg/volume/testing"
	volumetypes "k8s.io/kubernetes/pkg/volume/util/types"
)

// namedVolumes is a volume manager in which the name of a volume determines its state.
type namedVolumes struct {
	volumemanager.VolumeManager
}

func (namedVolumes) GetMountedVolumesForPod(volumetypes.UniquePodName) kubecontainer.VolumeMap {
	mounted := kubecontainer.VolumeInfo{Mounter: &volumetesting.FakeVolume{}}
	return kubecontainer.VolumeMap{"host-path": mounted, "image": mounted, "mounted": mounted, "mounted-unused": mounted}
}

func (namedVolumes) MayHaveVolume(_ *v1.Pod, name string) bool {
	return name == "removed"
}

func TestVolumeStatuses(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.volumeManager = namedVolumes{}
	emptyDir := v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}
	add := func(pod *v1.Pod, name string, source v1.VolumeSource) {
		pod.Spec.Volumes = append(pod.Spec.Volumes, v1.Volume{Name: name, VolumeSource: source})
		pod.Spec.Containers[0].VolumeMounts = append(pod.Spec.Containers[0].VolumeMounts, v1.VolumeMount{Name: name})
	}
	pod := podOfContainers("main")
	pod.Spec.Volumes = []v1.Volume{{Name: "unused", VolumeSource: emptyDir}, {Name: "mounted-unused", VolumeSource: emptyDir}}
	add(pod, "mounted", emptyDir)
	add(pod, "reconstructed", emptyDir)
	add(pod, "image", v1.VolumeSource{Image: &v1.ImageVolumeSource{}})
	add(pod, "host-path", v1.VolumeSource{HostPath: &v1.HostPathVolumeSource{}})
	desired := pod.DeepCopy()
	add(desired, "unallocated", emptyDir)
	kl.podManager.SetPods([]*v1.Pod{desired})
	var previous []v1.PodVolumeStatus
	for _, name := range []string{"reconstructed", "removed", "unmounted"} {
		previous = append(previous, v1.PodVolumeStatus{Name: name, HostPhase: v1.VolumeHostPhaseHostMounted})
	}

	assert.Empty(t, kl.volumeStatuses(pod, &v1.PodStatus{}, previous, false), "with the feature gate disabled")
	featurestesting.SetDynamicVolumesDuringTest(t, true)
	assert.Empty(t, kl.volumeStatuses(pod, &v1.PodStatus{}, previous, true), "in a terminal pod")
	assert.Equal(t, []v1.PodVolumeStatus{
		{Name: "image", HostPhase: v1.VolumeHostPhasePending},
		{Name: "mounted", HostPhase: v1.VolumeHostPhaseHostMounted},
		{Name: "mounted-unused", HostPhase: v1.VolumeHostPhaseHostMounted},
		{Name: "reconstructed", HostPhase: v1.VolumeHostPhaseHostMounted},
		{Name: "removed", HostPhase: v1.VolumeHostPhaseUnmounting},
		{Name: "unallocated", HostPhase: v1.VolumeHostPhasePending},
	}, kl.volumeStatuses(pod, &v1.PodStatus{}, previous, false))
}
