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

package util

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

// writeKeys writes files whose content is their path.
func writeKeys(t *testing.T, dir string, paths ...string) {
	t.Helper()
	payload := map[string]FileProjection{}
	for _, path := range paths {
		payload[path] = FileProjection{Data: []byte(path), Mode: 0644}
	}
	writer, err := NewAtomicWriter(dir, "test")
	require.NoError(t, err)
	require.NoError(t, writer.Write(payload, nil))
}

// nestedContainer mounts the volume "config" at /cfg, and another volume at each path.
func nestedContainer(paths ...string) *v1.Container {
	c := &v1.Container{Name: "w", VolumeMounts: []v1.VolumeMount{{Name: "config", MountPath: "/cfg"}}}
	for _, path := range paths {
		c.VolumeMounts = append(c.VolumeMounts, v1.VolumeMount{Name: "other", MountPath: path})
	}
	return c
}

func TestMakeAddedMountpoints(t *testing.T) {
	withSubPath := nestedContainer("/cfg/x")
	withMessage := nestedContainer()
	relative := nestedContainer("cfg/x/")
	withSubPath.VolumeMounts[0].SubPath = "dir"
	withMessage.TerminationMessagePath = "/cfg/x"
	relative.VolumeMounts[0].MountPath = "../cfg"
	for name, tc := range map[string]struct {
		container *v1.Container
		want      []string
		wantErr   string
	}{
		"not nested":          {container: nestedContainer("/cfg2/x", "/cfg/../x", "/")},
		"nested":              {container: nestedContainer("/cfg/a/b", "/cfg/a/c"), want: []string{"a", "a/b", "a/c"}},
		"nested twice":        {container: nestedContainer("/cfg/a/b", "/cfg/a"), want: []string{"a"}},
		"relative paths":      {container: relative, want: []string{"x"}},
		"at a file":           {container: nestedContainer("/cfg/key"), wantErr: `volumeMounts[1].mountPath "/cfg/key"`},
		"in a directory":      {container: nestedContainer("/cfg/dir/x"), wantErr: `the volume has content at "dir"`},
		"in the data link":    {container: nestedContainer("/cfg/..data/x"), wantErr: "reserved"},
		"at the next link":    {container: nestedContainer("/cfg/..data_tmp"), wantErr: "reserved"},
		"name is too long":    {container: nestedContainer("/cfg/" + strings.Repeat("x", 300)), wantErr: `volume "config": file name too long`},
		"in a subPath":        {container: withSubPath, wantErr: "subPath"},
		"termination message": {container: withMessage, wantErr: "terminationMessagePath"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			writeKeys(t, dir, "key", "dir/key")

			err := MakeAddedMountpoints(tc.container, map[string]string{"config": dir})

			if tc.wantErr == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tc.wantErr)
			}
			var got []string
			for _, path := range findAddedMountpoints(dir) {
				got = append(got, strings.TrimPrefix(path, dir+"/"))
			}
			assert.Equal(t, tc.want, got)
			assert.NoDirExists(t, filepath.Join(dir, "..data/x"))
			assert.NoDirExists(t, filepath.Join(dir, "..data/dir/x"))
		})
	}
}

func TestOnlyMountpointsOfAddedContainersAreRemoved(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	dir := t.TempDir()
	original := v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{*nestedContainer("/cfg/original")}}}
	require.NoError(t, MakeNestedMountpoints("config", dir, original))
	// This is the mode of a subPath in a tmpfs.
	require.NoError(t, os.Mkdir(filepath.Join(dir, "subpath"), 0777))
	require.NoError(t, os.Chmod(filepath.Join(dir, "subpath"), os.ModeSticky|0777))
	require.NoError(t, MakeAddedMountpoints(nestedContainer("/cfg/late/x", "/cfg/a/used", "/cfg/a/unused", "/cfg/original/x"), map[string]string{"config": dir}))

	writeKeys(t, dir, "late", "original", "subpath")
	data, err := os.ReadFile(filepath.Join(dir, "late"))
	require.NoError(t, err, "a mount point of an added container must not hide a key")
	assert.Equal(t, "late", string(data))

	RemoveUnusedMountpoints(klog.Background(), &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{*nestedContainer("/cfg/a/used")}}}, "config", dir)
	for _, path := range []string{"original", "subpath", "a/used"} {
		assert.DirExists(t, filepath.Join(dir, path))
	}
	for _, path := range []string{"original/x", "a/unused"} {
		assert.NoDirExists(t, filepath.Join(dir, path))
	}
}
