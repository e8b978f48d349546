//go:build linux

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

package util_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/volume"
	"k8s.io/kubernetes/pkg/volume/configmap"
	"k8s.io/kubernetes/pkg/volume/downwardapi"
	"k8s.io/kubernetes/pkg/volume/emptydir"
	"k8s.io/kubernetes/pkg/volume/projected"
	"k8s.io/kubernetes/pkg/volume/secret"
	volumetest "k8s.io/kubernetes/pkg/volume/testing"
)

type kubeletHost interface {
	volume.VolumeHost
	volume.KubeletVolumeHost
}

// dynamicHost has one pod, whose first container is the only original one.
type dynamicHost struct {
	kubeletHost
	pod     *v1.Pod
	dynamic bool
	token   string
}

func (h *dynamicHost) IsDynamicPod(types.UID) bool { return h.dynamic }

func (h *dynamicHost) OriginalContainers(types.UID) []v1.Container { return h.pod.Spec.Containers[:1] }

func (h *dynamicHost) GetServiceAccountTokenFunc() func(_, _ string, _ *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
	return func(_, _ string, _ *authenticationv1.TokenRequest) (*authenticationv1.TokenRequest, error) {
		return &authenticationv1.TokenRequest{Status: authenticationv1.TokenRequestStatus{Token: h.token}}, nil
	}
}

// newMounter returns the mounter of the volume "v" in a pod with these containers.
func newMounter(t *testing.T, probe func() []volume.VolumePlugin, source v1.VolumeSource, dynamic bool, containers ...v1.Container) (volume.Mounter, *dynamicHost) {
	meta := metav1.ObjectMeta{Namespace: "ns", Name: "name", UID: "uid"}
	client := fake.NewClientset(&v1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"key": "name"}}, &v1.Secret{ObjectMeta: meta, Data: map[string][]byte{"key": []byte("name")}})
	host := &dynamicHost{
		kubeletHost: volumetest.NewFakeKubeletVolumeHost(t, t.TempDir(), client, emptydir.ProbeVolumePlugins()),
		pod:         &v1.Pod{ObjectMeta: meta, Spec: v1.PodSpec{Containers: append(containers, v1.Container{})}},
		dynamic:     dynamic,
	}
	plugin := probe()[0]
	require.NoError(t, plugin.Init(host))
	mounter, err := plugin.NewMounter(volume.NewSpecFromVolume(&v1.Volume{Name: "v", VolumeSource: source}), host.pod)
	require.NoError(t, err)
	return mounter, host
}

// forEachAtomicWriterPlugin calls f with volumes that have the file "key".
func forEachAtomicWriterPlugin(t *testing.T, f func(*testing.T, func() []volume.VolumePlugin, v1.VolumeSource)) {
	mode := new(int32(0644))
	name := v1.LocalObjectReference{Name: "name"}
	t.Run("configMap", func(t *testing.T) {
		f(t, configmap.ProbeVolumePlugins, v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{DefaultMode: mode, LocalObjectReference: name}})
	})
	t.Run("secret", func(t *testing.T) {
		f(t, secret.ProbeVolumePlugins, v1.VolumeSource{Secret: &v1.SecretVolumeSource{DefaultMode: mode, SecretName: name.Name}})
	})
	t.Run("downwardAPI", func(t *testing.T) {
		items := []v1.DownwardAPIVolumeFile{{Path: "key", FieldRef: &v1.ObjectFieldSelector{FieldPath: "metadata.name"}}}
		f(t, downwardapi.ProbeVolumePlugins, v1.VolumeSource{DownwardAPI: &v1.DownwardAPIVolumeSource{DefaultMode: mode, Items: items}})
	})
	t.Run("projected", func(t *testing.T) {
		sources := []v1.VolumeProjection{{Secret: &v1.SecretProjection{LocalObjectReference: name}}}
		f(t, projected.ProbeVolumePlugins, v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{DefaultMode: mode, Sources: sources}})
	})
}

