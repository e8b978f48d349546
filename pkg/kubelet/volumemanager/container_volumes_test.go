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

package volumemanager

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/cache"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/populator"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/reconciler"
	"k8s.io/kubernetes/pkg/volume"
	"k8s.io/kubernetes/pkg/volume/util/nestedpendingoperations"
	"k8s.io/kubernetes/pkg/volume/util/operationexecutor"
	volumetypes "k8s.io/kubernetes/pkg/volume/util/types"
)

// fakeRemounter is a desired state with one volume, and an executor whose mounts take mountTime.
type fakeRemounter struct {
	cache.DesiredStateOfWorld
	operationexecutor.OperationExecutor
	volume    operationexecutor.VolumeToMount
	mountTime time.Duration
	mountErr  error
	busyUntil time.Time
	remounted []*v1.Pod
}

func (f *fakeRemounter) GetVolumesToMount() []cache.VolumeToMount {
	return []cache.VolumeToMount{{VolumeToMount: f.volume}}
}

func (f *fakeRemounter) IsOperationPending(v1.UniqueVolumeName, volumetypes.UniquePodName, types.NodeName) bool {
	return time.Now().Before(f.busyUntil)
}

func (f *fakeRemounter) MountVolume(_ time.Duration, volume operationexecutor.VolumeToMount, _ operationexecutor.ActualStateOfWorldMounterUpdater, isRemount bool) error {
	if time.Now().Before(f.busyUntil) {
		// The key is an unexported type.
		return withZeroValue(nestedpendingoperations.NewAlreadyExistsError)
	}
	if f.mountErr == nil && isRemount {
		f.busyUntil, f.remounted = time.Now().Add(f.mountTime), append(f.remounted, volume.Pod)
	}
	return f.mountErr
}

func withZeroValue[T any](f func(T) error) error {
	var zero T
	return f(zero)
}

func TestRefreshVolumes(t *testing.T) {
	const mountTime = 10 * time.Millisecond
	withSource := func(source v1.VolumeSource) func(*fakeRemounter) {
		return func(f *fakeRemounter) { f.volume.VolumeSpec.Volume.VolumeSource = source }
	}
	for name, tc := range map[string]struct {
		change func(*fakeRemounter)
		// wantTime is zero if the volume must not be remounted.
		wantTime time.Duration
	}{
		"ConfigMap":             {func(*fakeRemounter) {}, mountTime},
		"Secret":                {withSource(v1.VolumeSource{Secret: &v1.SecretVolumeSource{}}), mountTime},
		"projected":             {withSource(v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{}}), mountTime},
		"downward API":          {withSource(v1.VolumeSource{DownwardAPI: &v1.DownwardAPIVolumeSource{}}), mountTime},
		"emptyDir":              {withSource(v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{}}), 0},
		"PersistentVolume":      {func(f *fakeRemounter) { f.volume.VolumeSpec.Volume = nil }, 0},
		"another pod":           {func(f *fakeRemounter) { f.volume.PodName = "other" }, 0},
		"another volume":        {func(f *fakeRemounter) { f.volume.OuterVolumeSpecNames = []string{"other"} }, 0},
		"older remount running": {func(f *fakeRemounter) { f.busyUntil = time.Now().Add(time.Second) }, time.Second + mountTime},
		"remount hangs":         {func(f *fakeRemounter) { f.mountTime = time.Hour }, refreshTimeout},
		"remount fails":         {func(f *fakeRemounter) { f.mountErr = errors.New("test error") }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &fakeRemounter{mountTime: mountTime, volume: operationexecutor.VolumeToMount{
					PodName:              "pod",
					Pod:                  &v1.Pod{},
					OuterVolumeSpecNames: []string{"config"},
					VolumeSpec:           volume.NewSpecFromVolume(&v1.Volume{VolumeSource: v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{}}}),
				}}
				tc.change(f)
				pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "pod"}}
				began := time.Now()
				vm := &volumeManager{desiredStateOfWorld: f, operationExecutor: f, syncedPods: &syncedPods{pods: map[types.UID]syncedPod{pod.UID: {pod: pod}}}}
				stale := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: pod.UID, Labels: map[string]string{"version": "old"}}}
				vm.RefreshVolumes(t.Context(), stale, sets.New("config"))
				assert.Equal(t, tc.wantTime, time.Since(began))
				if tc.wantTime == 0 {
					assert.Empty(t, f.remounted)
				} else {
					assert.Equal(t, []*v1.Pod{pod}, f.remounted, "the volume should be remounted once, with the pod of the last sync")
				}
			})
		})
	}
}

// slowVolume is a desired state with the volume "slow", and a populator that fails for all others.
type slowVolume struct {
	cache.DesiredStateOfWorld
	populator.DesiredStateOfWorldPopulator
}

func (slowVolume) ReprocessPod(volumetypes.UniquePodName) {}

func (slowVolume) Trigger() {}

func (slowVolume) PopPodErrors(volumetypes.UniquePodName) []string {
	return []string{"PVC is not bound"}
}

func (slowVolume) GetVolumeNamesForPod(volumetypes.UniquePodName) map[string]v1.UniqueVolumeName {
	return map[string]v1.UniqueVolumeName{"slow": "slow"}
}

func (slowVolume) GetVolumesToMount() []cache.VolumeToMount {
	return []cache.VolumeToMount{{VolumeToMount: operationexecutor.VolumeToMount{OuterVolumeSpecNames: []string{"slow"}}}}
}

type idleReconciler struct{ reconciler.Reconciler }

func (idleReconciler) Trigger() {}

// delayedMounts is an actual state in which every volume is mounted from mountedAt on.
type delayedMounts struct {
	cache.ActualStateOfWorld
	mountedAt time.Time
}

func (d delayedMounts) GetMountedVolumeForPod(volumetypes.UniquePodName, v1.UniqueVolumeName) (cache.MountedVolume, bool) {
	return cache.MountedVolume{}, time.Now().After(d.mountedAt)
}

func TestWaitForVolumesIgnoresOtherVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mountedAt := time.Now().Add(time.Minute)
		vm := &volumeManager{desiredStateOfWorld: slowVolume{}, desiredStateOfWorldPopulator: slowVolume{}, reconciler: idleReconciler{}, actualStateOfWorld: delayedMounts{mountedAt: mountedAt}}
		require.EqualError(t, vm.WaitForVolumes(t.Context(), &v1.Pod{}, sets.New("claim")), "unmounted volumes=[claim]: PVC is not bound")
		require.NoError(t, vm.WaitForVolumes(t.Context(), &v1.Pod{}, sets.New("slow")))
		assert.WithinDuration(t, mountedAt, time.Now(), time.Second)
	})
}
