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

package state

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
)

// releasedStateDir has the checkpoints that PodCheckpointState wrote for releasedAllocation in the
// release dynamic.1. The releases dynamic.2 and dynamic.3 write the same bytes. Never regenerate
// them: nodes have such files when they are upgraded.
const releasedStateDir = "testdata/dynamic.1"

const releasedPodUID types.UID = "5e0f6c1a-7d1b-4c55-9a43-0b6f2f1d8e27"

// releasedAllocation sets every field that the released PodResourceInfo has.
func releasedAllocation() PodResourceInfo {
	resources := func(request, limit string) v1.ResourceRequirements {
		return v1.ResourceRequirements{
			Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(request)},
			Limits:   v1.ResourceList{v1.ResourceMemory: resource.MustParse(limit)},
		}
	}
	original := resources("100m", "64Mi")
	added := resources("250m", "128Mi")
	added.Claims = []v1.ResourceClaim{{Name: "gpus", Request: "first"}}
	podLevel := resources("1", "1Gi")
	sizeLimit := resource.MustParse("16Mi")
	return PodResourceInfo{
		ContainerResources:   map[string]v1.ResourceRequirements{"main": original, "task": added},
		PodLevelResources:    &podLevel,
		EmptyDirVolumeLimits: map[string]*resource.Quantity{"scratch": &sizeLimit},
		SpecAllocation: SpecAllocation{
			AllocatedSpec: &v1.PodSpec{
				Resources:      &podLevel,
				InitContainers: []v1.Container{{Name: "init", Image: "init:1"}},
				Containers: []v1.Container{
					{Name: "main", Image: "main:1", Resources: original},
					{Name: "task", Image: "task:1", Resources: added, Command: []string{"sh", "-c", "a && b"}, VolumeMounts: []v1.VolumeMount{{Name: "scratch", MountPath: "/scratch"}}},
				},
				Volumes: []v1.Volume{{Name: "scratch", VolumeSource: v1.VolumeSource{EmptyDir: &v1.EmptyDirVolumeSource{Medium: v1.StorageMediumMemory, SizeLimit: &sizeLimit}}}},
			},
			ContainerGenerations: map[string]int64{"task": 7},
			ReadinessExempt:      []string{"task"},
			Dynamic:              true,
		},
	}
}

func TestReleasedCheckpoints(t *testing.T) {
	// Opening the state rewrites the shared checkpoint.
	copyState := func(t *testing.T) string {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(releasedStateDir)))
		return dir
	}
	whole := releasedAllocation()
	shared := PodResourceInfo{
		ContainerResources:   whole.ContainerResources,
		PodLevelResources:    whole.PodLevelResources,
		EmptyDirVolumeLimits: whole.EmptyDirVolumeLimits,
	}

	t.Run("both checkpoints", func(t *testing.T) {
		requirePods(t, openPodState(t, copyState(t)), PodResourceInfoMap{releasedPodUID: whole})
	})
	t.Run("only the per-pod checkpoint", func(t *testing.T) {
		dir := copyState(t)
		require.NoError(t, os.Remove(filepath.Join(dir, sharedName)))
		requirePods(t, openPodState(t, dir), PodResourceInfoMap{releasedPodUID: whole})
	})
	t.Run("only the shared checkpoint", func(t *testing.T) {
		dir := copyState(t)
		require.NoError(t, os.Remove(podFile(dir, releasedPodUID)))
		requirePods(t, openPodState(t, dir), PodResourceInfoMap{releasedPodUID: shared})
	})
	t.Run("feature gates disabled", func(t *testing.T) {
		requirePods(t, withoutFeature(t, copyState(t)), PodResourceInfoMap{releasedPodUID: shared})
	})
}
