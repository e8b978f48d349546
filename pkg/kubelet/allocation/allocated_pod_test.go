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
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/utils/ptr"
)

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
