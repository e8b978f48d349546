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

package kuberuntime

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

type fakeRetainedContainers struct {
	kubecontainer.RuntimeHelper
	pod      *v1.Pod
	retained []*kubecontainer.Status
}

func (f *fakeRetainedContainers) GetRemovedContainers(types.UID) (_ *v1.Pod, retained, unretained []*kubecontainer.Status) {
	return f.pod, f.retained, nil
}

func TestEvictRetainedContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		policy   kubecontainer.GCPolicy
		evictAll bool
		want     []string
	}{
		"no limit":         {kubecontainer.GCPolicy{MaxContainers: -1}, false, []string{"dead", "recent", "old"}},
		"within the limit": {kubecontainer.GCPolicy{MaxContainers: 3}, false, []string{"dead", "recent", "old"}},
		"over the limit":   {kubecontainer.GCPolicy{MaxContainers: 2}, false, []string{"dead", "recent"}},
		"disk pressure":    {kubecontainer.GCPolicy{MaxContainers: -1}, true, []string{"dead"}},
		"minimum age":      {kubecontainer.GCPolicy{MaxContainers: -1, MinAge: 90 * time.Minute}, true, []string{"dead", "recent"}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			_, containers := makeAndSetFakePod(tCtx, m, runtime, makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "dead"}, {Name: "recent"}, {Name: "old"}}))
			helper := &fakeRetainedContainers{RuntimeHelper: m.runtimeHelper, pod: &v1.Pod{}}
			units := containersByEvictUnit{}
			for i, c := range containers {
				units[evictUnit{uid: "uid", name: c.Metadata.Name}] = []containerGCInfo{{id: c.Id}}
				if i > 0 {
					helper.retained = append(helper.retained, &kubecontainer.Status{ID: kubecontainer.ContainerID{ID: c.Id}, FinishedAt: time.Now().Add(-time.Duration(i) * time.Hour)})
				}
			}
			m.runtimeHelper = helper
			tc.policy.MaxPerPodContainer = 1
			m.containerGC.evictRemovedContainers(tCtx, tc.policy, tc.evictAll, units)
			var remaining []string
			for _, c := range runtime.Containers {
				remaining = append(remaining, c.Metadata.Name)
			}
			assert.ElementsMatch(t, tc.want, remaining)
			assert.Len(t, units, len(tc.want))
		})
	}
}

func TestEvictRetainedContainersOverStorageLimit(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	const mebibyte = 1 << 20
	for name, tc := range map[string]struct {
		limit string
		// layers and logs are in MiB, by container. The containers exited in the order c, b, a.
		layers, logs map[string]int
		want         []string
	}{
		"no limit":                {"", map[string]int{"a": 50, "b": 50, "c": 50}, nil, []string{"a", "b", "c"}},
		"within the limit":        {"10Mi", map[string]int{"a": 3, "b": 3, "c": 3}, nil, []string{"a", "b", "c"}},
		"over the limit together": {"10Mi", map[string]int{"a": 4, "b": 4, "c": 4}, nil, []string{"a", "b"}},
		"one is over the limit":   {"10Mi", map[string]int{"a": 12, "b": 4, "c": 4}, nil, []string{"b", "c"}},
		"logs count":              {"10Mi", map[string]int{"a": 3, "b": 3, "c": 3}, map[string]int{"a": 2}, []string{"a", "b"}},
		"no statistics":           {"10Mi", nil, nil, []string{"a", "b", "c"}},
		"only logs are known":     {"10Mi", nil, map[string]int{"a": 4, "b": 4, "c": 4}, []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}, {Name: "b"}, {Name: "c"}})
			if tc.limit != "" {
				pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse(tc.limit)}
			}
			_, containers := makeAndSetFakePod(tCtx, m, runtime, pod)
			helper := &fakeRetainedContainers{RuntimeHelper: m.runtimeHelper, pod: pod}
			units := containersByEvictUnit{}
			m.runtimeHelper = helper
			m.podLogsDirectory = t.TempDir()
			var stats []*runtimeapi.ContainerStats
			for _, c := range containers {
				name := c.Metadata.Name
				units[evictUnit{uid: "uid", name: name}] = []containerGCInfo{{id: c.Id}}
				helper.retained = append(helper.retained, &kubecontainer.Status{Name: name, ID: kubecontainer.ContainerID{ID: c.Id}})
				if size, ok := tc.layers[name]; ok {
					stats = append(stats, &runtimeapi.ContainerStats{
						Attributes:    &runtimeapi.ContainerAttributes{Id: c.Id},
						WritableLayer: &runtimeapi.FilesystemUsage{UsedBytes: &runtimeapi.UInt64Value{Value: uint64(size * mebibyte)}},
					})
				}
				dir := BuildContainerLogsDirectory(m.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, name)
				require.NoError(t, os.MkdirAll(dir, 0o750))
				require.NoError(t, os.WriteFile(filepath.Join(dir, "0.log"), make([]byte, tc.logs[name]*mebibyte), 0o600))
			}
			runtime.SetFakeContainerStats(stats)

			m.containerGC.evictRemovedContainers(tCtx, kubecontainer.GCPolicy{MaxContainers: -1, MaxPerPodContainer: 1}, false, units)

			var remaining []string
			for _, c := range runtime.Containers {
				remaining = append(remaining, c.Metadata.Name)
			}
			assert.ElementsMatch(t, tc.want, remaining)
		})
	}
}

// statsRecorder collects the containers whose statistics are requested.
type statsRecorder struct {
	internalapi.RuntimeService
	ids []string
}

func (r *statsRecorder) ListContainerStats(ctx context.Context, filter *runtimeapi.ContainerStatsFilter) ([]*runtimeapi.ContainerStats, error) {
	selected, err := r.ListContainers(ctx, &runtimeapi.ContainerFilter{Id: filter.Id, PodSandboxId: filter.PodSandboxId, LabelSelector: filter.LabelSelector})
	for _, c := range selected {
		r.ids = append(r.ids, c.Id)
	}
	return nil, err
}

// In CRI-O, the statistics of a stopping container block every deletion on the node.
func TestStorageLimitMeasuresOnlyRetainedContainers(t *testing.T) {
	tCtx := ktesting.Init(t)
	runtime, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "retained"}, {Name: "stopping"}})
	pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse("1Gi")}
	_, containers := makeAndSetFakePod(tCtx, m, runtime, pod)
	recorder := &statsRecorder{RuntimeService: runtime}
	m.containerGC.client = recorder

	m.containerGC.fitToStorageLimit(tCtx, pod, []*kubecontainer.Status{{Name: "retained", ID: kubecontainer.ContainerID{ID: containers[0].Id}}})

	assert.Equal(t, []string{containers[0].Id}, recorder.ids)
}
