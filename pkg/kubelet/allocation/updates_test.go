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
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	klogtesting "k8s.io/klog/v2/ktesting"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// callbackHandler calls onAdmit before it returns its result, to simulate a concurrent update.
type callbackHandler struct {
	onAdmit func()
	result  lifecycle.PodAdmitResult
}

func (h *callbackHandler) Admit(context.Context, *lifecycle.PodAdmitAttributes) lifecycle.PodAdmitResult {
	h.onAdmit()
	return h.result
}

func TestUpdateRevertedDuringAllocation(t *testing.T) {
	for name, result := range map[string]lifecycle.PodAdmitResult{
		"admitted":   {Admit: true},
		"deferred":   {Reason: "NoCapacity"},
		"infeasible": {Reason: lifecycle.PodFeatureUnsupported},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			logger, tCtx := ktesting.NewTestContext(t)
			initial := runningPod(container("main", "main:1", "1"))
			current := initial.DeepCopy()
			current.Generation = 2
			current.Spec.Containers = append(current.Spec.Containers, container("new", "new:1", "1"))
			m := makeAllocationManager(t, &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"new": kubetypes.NoSwap}}, []*v1.Pod{current}, nil).(*manager)
			m.getPodByUID = func(types.UID) (*v1.Pod, bool) { return current, true }
			require.NoError(t, m.SetAllocatedResources(logger, initial))
			m.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{&callbackHandler{result: result, onAdmit: func() {
				// Simulate HandlePodUpdates.
				current = initial.DeepCopy()
				current.Generation = 3
				_, pending := m.UpdatePodFromAllocation(current)
				assert.False(t, pending, "the reverted pod should match the previous allocation")
				m.statusManager.ClearPodResizePendingCondition(current.UID, "")
			}}})

			m.PushPendingResize(logger, current.UID)
			m.RetryPendingResizes(tCtx, triggerReasonPeriodic)

			allocatedPod, pending := m.UpdatePodFromAllocation(current)
			assert.False(t, pending, "no update should be pending")
			assert.Equal(t, initial.Spec.Containers, allocatedPod.Spec.Containers, "allocated containers")
			for _, c := range m.statusManager.GetPodResizeConditions(current.UID) {
				assert.NotEqual(t, v1.PodResizePending, c.Type)
			}
		})
	}
}

// failingState fails every write while err is set.
type failingState struct {
	state.State
	err error
}

func (s *failingState) SetPodResourceInfo(logger klog.Logger, podUID types.UID, info state.PodResourceInfo) error {
	if s.err != nil {
		return s.err
	}
	return s.State.SetPodResourceInfo(logger, podUID, info)
}

func TestUpdateStaysPendingIfCheckpointFails(t *testing.T) {
	initial := runningPod(container("main", "main:1", "1"))
	for name, tc := range map[string]struct {
		update        func(*v1.Pod)
		wantCondition bool
	}{
		"added container": {
			update:        func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", "")) },
			wantCondition: true,
		},
		"changed image": {update: func(pod *v1.Pod) { pod.Spec.Containers[0].Image = "main:2" }},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := klog.NewContext(context.Background(), klog.Logger{})
			logger := klog.FromContext(tCtx)
			pod := initial.DeepCopy()
			m := makeAllocationManager(t, &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"new": kubetypes.NoSwap}}, []*v1.Pod{pod}, nil).(*manager)
			disk := &failingState{State: m.allocated}
			m.allocated = disk
			require.NoError(t, m.SetAllocatedResources(logger, initial))
			tc.update(pod)

			disk.err = syscall.ENOSPC
			m.PushPendingResize(logger, pod.UID)
			m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)
			allocatedPod, _ := m.UpdatePodFromAllocation(pod)
			assert.Equal(t, initial.Spec.Containers, allocatedPod.Spec.Containers, "allocated containers")
			assert.Equal(t, tc.wantCondition, m.statusManager.IsPodResizeDeferred(pod.UID))
			for _, c := range m.statusManager.GetPodResizeConditions(pod.UID) {
				assert.Contains(t, c.Message, "no space left on device")
			}
			assert.True(t, m.HasPendingResizes(), "the update should be queued for retry")

			disk.err = nil
			m.RetryPendingResizes(tCtx, triggerReasonPeriodic)
			_, pending := m.UpdatePodFromAllocation(pod)
			assert.False(t, pending, "no update should be pending")
			assert.False(t, m.statusManager.IsPodResizeDeferred(pod.UID))
			assert.False(t, m.HasPendingResizes())
		})
	}
}

func TestUpdateIsAllocatedSoonAfterNodePressureEnds(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) {
		ctx := klog.NewContext(t.Context(), klog.Logger{})
		logger := klog.FromContext(ctx)
		pod := runningPod(container("main", "main:1", "1"))
		runtime := &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"main": kubetypes.NoSwap, "new": kubetypes.NoSwap}}
		m := makeAllocationManager(t, runtime, []*v1.Pod{pod}, nil)
		require.NoError(t, m.SetAllocatedResources(logger, pod))
		pressure := &rejectingHandler{lifecycle.PodAdmitResult{Reason: eviction.Reason}}
		m.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{pressure})
		m.Run(ctx)

		pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", ""))
		m.PushPendingResize(logger, pod.UID)
		m.RetryPendingResizes(ctx, TriggerReasonPodUpdated)
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		require.True(t, m.HasPendingResizes(), "the update should stay pending while the node is under pressure")

		// The retry loop calls the handler under this lock.
		m.(*manager).allocationMutex.Lock()
		pressure.result.Admit = true
		m.(*manager).allocationMutex.Unlock()
		time.Sleep(initialRetryDelay)
		synctest.Wait()
		assert.False(t, m.HasPendingResizes(), "the update should be allocated after the pressure ends")
	})
}

func TestBlockedImageUpdatesAreLogged(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger := klogtesting.NewLogger(t, klogtesting.NewConfig(klogtesting.BufferLogs(true)))
	ctx := klog.NewContext(context.Background(), logger)
	initial := runningPod(container("main", "main:1", "1"), container("w", "w:1", "1"))
	pod := initial.DeepCopy()
	pod.Spec.InitContainers[0].Image = "init:2"
	pod.Spec.Containers[0].Image = "main:2"
	pod.Spec.Containers[1].Resources.Requests[v1.ResourceCPU] = resource.MustParse("30")
	m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)
	require.NoError(t, m.SetAllocatedResources(logger, initial))

	m.PushPendingResize(logger, pod.UID)
	m.RetryPendingResizes(ctx, TriggerReasonPodUpdated)

	var blocked []string
	for _, entry := range logger.GetSink().(klogtesting.Underlier).GetBuffer().Data() {
		if entry.Message != "Image update is blocked until the pod can be allocated" {
			continue
		}
		for i, key := range entry.ParameterKVList {
			if key == "image" {
				blocked = append(blocked, entry.ParameterKVList[i+1].(string))
			}
		}
	}
	assert.Equal(t, []string{"init:2", "main:2"}, blocked)
}
