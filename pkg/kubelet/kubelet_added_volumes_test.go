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
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager"
	"k8s.io/kubernetes/pkg/volume"
	"k8s.io/kubernetes/pkg/volume/projected"
	volumetest "k8s.io/kubernetes/pkg/volume/testing"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
	volumetypes "k8s.io/kubernetes/pkg/volume/util/types"
	"k8s.io/utils/ptr"
)

// If a volume that only an added container mounts exceeds the node's attach limit, the running
// containers must keep running.
func TestVolumeOverTheAttachLimitDoesNotFailARunningPod(t *testing.T) {
	main := &kubecontainer.Status{Name: "main", State: kubecontainer.ContainerStateRunning}
	for name, tc := range map[string]struct {
		gateDisabled bool
		inRuntime    []*kubecontainer.Status
		wantRejected bool
	}{
		"running pod":                {inRuntime: []*kubecontainer.Status{main}},
		"new pod":                    {wantRejected: true},
		"running pod, gate disabled": {gateDisabled: true, inRuntime: []*kubecontainer.Status{main}, wantRejected: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, !tc.gateDisabled)
			kl := testKubelet.kubelet
			kl.volumeManager = volumemanager.NewFakeVolumeManager(nil, 0, nil, true)
			pod := podOfContainers("main")
			pod.Generation = 2
			kl.podManager.SetPods([]*v1.Pod{pod})

			isTerminal, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, &kubecontainer.PodStatus{
				ID: pod.UID, ContainerStatuses: tc.inRuntime, ActiveContainerStatuses: tc.inRuntime,
			})

			assert.Equal(t, tc.wantRejected, isTerminal)
			assert.Equal(t, tc.wantRejected, err == nil, "a pod that is not rejected should return an error to be retried: %v", err)
			status, _ := kl.statusManager.GetPodStatus(pod.UID)
			assert.Equal(t, tc.wantRejected, status.Phase == v1.PodFailed, "phase %s", status.Phase)
		})
	}
}

// brokenVolumes is a volume manager that mounts all volumes except the one named "broken".
type brokenVolumes struct {
	volumemanager.VolumeManager
	waits int
}

func (v *brokenVolumes) WaitForAttachAndMount(_ context.Context, pod *v1.Pod) error {
	v.waits++
	if mounts, _, _ := volumeutil.GetPodVolumeNames(pod, false); mounts.Has("broken") {
		return errors.New("broken is not mounted")
	}
	return nil
}

func (v *brokenVolumes) GetMountedVolumesForPod(volumetypes.UniquePodName) kubecontainer.VolumeMap {
	return kubecontainer.VolumeMap{"data": {}}
}

func TestUnmountableVolumeBlocksOnlyAddedContainer(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	volumes := &brokenVolumes{VolumeManager: kl.volumeManager}
	kl.volumeManager = volumes
	containers := []v1.Container{
		{Name: "main", VolumeMounts: []v1.VolumeMount{{Name: "data"}}},
		{Name: "added", VolumeMounts: []v1.VolumeMount{{Name: "broken"}}},
	}
	pod := podWithUIDNameNsSpec("uid", "p", "ns", v1.PodSpec{NodeName: testKubeletHostname, RestartPolicy: v1.RestartPolicyAlways, Containers: containers})
	pod.Generation = 2
	pod.Spec.EphemeralContainers = []v1.EphemeralContainer{{EphemeralContainerCommon: v1.EphemeralContainerCommon{
		Name: "debugger", VolumeMounts: []v1.VolumeMount{{Name: "broken"}},
	}}}
	kl.podManager.SetPods([]*v1.Pod{pod})

	_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, statusOfMain())
	require.NoError(t, err, "sync of a pod that runs without the volume")
	_, _, err = kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, &kubecontainer.PodStatus{ID: "uid"})
	require.ErrorContains(t, err, "broken is not mounted", "sync of a pod that was created with the container")
	created := pod.DeepCopy()
	created.Spec.Containers = created.Spec.Containers[:1]
	for _, allocated := range []*v1.Pod{created, pod} {
		require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), allocated))
	}
	_, _, err = kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, &kubecontainer.PodStatus{ID: "uid"})
	require.NoError(t, err, "sync of a pod whose sandbox is recreated")

	volumes.waits = 0
	assert.ErrorContains(t, kl.waitForAddedContainerVolumes(tCtx, pod, &containers[1]), "broken is not mounted", "start of the added container")
	assert.Equal(t, 1, volumes.waits)
	assert.NoError(t, kl.waitForAddedContainerVolumes(tCtx, pod, &containers[0]), "restart of the existing container")
	assert.Equal(t, 1, volumes.waits, "the start should not wait for volumes that are already mounted")
}

// tokenVolumes is a volume manager that remounts a projected volume with a delay.
type tokenVolumes struct {
	volumemanager.VolumeManager
	mounter volume.Mounter
	next    []volume.Mounter
}

func (v *tokenVolumes) WaitForAttachAndMount(context.Context, *v1.Pod) error {
	v.mounter, v.next = v.next[0], v.next[1:]
	return nil
}

func (v *tokenVolumes) GetMountedVolumesForPod(volumetypes.UniquePodName) kubecontainer.VolumeMap {
	return kubecontainer.VolumeMap{"token": {Mounter: v.mounter}, "data": {}}
}

func TestAddedContainerWaitsUntilItsUserCanReadTheToken(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	plugin := projected.ProbeVolumePlugins()[0]
	require.NoError(t, plugin.Init(volumetest.NewFakeKubeletVolumeHost(t, t.TempDir(), nil, nil)))
	token := v1.Volume{Name: "token", VolumeSource: v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{}}}
	setUpFor := func(pod *v1.Pod) volume.Mounter {
		mounter, err := plugin.NewMounter(volume.NewSpecFromVolume(&token), pod)
		require.NoError(t, err)
		return mounter
	}
	pod := podOfContainers("main")
	pod.Spec.Volumes = []v1.Volume{token}
	pod.Spec.Containers[0].SecurityContext = &v1.SecurityContext{RunAsUser: ptr.To[int64](1000)}
	changed := pod.DeepCopy()
	for _, user := range []int64{1000, 2000} {
		changed.Spec.Containers = append(changed.Spec.Containers, v1.Container{
			Name: fmt.Sprint("added-", user), SecurityContext: &v1.SecurityContext{RunAsUser: &user},
			VolumeMounts: []v1.VolumeMount{{Name: "token"}},
		})
	}
	nested := &changed.Spec.Containers[1]
	nested.VolumeMounts = []v1.VolumeMount{{Name: "token", MountPath: "/token"}, {Name: "data", MountPath: "/token/data"}}
	before, after := setUpFor(pod), setUpFor(changed)
	volumes := &tokenVolumes{VolumeManager: kl.volumeManager, mounter: before, next: []volume.Mounter{before, after}}
	kl.volumeManager = volumes

	require.NoError(t, kl.waitForAddedContainerVolumes(tCtx, changed, &changed.Spec.Containers[2]))

	assert.Same(t, after, volumes.mounter, "the container should wait until the volume is set up for its user")
	require.NoError(t, kl.waitForAddedContainerVolumes(tCtx, changed, &changed.Spec.Containers[2]), "a second start should not wait")

	require.NoError(t, kl.waitForAddedContainerVolumes(tCtx, changed, nested))
	assert.DirExists(t, filepath.Join(after.GetPath(), "data"), "the kubelet should create the mount point inside the read-only volume")
}
