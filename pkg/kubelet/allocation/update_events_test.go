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
	"fmt"
	goruntime "runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"
	klogtesting "k8s.io/klog/v2/ktesting"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/ptr"
)

func TestUpdateEvents(t *testing.T) {
	if goruntime.GOOS == "windows" {
		t.Skip("resize is not supported on Windows")
	}
	added := func(cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", cpu)) }
	}
	removed := func(pod *v1.Pod) {
		pod.Spec.Containers = slices.DeleteFunc(pod.Spec.Containers, func(c v1.Container) bool { return c.Name == "w" })
	}
	resized := func(cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
		}
	}

	resizedTo := func(cpu, rest string) string {
		return `{"initContainers":[{"name":"init","resources":{}}],"containers":[{"name":"main","resources":{"requests":{"cpu":"` + cpu +
			`"}}},{"name":"w","resources":{"requests":{"cpu":"1"}}}],"generation":2` + rest + "}"
	}

	for name, tc := range map[string]struct {
		// updates are applied in order.
		updates []func(*v1.Pod)
		want    []string
		// wantGateDisabled lists the upstream events that are expected with the feature gate disabled. It
		// is nil for container changes.
		wantGateDisabled []string
	}{
		"added container":               {updates: []func(*v1.Pod){added("")}, want: []string{`Normal ContainersChanged Added container "new"`}},
		"added container with requests": {updates: []func(*v1.Pod){added("500m")}, want: []string{`Normal ContainersChanged Added container "new": cpu 500m`}},
		"removed container":             {updates: []func(*v1.Pod){removed}, want: []string{`Normal ContainersChanged Removed container "w": frees cpu 1`}},
		"swap combined with a resize": {
			updates: []func(*v1.Pod){func(pod *v1.Pod) { removed(pod); added("1")(pod); resized("500m")(pod) }},
			want:    []string{`Normal ContainersChanged Added container "new": cpu 1; container "main": cpu 500m, allocated cpu 1; removed container "w": frees cpu 1`},
		},
		"deferred addition": {
			updates: []func(*v1.Pod){added("1800m")},
			want: []string{"Warning ResizeDeferred Container update is deferred: Node didn't have enough resource: cpu, requested: 3800m, used: 500m, capacity: 4 " +
				`(added container "new": cpu 1800m)`},
		},
		"deferred addition that is reverted": {
			updates: []func(*v1.Pod){added("1800m"), func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:2] }},
			want: []string{"Warning ResizeDeferred Container update is deferred: Node didn't have enough resource: cpu, requested: 3800m, used: 500m, capacity: 4 " +
				`(added container "new": cpu 1800m)`},
		},
		"infeasible addition followed by an unrelated update": {
			updates: []func(*v1.Pod){added("2500m"), func(pod *v1.Pod) { pod.Spec.ActiveDeadlineSeconds = ptr.To[int64](1000) }},
			want: []string{"Warning ResizeInfeasible Container update is infeasible: Node didn't have enough resource: cpu, requested: 4500m, used: 500m, capacity: 4 " +
				`(added container "new": cpu 2500m)`},
		},
		"resized container": {
			updates:          []func(*v1.Pod){resized("1100m")},
			want:             []string{"Normal ResizeStarted Pod resize started: " + resizedTo("1100m", "")},
			wantGateDisabled: []string{"Normal ResizeStarted Pod resize started: " + resizedTo("1100m", "")},
		},
		"deferred resize": {
			updates:          []func(*v1.Pod){resized("2800m")},
			want:             []string{"Warning ResizeDeferred Pod resize OutOfcpu: " + resizedTo("2800m", `,"error":"Node didn't have enough resource: cpu, requested: 3800, used: 500, capacity: 4000"`)},
			wantGateDisabled: []string{"Warning ResizeDeferred Pod resize OutOfcpu: " + resizedTo("2800m", `,"error":"Node didn't have enough resource: cpu, requested: 3800, used: 500, capacity: 4000"`)},
		},
	} {
		t.Run(name, func(t *testing.T) {
			for gateEnabled, want := range map[bool][]string{true: tc.want, false: tc.wantGateDisabled} {
				if want == nil {
					continue
				}
				featurestesting.SetDynamicContainersDuringTest(t, gateEnabled)
				logger, tCtx := ktesting.NewTestContext(t)
				initial := runningPod(container("main", "main:1", "1"), container("w", "w:1", "1"))
				pod := initial.DeepCopy()
				other := runningPod(container("other", "other:1", "500m"))
				other.UID = "other"
				other.Name = "other"
				runtime := &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"main": kubetypes.NoSwap, "w": kubetypes.NoSwap, "new": kubetypes.NoSwap}}
				m := makeAllocationManager(t, runtime, []*v1.Pod{pod, other}, nil)
				require.NoError(t, m.SetAllocatedResources(logger, initial))
				require.NoError(t, m.SetAllocatedResources(logger, other))

				for _, update := range tc.updates {
					update(pod)
					pod.Generation++
					m.PushPendingResize(logger, pod.UID)
					// Retries of a pending update must not repeat the event.
					m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)
					m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)
				}

				var got []string
				recorded := m.(*manager).recorder.(*record.FakeRecorder).Events
				for len(recorded) > 0 {
					got = append(got, <-recorded)
				}
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("events with gate enabled=%t (-want +got):\n%s", gateEnabled, diff)
				}
			}
		})
	}
}