func TestPluginsIgnoreMountsOfAddedContainers(t *testing.T) {
	original := v1.Container{VolumeMounts: []v1.VolumeMount{{Name: "v", MountPath: "/v"}, {Name: "other", MountPath: "/v/original"}}}
	forEachAtomicWriterPlugin(t, func(t *testing.T, probe func() []volume.VolumePlugin, source v1.VolumeSource) {
		for _, mounts := range [][]v1.VolumeMount{
			{{Name: "v", MountPath: "/v"}, {Name: "other", MountPath: "/v/..data/x"}},
			{{Name: "v", MountPath: "../s"}},
		} {
			mounter, _ := newMounter(t, probe, source, true, original, v1.Container{VolumeMounts: mounts})
			require.NoError(t, mounter.SetUp(volume.MounterArgs{}), "mounts: %v", mounts)
			assert.FileExists(t, filepath.Join(mounter.GetPath(), "key"))
			assert.DirExists(t, filepath.Join(mounter.GetPath(), "original"))

			mounter, _ = newMounter(t, probe, source, false, original, v1.Container{VolumeMounts: mounts})
			require.Error(t, mounter.SetUp(volume.MounterArgs{}), "a pod that was created with mounts %v must fail as upstream", mounts)
		}
	})
}

func TestFailedRefreshKeepsVolume(t *testing.T) {
	forEachAtomicWriterPlugin(t, func(t *testing.T, probe func() []volume.VolumePlugin, source v1.VolumeSource) {
		for name, tc := range map[string]struct {
			dynamic, wantVolume bool
			args                volume.MounterArgs
		}{
			"refresh":                 {dynamic: true, args: volume.MounterArgs{IsRemount: true}, wantVolume: true},
			"after a kubelet restart": {dynamic: true, args: volume.MounterArgs{ReconstructedVolume: true}, wantVolume: true},
			"first mount":             {dynamic: true},
			"refresh in another pod":  {args: volume.MounterArgs{IsRemount: true}},
		} {
			t.Run(name, func(t *testing.T) {
				mounter, _ := newMounter(t, probe, source, tc.dynamic)
				dir := mounter.GetPath()
				require.NoError(t, mounter.SetUp(volume.MounterArgs{}))
				// The content is stale, and a crash has interrupted an earlier refresh.
				require.NoError(t, os.WriteFile(filepath.Join(dir, "key"), []byte("stale"), 0644))
				require.NoError(t, os.Mkdir(filepath.Join(dir, "..2020_01_02_03_04_05.678"), 0755))
				require.NoError(t, os.Symlink("..2020_01_02_03_04_05.678", filepath.Join(dir, "..data_tmp")))

				require.Error(t, mounter.SetUp(tc.args))

				if !tc.wantVolume {
					assert.NoDirExists(t, dir)
					return
				}
				data, err := os.ReadFile(filepath.Join(dir, "key"))
				require.NoError(t, err)
				assert.Equal(t, "stale", string(data))
				entries, _ := os.ReadDir(dir)
				assert.Len(t, entries, 3, "want only the key, the data link and its target")
				require.NoError(t, mounter.SetUp(tc.args), "next refresh")
			})
		}
	})
}

func TestFailedMountLeavesNoDirectory(t *testing.T) {
	for _, dynamic := range []bool{true, false} {
		mounter, _ := newMounter(t, emptydir.ProbeVolumePlugins, v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumHugePages}}, dynamic)
		require.Error(t, mounter.SetUp(volume.MounterArgs{}))
		_, err := os.Stat(mounter.GetPath())
		assert.Equal(t, dynamic, os.IsNotExist(err), "the directory was deleted")
	}
}

func TestRenewedTokenKeepsOwner(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("changing file ownership requires root")
	}
	sources := []v1.VolumeProjection{{ServiceAccountToken: &v1.ServiceAccountTokenProjection{Path: "token"}}}
	for dynamic, want := range map[bool]uint32{true: 1000, false: 0} {
		mounter, host := newMounter(t, projected.ProbeVolumePlugins, v1.VolumeSource{Projected: &v1.ProjectedVolumeSource{DefaultMode: new(int32(0400)), Sources: sources}}, dynamic)
		require.NoError(t, mounter.SetUp(volume.MounterArgs{FsUser: new(int64(1000))}))

		// The pod now has a container with another user.
		host.token = "renewed"
		require.NoError(t, mounter.SetUp(volume.MounterArgs{IsRemount: true}))

		info, err := os.Stat(filepath.Join(mounter.GetPath(), "token"))
		require.NoError(t, err)
		assert.Equal(t, want, info.Sys().(*syscall.Stat_t).Uid, "owner")
		assert.Equal(t, os.FileMode(0400), info.Mode())
	}
}
