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
	"os"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/tools/record"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	klogtesting "k8s.io/klog/v2/ktesting"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	"k8s.io/kubernetes/pkg/kubelet/cm/admission"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/config"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
	"k8s.io/utils/ptr"
)

func container(name, image, cpu string) v1.Container {
	c := v1.Container{Name: name, Image: image}
	if cpu != "" {
		c.Resources.Requests = v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}
	}
	return c
}

func runningPod(containers ...v1.Container) *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{UID: "uid", Name: "p", Namespace: "ns", Generation: 1},
		Spec: v1.PodSpec{
			InitContainers: []v1.Container{container("init", "init:1", "")},
			Containers:     containers,
		},
		Status: v1.PodStatus{Phase: v1.PodRunning, QOSClass: v1.PodQOSBurstable},
	}
}

func TestUpdatePodFromAllocationWithDynamicContainers(t *testing.T) {
	allocated := runningPod(container("main", "main:1", "1"), container("w", "w:1", ""))

	for name, tc := range map[string]struct {
		gateDisabled bool
		// mutateCheckpoint modifies the checkpointed allocation.
		mutateCheckpoint func(*state.PodResourceInfo)
		// mutateDesired modifies the desired pod, which starts as a copy of the allocated pod.
		mutateDesired func(*v1.Pod)
		want          []v1.Container
		wantInit      string
		wantUpdated   bool
	}{
		"nothing changed": {
			mutateDesired: func(pod *v1.Pod) {},
			want:          allocated.Spec.Containers,
		},
		"an added container is not allocated": {
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", ""))
			},
			want:        allocated.Spec.Containers,
			wantUpdated: true,
		},
		"a removed container stays allocated": {
			mutateDesired: func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[1:] },
			want:          allocated.Spec.Containers,
			wantUpdated:   true,
		},
		"all containers removed and a new one added": {
			mutateDesired: func(pod *v1.Pod) { pod.Spec.Containers = []v1.Container{container("new", "new:1", "")} },
			want:          allocated.Spec.Containers,
			wantUpdated:   true,
		},
		"images are allocated": {
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers[0].Image = "main:2"
				pod.Spec.InitContainers[0].Image = "init:2"
			},
			want:        allocated.Spec.Containers,
			wantUpdated: true,
		},
		"other fields take effect immediately": {
			mutateDesired: func(pod *v1.Pod) {
				pod.Labels = map[string]string{"a": "b"}
				pod.Spec.ActiveDeadlineSeconds = ptr.To[int64](5)
				pod.Spec.Tolerations = []v1.Toleration{{Key: "k"}}
			},
			want: allocated.Spec.Containers,
		},
		"gate disabled: containers and images come from the desired spec": {
			gateDisabled: true,
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers = []v1.Container{container("main", "main:2", "1")}
				pod.Spec.InitContainers[0].Image = "init:2"
			},
			want:     []v1.Container{container("main", "main:2", "1")},
			wantInit: "init:2",
		},
		"gate disabled: a previously added, unallocated container stays pending": {
			gateDisabled:     true,
			mutateCheckpoint: func(info *state.PodResourceInfo) { info.AllocatedSpec = nil },
			mutateDesired:    func(pod *v1.Pod) { pod.Spec.Containers = append(pod.Spec.Containers, container("new", "new:1", "")) },
			want:             allocated.Spec.Containers,
			wantUpdated:      true,
		},
		"static pod: containers and images come from the manifest": {
			mutateDesired: func(pod *v1.Pod) {
				pod.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
				pod.Spec.Containers = []v1.Container{container("main", "main:2", "1")}
				pod.Spec.InitContainers[0].Image = "init:2"
			},
			want:     []v1.Container{container("main", "main:2", "1")},
			wantInit: "init:2",
		},
		"version 1 checkpoint: listed containers are allocated with their desired spec": {
			mutateCheckpoint: func(info *state.PodResourceInfo) { info.AllocatedSpec = nil },
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers = []v1.Container{container("main", "main:2", "1"), container("new", "new:1", "")}
				pod.Spec.InitContainers[0].Image = "init:2"
			},
			want:        []v1.Container{container("main", "main:2", "1")},
			wantInit:    "init:2",
			wantUpdated: true,
		},
		"version 1 checkpoint: an unlisted running container is allocated": {
			mutateCheckpoint: func(info *state.PodResourceInfo) { info.AllocatedSpec = nil },
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers = append(pod.Spec.Containers, container("runs", "r:1", ""), container("new", "n:1", ""))
				pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "runs", ContainerID: "containerd://1"}, {Name: "new"}}
			},
			want:        append(slices.Clone(allocated.Spec.Containers), container("runs", "r:1", "")),
			wantUpdated: true,
		},
		"version 1 checkpoint: no listed container is in the desired spec": {
			mutateCheckpoint: func(info *state.PodResourceInfo) { info.AllocatedSpec = nil },
			mutateDesired: func(pod *v1.Pod) {
				pod.Spec.Containers = []v1.Container{container("new", "new:1", "")}
			},
			want: []v1.Container{container("new", "new:1", "")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			info := ResourceInfoForPod(allocated)
			info.AllocatedSpec = allocated.Spec.DeepCopy()
			if tc.mutateCheckpoint != nil {
				tc.mutateCheckpoint(&info)
			}
			if tc.gateDisabled {
				featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, false)
			}
			desired := allocated.DeepCopy()
			tc.mutateDesired(desired)
			before := desired.DeepCopy()

			got, updated := updatePodFromAllocation(desired, info)

			assert.Equal(t, tc.wantUpdated, updated, "updated")
			if diff := cmp.Diff(tc.want, got.Spec.Containers); diff != "" {
				t.Errorf("containers (-want +got):\n%s", diff)
			}
			wantInit := tc.wantInit
			if wantInit == "" {
				wantInit = "init:1"
			}
			assert.Equal(t, wantInit, got.Spec.InitContainers[0].Image, "image of the init container")
			assert.Equal(t, desired.Labels, got.Labels, "labels")
			assert.Equal(t, desired.Spec.ActiveDeadlineSeconds, got.Spec.ActiveDeadlineSeconds, "activeDeadlineSeconds")
			assert.Equal(t, desired.Spec.Tolerations, got.Spec.Tolerations, "tolerations")
			if diff := cmp.Diff(before, desired); diff != "" {
				t.Errorf("the desired pod was modified (-before +after):\n%s", diff)
			}

			// The returned pod must not share memory with the checkpointed spec.
			if updated && info.AllocatedSpec != nil {
				got.Spec.Containers[0].Image = "changed"
				assert.Equal(t, "main:1", info.AllocatedSpec.Containers[0].Image, "checkpointed image")
			}
		})
	}
}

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

