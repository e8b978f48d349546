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
	"maps"
	goruntime "runtime"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/client-go/tools/record"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/admission"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// rejectingHandler returns a fixed admission result, for example to simulate node pressure.
type rejectingHandler struct{ result lifecycle.PodAdmitResult }

func (h *rejectingHandler) Admit(context.Context, *lifecycle.PodAdmitAttributes) lifecycle.PodAdmitResult {
	return h.result
}

func TestAllocateDynamicContainers(t *testing.T) {
	if goruntime.GOOS == "windows" {
		t.Skip("resize is not supported on Windows")
	}
	initial := runningPod(container("main", "main:1", "1"), container("w", "w:1", "1"))
	added := func(cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", cpu)) }
	}
	removed := func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] }
	newImage := func(pod *v1.Pod) { pod.Spec.Containers[0].Image = "main:2" }

	resized := func(cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
		}
	}
	// replaced swaps a container for a different one with the same name.
	replaced := func(pod *v1.Pod) { pod.Spec.Containers[1].Command = []string{"other"} }
	withTerminating := func(name, cpu string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated, Status: v1.ConditionTrue}}
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{
				Name: name, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
				AllocatedResources: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)},
			})
		}
	}
	static := &cm.NodeConfig{CPUManagerPolicy: "static"}
	podScope := func(policy string) *cm.NodeConfig {
		return &cm.NodeConfig{CPUManagerPolicy: "static", TopologyManagerScope: "pod", TopologyManagerPolicy: policy}
	}
	guaranteed := func(pod *v1.Pod) { pod.Status.QOSClass = v1.PodQOSGuaranteed }

	for name, tc := range map[string]struct {
		update        []func(*v1.Pod)
		underPressure bool
		// otherPodTerminatingCPU is the CPU request of a terminating container in the other pod.
		otherPodTerminatingCPU string
		rejectReason           string
		cpuManagerErr          error
		swap                   map[string]kubetypes.SwapBehavior
		nodeConfig             *cm.NodeConfig
		// wantPending is the reason of the PodResizePending condition, or empty if the update is
		// allocated.
		wantPending string
		// wantMessage lists substrings of the condition message.
		wantMessage    []string
		wantInProgress bool
	}{
		"added container":                         {update: []func(*v1.Pod){added("")}},
		"added container with resources that fit": {update: []func(*v1.Pod){added("1")}},
		"added container that does not fit now": {
			update: []func(*v1.Pod){added("1800m")}, wantPending: v1.PodReasonDeferred,
			wantMessage: []string{"resource: cpu, requested: 3800m, used: 500m, capacity: 4", `added container "new": cpu 1800m`},
		},
		"added container that never fits": {
			update: []func(*v1.Pod){added("2500m")}, wantPending: v1.PodReasonInfeasible,
			wantMessage: []string{"resource: cpu, requested: 4500m", "capacity: 4 ", `added container "new": cpu 2500m`},
		},
		"deferred update is not partially allocated": {
			update: []func(*v1.Pod){removed, newImage, added("2600m")}, wantPending: v1.PodReasonDeferred,
			wantMessage: []string{"requested: 3600m, used: 500m, capacity: 4", `added container "new": cpu 2600m`, `removed container "w": frees cpu 1`},
		},
		"infeasible update is not partially allocated": {
			update: []func(*v1.Pod){removed, added("3100m")}, wantPending: v1.PodReasonInfeasible,
			wantMessage: []string{"requested: 4100m", "capacity: 4 ", `added container "new": cpu 3100m`, `removed container "w": frees cpu 1`},
		},
		"removal and addition that fit":                                          {update: []func(*v1.Pod){removed, newImage, added("1")}},
		"addition that fits after the removed container terminates":              {update: []func(*v1.Pod){removed, added("2500m")}},
		"addition that fits after a previously removed container terminates":     {update: []func(*v1.Pod){added("1"), withTerminating("gone", "1")}},
		"resize into the resources of a removed container":                       {update: []func(*v1.Pod){removed, resized("3500m")}, wantInProgress: true},
		"removal and addition blocked by a terminating container of another pod": {update: []func(*v1.Pod){removed, added("2")}, otherPodTerminatingCPU: "1100m", wantPending: v1.PodReasonDeferred},
		"no net increase: terminating containers of other pods are ignored":      {update: []func(*v1.Pod){removed, added("1")}, otherPodTerminatingCPU: "3"},
		"removed container":                                {update: []func(*v1.Pod){removed}},
		"removed container, node under pressure":           {update: []func(*v1.Pod){removed}, underPressure: true},
		"changed image":                                    {update: []func(*v1.Pod){newImage}},
		"changed image, node under pressure":               {update: []func(*v1.Pod){newImage}, underPressure: true},
		"changed image and removal, node under pressure":   {update: []func(*v1.Pod){newImage, removed}, underPressure: true},
		"plain downward resize, node under pressure":       {update: []func(*v1.Pod){resized("500m")}, underPressure: true, wantPending: v1.PodReasonDeferred},
		"removal and downward resize, node under pressure": {update: []func(*v1.Pod){resized("500m"), removed}, underPressure: true, wantInProgress: true},
		"removal and upward resize, node under pressure": {
			update: []func(*v1.Pod){resized("2"), removed}, underPressure: true, wantPending: v1.PodReasonDeferred,
			wantMessage: []string{`container "main": cpu 2, allocated cpu 1`},
		},
		"downward resize and changed image": {update: []func(*v1.Pod){resized("500m"), newImage}, wantInProgress: true},
		"deferred resize blocks the rest of the update": {
			update: []func(*v1.Pod){removed, newImage, added(""), resized("3800m")}, wantPending: v1.PodReasonDeferred,
		},
		"deferred resize blocks an image update": {update: []func(*v1.Pod){resized("2800m"), newImage}, wantPending: v1.PodReasonDeferred},
		"added container, node under pressure": {
			update: []func(*v1.Pod){added("")}, underPressure: true, wantPending: v1.PodReasonDeferred,
			wantMessage: []string{`(added container "new")`},
		},
		"replaced container":                       {update: []func(*v1.Pod){replaced}},
		"replaced container, node under pressure":  {update: []func(*v1.Pod){replaced}, underPressure: true, wantPending: v1.PodReasonDeferred},
		"feature unsupported by the node":          {update: []func(*v1.Pod){added("")}, rejectReason: lifecycle.PodFeatureUnsupported, wantPending: v1.PodReasonInfeasible},
		"AppArmor profile unsupported by the node": {update: []func(*v1.Pod){added("")}, rejectReason: lifecycle.AppArmorNotAdmittedReason, wantPending: v1.PodReasonInfeasible},
		"added container that requests a partial core": {
			update: []func(*v1.Pod){added("1")}, cpuManagerErr: cpumanager.SMTAlignmentError{RequestedCPUs: 1, CpusPerCore: 2}, wantPending: v1.PodReasonInfeasible,
		},
		"added container that requests more whole cores than are free": {
			update: []func(*v1.Pod){added("1")}, cpuManagerErr: cpumanager.SMTAlignmentError{RequestedCPUs: 2, CpusPerCore: 2, CausedByPhysicalCPUs: true}, wantPending: v1.PodReasonDeferred,
		},
		"removal skips node feature checks": {update: []func(*v1.Pod){removed}, rejectReason: lifecycle.PodFeatureUnsupported},
		"added container that can use swap": {
			update: []func(*v1.Pod){added("")}, swap: map[string]kubetypes.SwapBehavior{"new": kubetypes.LimitedSwap}, wantPending: v1.PodReasonInfeasible,
			wantMessage: []string{`Container "new" cannot be added`},
		},
		"added container in a pod with another container that can use swap": {
			update: []func(*v1.Pod){added("")}, swap: map[string]kubetypes.SwapBehavior{"main": kubetypes.LimitedSwap},
		},
		"removed container that can use swap": {
			update: []func(*v1.Pod){removed}, swap: map[string]kubetypes.SwapBehavior{"w": kubetypes.LimitedSwap},
		},
		"changed image of a container that can use swap":             {update: []func(*v1.Pod){newImage}, swap: map[string]kubetypes.SwapBehavior{"main": kubetypes.LimitedSwap}},
		"added container with CPUs, static policy, Guaranteed pod":   {update: []func(*v1.Pod){added("1"), guaranteed}, nodeConfig: static},
		"removed container with CPUs, static policy, Guaranteed pod": {update: []func(*v1.Pod){removed, guaranteed}, nodeConfig: static},
		"addition and resize, static policy, Guaranteed pod": {
			update: []func(*v1.Pod){resized("500m"), added("1"), guaranteed}, nodeConfig: static, wantPending: v1.PodReasonInfeasible,
			wantMessage: []string{"Resize is infeasible for Guaranteed Pods"},
		},
		"added container with CPUs, static policy, Burstable pod": {update: []func(*v1.Pod){added("1")}, nodeConfig: static},
		"changed image, static policy, Guaranteed pod":            {update: []func(*v1.Pod){newImage, guaranteed}, nodeConfig: static},
		"addition to a pod with exclusive CPUs, topology scope pod": {
			update: []func(*v1.Pod){added("500m"), guaranteed}, nodeConfig: podScope("single-numa-node"), wantPending: v1.PodReasonInfeasible,
			wantMessage: []string{`Container "new" cannot be added`, `use a node with the scope "container"`},
		},
		"addition to a pod with shared CPUs, topology scope pod": {update: []func(*v1.Pod){added("1")}, nodeConfig: podScope("restricted")},
		"addition, topology scope pod, policy best-effort":       {update: []func(*v1.Pod){added("1"), guaranteed}, nodeConfig: podScope("best-effort")},
		"removal, topology scope pod":                            {update: []func(*v1.Pod){removed, guaranteed}, nodeConfig: podScope("restricted")},
		"reordered containers are allocated without admission": {
			update: []func(*v1.Pod){func(pod *v1.Pod) {
				pod.Spec.Containers[0], pod.Spec.Containers[1] = pod.Spec.Containers[1], pod.Spec.Containers[0]
			}},
			underPressure: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			logger, tCtx := ktesting.NewTestContext(t)
			pod := initial.DeepCopy()
			for _, update := range tc.update {
				update(pod)
			}
			pod.Generation = 2
			swap := map[string]kubetypes.SwapBehavior{"main": kubetypes.NoSwap, "w": kubetypes.NoSwap, "new": kubetypes.NoSwap}
			maps.Copy(swap, tc.swap)
			runtime := &containertest.FakeRuntime{SwapBehavior: swap}
			other := runningPod(container("other", "other:1", "500m"))
			other.UID = "other"
			other.Name = "other"
			if tc.otherPodTerminatingCPU != "" {
				withTerminating("gone", tc.otherPodTerminatingCPU)(other)
			}
			m := makeAllocationManager(t, runtime, []*v1.Pod{pod, other}, tc.nodeConfig)
			require.NoError(t, m.SetAllocatedResources(logger, initial))
			require.NoError(t, m.SetAllocatedResources(logger, other))
			if tc.underPressure {
				tc.rejectReason = eviction.Reason
			}
			if tc.rejectReason != "" {
				m.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{&rejectingHandler{lifecycle.PodAdmitResult{Reason: tc.rejectReason, Message: "no"}}})
			}
			if tc.cpuManagerErr != nil {
				m.AddPodAdmitHandlers(lifecycle.PodAdmitHandlers{&rejectingHandler{admission.GetPodAdmitResult(tc.cpuManagerErr)}})
			}

			m.PushPendingResize(logger, pod.UID)
			m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)

			allocatedPod, pending := m.UpdatePodFromAllocation(pod)
			want := pod.Spec.Containers
			if tc.wantPending != "" {
				want = initial.Spec.Containers
			}
			if diff := cmp.Diff(want, allocatedPod.Spec.Containers); diff != "" {
				t.Errorf("allocated containers (-want +got):\n%s", diff)
			}
			assert.Equal(t, tc.wantPending != "", pending, "update is pending")

			conditions := map[v1.PodConditionType]string{}
			message := ""
			for _, c := range m.(*manager).statusManager.GetPodResizeConditions(pod.UID) {
				conditions[c.Type] = c.Reason
				message += c.Message
			}
			wantConditions := map[v1.PodConditionType]string{}
			if tc.wantPending != "" {
				wantConditions[v1.PodResizePending] = tc.wantPending
			}
			if tc.wantInProgress {
				wantConditions[v1.PodResizeInProgress] = ""
			}
			if diff := cmp.Diff(wantConditions, conditions); diff != "" {
				t.Errorf("resize conditions (-want +got):\n%s", diff)
			}
			for _, want := range tc.wantMessage {
				assert.Contains(t, message, want)
			}
			wantEvents := len(wantConditions)
			if addsOrRemoves(initial, pod) {
				wantEvents = 1
			}
			assert.Len(t, m.(*manager).recorder.(*record.FakeRecorder).Events, wantEvents, "events")
			assert.Equal(t, tc.wantPending == v1.PodReasonDeferred, m.HasPendingResizes(), "update is queued for retry")

			if tc.wantPending != "" {
				// Reverting the update clears all pending state.
				*pod = *initial
				m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)
				if tc.wantPending == v1.PodReasonInfeasible {
					m.PushPendingResize(logger, pod.UID)
					m.RetryPendingResizes(tCtx, TriggerReasonPodUpdated)
				}
				assert.Empty(t, m.(*manager).statusManager.GetPodResizeConditions(pod.UID), "conditions after reverting the update")
				assert.False(t, m.HasPendingResizes(), "a reverted update should not be pending")
			}
		})
	}
}