func TestAllocationClearsPreviousResizeError(t *testing.T) {
	if goruntime.GOOS == "windows" {
		t.Skip("resize is not supported on Windows")
	}
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger, tCtx := ktesting.NewTestContext(t)
	initial := runningPod(container("main", "main:1", "1"), container("w", "w:1", "1"))
	pod := initial.DeepCopy()
	m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)
	require.NoError(t, m.SetAllocatedResources(logger, initial))
	statusManager := m.(*manager).statusManager
	statusManager.SetPodResizeInProgressCondition(pod.UID, v1.PodReasonError, "cannot decrease memory limits", pod.Generation)

	pod.Spec.Containers = pod.Spec.Containers[:1]
	pod.Generation++
	m.PushPendingResize(logger, pod.UID)
	m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)

	conditions := statusManager.GetPodResizeConditions(pod.UID)
	require.Len(t, conditions, 1)
	got := v1.PodCondition{Type: conditions[0].Type, Reason: conditions[0].Reason, Message: conditions[0].Message, ObservedGeneration: conditions[0].ObservedGeneration}
	if diff := cmp.Diff(v1.PodCondition{Type: v1.PodResizeInProgress, ObservedGeneration: pod.Generation}, got); diff != "" {
		t.Errorf("condition (-want +got):\n%s", diff)
	}
}

func TestAllocationDecisionsAreLogged(t *testing.T) {
	if goruntime.GOOS == "windows" {
		t.Skip("resize is not supported on Windows")
	}
	added := func(cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			c := container("new", "new:1", cpu)
			c.Env = []v1.EnvVar{{Name: "TOKEN", Value: "secret-value"}}
			pod.Spec.Containers = append(pod.Spec.Containers, c)
		}
	}
	for name, tc := range map[string]struct {
		update func(*v1.Pod)
		// want and wantOnRetry are the messages about the update, each with its level.
		want, wantOnRetry []string
		wantDetail        string
	}{
		"allocated": {
			update:     added("1"),
			want:       []string{"2: Allocated pod update"},
			wantDetail: `added container \"new\": cpu 1`,
		},
		"deferred": {
			update:      added("1800m"),
			want:        []string{"2: Predicate failed on Pod", "0: Pod update is deferred, will retry"},
			wantOnRetry: []string{"4: Pod update is deferred, will retry"},
			wantDetail:  `reason="OutOfcpu"`,
		},
		"infeasible": {
			update:     added("2500m"),
			want:       []string{"2: Predicate failed on Pod", "0: Pod update is infeasible"},
			wantDetail: "requested: 4500m",
		},
		"image update of a pod that is not dynamic": {
			update: func(pod *v1.Pod) { pod.Spec.Containers[0].Image = "main:2" },
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			logger, _ := ktesting.NewTestContext(t)
			pod := runningPod(container("main", "main:1", "2"))
			other := runningPod(container("other", "other:1", "500m"))
			other.UID = "other"
			runtime := &containertest.FakeRuntime{SwapBehavior: map[string]kubetypes.SwapBehavior{"new": kubetypes.NoSwap}}
			m := makeAllocationManager(t, runtime, []*v1.Pod{pod, other}, nil)
			require.NoError(t, m.SetAllocatedResources(logger, pod.DeepCopy()))
			require.NoError(t, m.SetAllocatedResources(logger, other))
			tc.update(pod)
			pod.Generation++
			m.PushPendingResize(logger, pod.UID)

			allocate := func() (messages []string, log string) {
				logger := klogtesting.NewLogger(t, klogtesting.NewConfig(klogtesting.BufferLogs(true), klogtesting.Verbosity(4)))
				m.RetryPendingResizes(klog.NewContext(t.Context(), logger), TriggerReasonPodUpdated)
				buffer := logger.GetSink().(klogtesting.Underlier).GetBuffer()
				for _, entry := range buffer.Data() {
					if entry.Verbosity <= 2 || strings.HasPrefix(entry.Message, "Pod update") {
						messages = append(messages, fmt.Sprintf("%d: %s", entry.Verbosity, entry.Message))
					}
				}
				return messages, buffer.String()
			}
			messages, log := allocate()
			assert.Equal(t, tc.want, messages)
			assert.Contains(t, log, tc.wantDetail)
			assert.NotContains(t, log, "secret-value")
			messages, _ = allocate()
			assert.Equal(t, tc.wantOnRetry, messages, "retry")
		})
	}
}