func TestAllocationIsRecoveredFromTheStatus(t *testing.T) {
	for name, new := range map[string][]v1.ContainerStatus{
		"a container is not allocated":                     {{Name: "new", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}}}},
		"a container was added while the kubelet was down": nil,
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			_, tCtx := ktesting.NewTestContext(t)
			pod := runningPod(container("main", "main:1", "30"), container("new", "new:1", "30"))
			pod.Status.ContainerStatuses = append([]v1.ContainerStatus{{
				Name: "main", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}},
				AllocatedResources: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")},
				Resources:          &v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}},
			}}, new...)
			m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)

			ok, reason, message := m.AddPod(tCtx, []*v1.Pod{pod}, pod)
			require.True(t, ok, "%s: %s", reason, message)
			allocatedPod, pending := m.UpdatePodFromAllocation(pod)
			assert.True(t, pending, "the update should still be pending")
			if diff := cmp.Diff([]v1.Container{container("main", "main:1", "1")}, allocatedPod.Spec.Containers); diff != "" {
				t.Errorf("allocated containers (-want +got):\n%s", diff)
			}
		})
	}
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

// Admitting the pod together with its unallocated container could fail the whole pod, including its
// running containers.
func TestPodSurvivesDisablingGateWithUnallocatedContainer(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := klog.NewContext(context.Background(), klog.Logger{})
	logger := klog.FromContext(tCtx)
	dir := t.TempDir()
	initial := runningPod(container("main", "main:1", "1"))
	desired := runningPod(container("main", "main:1", "1"), container("new", "new:1", "1"))
	restart := func() *manager {
		m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{desired}, nil).(*manager)
		m.allocated = newStateImpl(logger, dir, allocatedPodsStateFile)
		return m
	}
	m := restart()
	require.NoError(t, m.SetAllocatedResources(logger, initial))
	require.NoError(t, m.allocated.(*state.PodCheckpointState).Flush())

	featuregatetesting.SetFeatureGateDuringTest(t, utilfeature.DefaultFeatureGate, features.DynamicContainers, false)
	m = restart()
	ok, reason, message := m.AddPod(tCtx, nil, desired)
	require.True(t, ok, "%s: %s", reason, message)
	m.PushPendingResize(logger, desired.UID)
	m.RetryPendingResizes(tCtx, TriggerReasonPodsAdded)
	allocatedPod, pending := m.UpdatePodFromAllocation(desired)
	assert.True(t, pending)
	assert.Equal(t, initial.Spec.Containers, allocatedPod.Spec.Containers)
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

func TestPodWithTerminatingContainerIsDynamicWithoutCheckpoint(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	_, tCtx := ktesting.NewTestContext(t)
	pod := runningPod(container("main", "main:1", "1"))
	pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main"}, {Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}
	m := makeAllocationManager(t, &containertest.FakeRuntime{}, []*v1.Pod{pod}, nil)

	ok, _, message := m.AddPod(tCtx, nil, pod)

	require.True(t, ok, message)
	assert.True(t, m.IsDynamicPod(pod.UID))
}
