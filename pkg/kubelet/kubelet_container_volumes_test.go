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
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager"
	"k8s.io/kubernetes/pkg/volume"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
	"k8s.io/kubernetes/pkg/volume/util/hostutil"
	volumetypes "k8s.io/kubernetes/pkg/volume/util/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// brokenVolumes is a volume manager that mounts all volumes except the one named "broken".
type brokenVolumes struct {
	volumemanager.VolumeManager
	refreshed []string
	mounter   volume.Mounter
}

func (v *brokenVolumes) WaitForAttachAndMount(ctx context.Context, pod *v1.Pod) error {
	mounts, _, _ := volumeutil.GetPodVolumeNames(pod, false)
	return v.WaitForVolumes(ctx, pod, mounts)
}

func (v *brokenVolumes) WaitForVolumes(_ context.Context, _ *v1.Pod, names sets.Set[string]) error {
	if names.Has("broken") {
		return errors.New("broken is not mounted")
	}
	return nil
}

func (v *brokenVolumes) GetMountedVolumesForPod(volumetypes.UniquePodName) kubecontainer.VolumeMap {
	return kubecontainer.VolumeMap{"data": {Mounter: v.mounter}}
}

func (v *brokenVolumes) RefreshVolumes(_ context.Context, _ *v1.Pod, names sets.Set[string]) {
	v.refreshed = append(v.refreshed, sets.List(names)...)
}

func TestUnmountableVolumeBlocksOnlyItsContainers(t *testing.T) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	kl.volumeManager = &brokenVolumes{VolumeManager: kl.volumeManager}
	pod := podOfContainers("main", "added")
	pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "data"}}
	pod.Spec.Containers[1].VolumeMounts = []v1.VolumeMount{{Name: "broken"}}
	kl.podManager.SetPods([]*v1.Pod{pod})

	_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, statusOfMain())
	require.ErrorContains(t, err, "broken is not mounted", "sync of a pod that was created with the container")
	_, _, err = kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, asDynamic(pod, statusOfMain(), nil))
	require.NoError(t, err, "sync of a dynamic pod")
	require.NoError(t, kl.prepareContainerVolumes(tCtx, pod, &pod.Spec.Containers[0]))
	require.ErrorContains(t, kl.prepareContainerVolumes(tCtx, pod, &pod.Spec.Containers[1]), "broken is not mounted")
}

func TestVolumesAreRefreshedBeforeStart(t *testing.T) {
	for name, tc := range map[string]struct {
		gateDisabled, dynamic bool
		subPath               string
		want                  []string
	}{
		"dynamic pod":              {dynamic: true, want: []string{"data"}},
		"other pod":                {},
		"other pod with a subPath": {subPath: "key"},
		"gate disabled":            {gateDisabled: true, subPath: "key"},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, !tc.gateDisabled)
			kl := testKubelet.kubelet
			volumes := &brokenVolumes{VolumeManager: kl.volumeManager}
			kl.volumeManager = volumes
			pod := podOfContainers("main")
			pod.Spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: "data", SubPath: tc.subPath}}
			if tc.dynamic {
				allocateAll(tCtx, kl, podOfContainers("old"), pod)
			}

			require.NoError(t, kl.prepareContainerVolumes(tCtx, pod, &pod.Spec.Containers[0]))

			assert.Equal(t, tc.want, volumes.refreshed)
		})
	}
}

// newKubeletWithReadOnlyVolume also returns the directory of the volume, which is named "data".
func newKubeletWithReadOnlyVolume(t *testing.T) (ktesting.TContext, *Kubelet, string) {
	tCtx, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	mounter := &stubVolume{path: t.TempDir(), attributes: volume.Attributes{ReadOnly: true, Managed: true}}
	kl.volumeManager = &brokenVolumes{VolumeManager: kl.volumeManager, mounter: mounter}
	kl.hostutil = hostutil.NewHostUtil()
	kl.dnsConfigurer = createDNSConfigurer()
	return tCtx, kl, mounter.path
}

func TestMountsInReadOnlyVolumes(t *testing.T) {
	subPath := []v1.VolumeMount{{Name: "data", MountPath: "/app", SubPath: "late"}}
	for name, tc := range map[string]struct {
		plain, original, removed bool
		mounts                   []v1.VolumeMount
		wantErr                  string
	}{
		"missing subPath of an added container":     {mounts: subPath, wantErr: `subPath "late" of volumeMount "data"`},
		"missing subPath of a removed container":    {removed: true, mounts: subPath, wantErr: `subPath "late" of volumeMount "data"`},
		"missing subPath of an original container":  {original: true, mounts: subPath},
		"missing subPath in a pod without addition": {plain: true, mounts: subPath},
		"reserved mount point of an added container": {
			mounts:  []v1.VolumeMount{{Name: "data", MountPath: "/app"}, {Name: "data", MountPath: "/app/..data/x"}},
			wantErr: "volumeMounts[1].mountPath",
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, kl, _ := newKubeletWithReadOnlyVolume(t)
			first := podOfContainers("main")
			pod := podOfContainers("main", "w")
			pod.Generation = 2
			pod.Spec.Containers[1].VolumeMounts = tc.mounts
			pod.Spec.EnableServiceLinks = new(false)
			if tc.plain || tc.original {
				first = pod.DeepCopy()
			}
			if tc.original {
				first.Spec.Containers[0].Name = "old"
			}
			allocateAll(tCtx, kl, first, pod)
			if tc.removed {
				allocateAll(tCtx, kl, first)
			}

			_, _, err := kl.GenerateRunContainerOptions(tCtx, pod, &pod.Spec.Containers[1], "", nil, nil)

			if tc.wantErr == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.wantErr)
			}
		})
	}
}

func TestMountPointLastsUntilItsContainerHasStopped(t *testing.T) {
	tCtx, kl, dir := newKubeletWithReadOnlyVolume(t)
	without := podOfContainers("main")
	with := podOfContainers("main", "w")
	with.Generation = 2
	with.Spec.EnableServiceLinks = new(false)
	with.Spec.Containers[1].VolumeMounts = []v1.VolumeMount{{Name: "data", MountPath: "/app"}, {Name: "data", MountPath: "/app/cache"}}
	allocateAll(tCtx, kl, without, with)
	sync := func(pod *v1.Pod, state kubecontainer.State) {
		kl.prepareDynamicPodSync(tCtx, pod, asDynamic(pod, &kubecontainer.PodStatus{ContainerStatuses: []*kubecontainer.Status{{Name: "w", State: state}}}, nil))
	}
	mountPoint := filepath.Join(dir, "cache")

	_, _, err := kl.GenerateRunContainerOptions(tCtx, with, &with.Spec.Containers[1], "", nil, nil)
	require.NoError(t, err)
	sync(with, kubecontainer.ContainerStateExited)
	assert.DirExists(t, mountPoint, "the container is in the pod")
	sync(without, kubecontainer.ContainerStateRunning)
	assert.DirExists(t, mountPoint, "the container is terminating")
	sync(without, kubecontainer.ContainerStateExited)
	assert.NoDirExists(t, mountPoint, "the container has stopped")
}
