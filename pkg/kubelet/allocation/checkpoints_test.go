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
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	"k8s.io/kubernetes/pkg/kubelet/config"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestRunFlushesSharedCheckpoint(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(klog.NewContext(context.Background(), klog.Logger{}))
		logger := klog.FromContext(ctx)
		m := NewManager(dir, nil, nil, nil, func(types.UID) (*v1.Pod, bool) { return nil, false },
			config.NewSourcesReady(func(sets.Set[string]) bool { return false }), nil, logger)
		m.Run(ctx)
		synctest.Wait()
		require.NoError(t, m.SetAllocatedResources(logger, runningPod(container("main", "main:1", "1"))))
		time.Sleep(flushInterval)
		synctest.Wait()
		cancel()
		synctest.Wait()
	})

	old, err := state.NewStateCheckpoint(klog.Logger{}, dir, allocatedPodsStateFile)
	require.NoError(t, err)
	_, ok := old.GetContainerResources("uid", "main")
	assert.True(t, ok, "a kubelet without the feature should be able to read the allocation")
}

// After a kubelet restart, a running pod is readmitted with its allocated spec and keeps running,
// even if it has a pending update or a corrupt checkpoint.
func TestRestartWithPendingChange(t *testing.T) {
	initial := runningPod(container("main", "main:1", "1"), container("w", "w:1", "1"))
	desired := runningPod(container("main", "main:2", "30"), container("new", "new:1", "30"))
	desired.Generation = 2
	for name, tc := range map[string]struct {
		corrupt func(t *testing.T, dir string)
		want    []v1.Container
	}{
		"intact checkpoints": {want: initial.Spec.Containers},
		// Only the per-pod checkpoint stores the previous image and the removed container.
		"corrupt per-pod checkpoint": {
			corrupt: func(t *testing.T, dir string) {
				require.NoError(t, os.WriteFile(filepath.Join(dir, allocatedPodsStateFile+"_by_pod", "uid"), []byte("{"), 0o600))
			},
			want: []v1.Container{container("main", "main:2", "1")},
		},
		"corrupt shared checkpoint": {
			corrupt: func(t *testing.T, dir string) {
				require.NoError(t, os.WriteFile(filepath.Join(dir, allocatedPodsStateFile), nil, 0o600))
			},
			want: initial.Spec.Containers,
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := klog.NewContext(context.Background(), klog.Logger{})
			logger := klog.FromContext(tCtx)
			dir := t.TempDir()
			restart := func() *manager {
				pod := desired.DeepCopy()
				m := makeAllocationManager(t, &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"new": kubetypes.NoSwap, "w": kubetypes.NoSwap}}, []*v1.Pod{pod}, nil).(*manager)
				m.allocated = newStateImpl(logger, dir, allocatedPodsStateFile)
				return m
			}
			before := restart()
			require.NoError(t, before.SetAllocatedResources(logger, initial))
			require.NoError(t, before.allocated.(*state.PodCheckpointState).Flush())
			if tc.corrupt != nil {
				tc.corrupt(t, dir)
			}

			for _, when := range []string{"after a restart", "after a second restart"} {
				m := restart()
				ok, reason, message := m.AddPod(tCtx, nil, desired)
				require.True(t, ok, "%s: %s: %s", when, reason, message)
				m.PushPendingResize(logger, desired.UID)
				m.RetryPendingResizes(tCtx, TriggerReasonPodsAdded)

				allocatedPod, pending := m.UpdatePodFromAllocation(desired)
				assert.True(t, pending, "the update should be pending "+when)
				if diff := cmp.Diff(tc.want, allocatedPod.Spec.Containers); diff != "" {
					t.Errorf("allocated containers %s (-want +got):\n%s", when, diff)
				}
				assert.True(t, m.statusManager.IsPodResizeInfeasible(desired.UID), "a request for 60 CPUs should be infeasible on a node with 4")
			}
		})
	}
}

func TestAllocatedSpecSurvivesRestartAndRollback(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger, _ := ktesting.NewTestContext(t)
	dir := t.TempDir()
	open := func() *manager {
		return &manager{allocated: newStateImpl(logger, dir, allocatedPodsStateFile)}
	}
	allocated := runningPod(container("main", "main:1", "100m"), container("w", "w:1", "0.1"))
	m := open()
	require.NoError(t, m.SetAllocatedResources(logger, allocated))
	require.NoError(t, m.allocated.(*state.PodCheckpointState).Flush())

	desired := runningPod(container("main", "main:2", "100m"), container("new", "new:1", ""))
	got, pending := open().UpdatePodFromAllocation(desired)
	assert.True(t, pending, "the update should be pending after a restart")
	if diff := cmp.Diff(allocated.Spec.Containers, got.Spec.Containers); diff != "" {
		t.Errorf("allocated containers after a restart (-want +got):\n%s", diff)
	}

	// A kubelet with the feature gate disabled still reads the allocated resources.
	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, false)
	resized := allocated.DeepCopy()
	resized.Spec.Containers[0].Resources.Requests[v1.ResourceCPU] = resource.MustParse("2")
	got, pending = open().UpdatePodFromAllocation(resized)
	assert.True(t, pending, "the resize should be pending after a rollback")
	if diff := cmp.Diff(allocated.Spec.Containers, got.Spec.Containers); diff != "" {
		t.Errorf("allocated containers after a rollback (-want +got):\n%s", diff)
	}
	_, ok := open().allocated.GetPodResourceInfo(types.UID("unknown"))
	assert.False(t, ok, "an unknown pod should have no allocation")
}

// A newer API server may default a new field in every container. The kubelet must not treat those
// containers as replaced, even if it restarted or was upgraded and has only its checkpoint to
// compare with.
func TestNewAPIDefaultDoesNotReplaceContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := klog.NewContext(context.Background(), klog.Logger{})
	logger := klog.FromContext(tCtx)
	dir := t.TempDir()
	pod := runningPod(container("main", "main:1", "1"))
	restart := func() *manager {
		m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil).(*manager)
		m.allocated = newStateImpl(logger, dir, allocatedPodsStateFile)
		return m
	}
	m := restart()
	require.NoError(t, m.SetAllocatedResources(logger, pod))
	pod = pod.DeepCopy()
	pod.Generation = 2
	pod.Spec.Containers = append(pod.Spec.Containers, container("w", "w:1", ""))
	require.NoError(t, m.SetAllocatedResources(logger, pod))

	pod = pod.DeepCopy()
	pod.Generation = 5
	for i := range pod.Spec.Containers {
		pod.Spec.Containers[i].TerminationMessagePolicy = v1.TerminationMessageReadFile
	}
	m = restart()
	ok, reason, message := m.AddPod(tCtx, nil, pod)
	require.True(t, ok, "%s: %s", reason, message)
	m.PushPendingResize(logger, pod.UID)
	m.RetryPendingResizes(tCtx, TriggerReasonPodsAdded)

	_, pending := m.UpdatePodFromAllocation(pod)
	assert.False(t, pending, "the new default should be allocated")
	assert.Empty(t, m.statusManager.GetPodResizeConditions(pod.UID), "no resize should be reported")
	_, added, dynamic := restart().GetDynamicAllocation(pod)
	assert.Equal(t, map[string]int64{"w": 2}, added, "generations")
	assert.True(t, dynamic, "the pod should still be dynamic")
}
