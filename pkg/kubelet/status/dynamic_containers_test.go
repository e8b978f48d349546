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

package status

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-base/metrics/testutil"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	kubepod "k8s.io/kubernetes/pkg/kubelet/pod"
	statustest "k8s.io/kubernetes/pkg/kubelet/status/testing"
	"k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func unallocatedStatus(name string) v1.ContainerStatus {
	return v1.ContainerStatus{Name: name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}}}
}

func TestUnallocatedContainersDoNotCountForReadiness(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}, {Name: "w"}}}}
	ready := v1.ContainerStatus{Name: "main", Ready: true, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}
	for name, tc := range map[string]struct {
		w    v1.ContainerStatus
		want v1.ConditionStatus
	}{
		"unallocated": {w: unallocatedStatus("w"), want: v1.ConditionTrue},
		"waiting for another reason": {
			w:    v1.ContainerStatus{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}},
			want: v1.ConditionFalse,
		},
		"running and not ready": {
			w:    v1.ContainerStatus{Name: "w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
			want: v1.ConditionFalse,
		},
	} {
		t.Run(name, func(t *testing.T) {
			cond := GenerateContainersReadyCondition(pod, &v1.PodStatus{}, []v1.ContainerStatus{ready, tc.w}, v1.PodRunning)
			assert.Equal(t, tc.want, cond.Status, cond.Message)
		})
	}
}

func TestTerminatePodLeavesUnallocatedContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger, _ := ktesting.NewTestContext(t)
	m := NewManager(&fake.Clientset{}, kubepod.NewBasicPodManager(), &statustest.FakePodDeletionSafetyProvider{}, util.NewPodStartupLatencyTracker()).(*manager)
	pod := getTestPod()
	pod.Spec.Containers = []v1.Container{{Name: "main"}, {Name: "w"}}
	pod.Status = v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{
		{Name: "main", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
		unallocatedStatus("w"),
	}}

	m.TerminatePod(logger, pod)

	got, ok := m.GetPodStatus(pod.UID)
	assert.True(t, ok)
	assert.NotNil(t, got.ContainerStatuses[0].State.Terminated, "a container that ran should be reported as terminated")
	assert.Equal(t, unallocatedStatus("w"), got.ContainerStatuses[1], "a container that never ran should stay unallocated")
}

func TestRemovedContainerStatusMayLeaveTerminatedState(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	terminated := &v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}}}}
	waiting := &v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{unallocatedStatus("w")}}
	spec := &v1.PodSpec{RestartPolicy: v1.RestartPolicyNever, Containers: []v1.Container{{Name: "w"}}}
	assert.Error(t, checkContainerStateTransition(terminated, waiting, spec), "container in the spec")
	spec.Containers[0].Name = "main"
	assert.NoError(t, checkContainerStateTransition(terminated, waiting, spec), "removed container")
}

// The name may already be free in the API while the kubelet's cached status still lists the removed
// container.
func TestContainerWithReusedNameMayStart(t *testing.T) {
	spec := &v1.PodSpec{RestartPolicy: v1.RestartPolicyNever, Containers: []v1.Container{{Name: "w"}}}
	statusOf := func(id string, restarts int32, state v1.ContainerState) *v1.PodStatus {
		return &v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{Name: "w", ContainerID: id, RestartCount: restarts, State: state}}}
	}
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	waiting := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{}}
	terminated := statusOf("test://old", 0, v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}})
	for name, tc := range map[string]struct {
		disabled bool
		status   *v1.PodStatus
		want     bool
	}{
		"new container is waiting":                {status: statusOf("", 0, waiting), want: true},
		"new container is running":                {status: statusOf("test://new", 0, running), want: true},
		"same container is running":               {status: statusOf("test://old", 0, running)},
		"same container is waiting":               {status: statusOf("test://old", 0, waiting)},
		"same container was restarted":            {status: statusOf("test://new", 1, running)},
		"new container is running, gate disabled": {disabled: true, status: statusOf("test://new", 0, running)},
		"new container is waiting, gate disabled": {disabled: true, status: statusOf("", 0, waiting)},
	} {
		t.Run(name, func(t *testing.T) {
			if !tc.disabled {
				featurestesting.SetDynamicContainersDuringTest(t, true)
			}
			err := checkContainerStateTransition(terminated, tc.status, spec)
			assert.Equal(t, tc.want, err == nil, "allowed: %v", err)
		})
	}
}

func TestRemovedContainerNeverBecomesReady(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger, _ := ktesting.NewTestContext(t)
	podManager := kubepod.NewBasicPodManager()
	m := NewManager(&fake.Clientset{}, podManager, &statustest.FakePodDeletionSafetyProvider{}, util.NewPodStartupLatencyTracker()).(*manager)
	pod := getTestPod()
	pod.Spec.Containers = []v1.Container{{Name: "main"}}
	podManager.AddPod(pod)
	m.SetPodStatus(logger, pod, v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{
		{Name: "main", ContainerID: "test://main", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
		{Name: "w", ContainerID: "test://w", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}},
	}})
	for _, id := range []string{"main", "w"} {
		m.SetContainerReadiness(logger, pod.UID, kubecontainer.ContainerID{Type: "test", ID: id}, true)
	}
	got, _ := m.GetPodStatus(pod.UID)
	assert.True(t, got.ContainerStatuses[0].Ready, "main")
	assert.False(t, got.ContainerStatuses[1].Ready, "removed container")
}

func TestPendingUpdateIsCountedByLatestReason(t *testing.T) {
	metrics.Register()
	for name, tc := range map[string]struct {
		gateDisabled bool
		want         map[string]float64
	}{
		"gate enabled":  {want: map[string]float64{"deferred": 0, "infeasible": 1}},
		"gate disabled": {gateDisabled: true, want: map[string]float64{"deferred": 1, "infeasible": 0}},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			t.Cleanup(metrics.PodPendingResizes.Reset)
			pod := getTestPod()
			podManager := kubepod.NewBasicPodManager()
			podManager.AddPod(pod)
			m := NewManager(&fake.Clientset{}, podManager, &statustest.FakePodDeletionSafetyProvider{}, util.NewPodStartupLatencyTracker())

			m.SetPodResizePendingCondition(pod.UID, v1.PodReasonDeferred, "", 1)
			assert.True(t, m.SetPodResizePendingCondition(pod.UID, v1.PodReasonInfeasible, "", 2), "changed")

			for reason, want := range tc.want {
				got, err := testutil.GetGaugeMetricValue(metrics.PodPendingResizes.WithLabelValues(reason, string(metrics.GetPriorityBucketLabel(pod))))
				require.NoError(t, err)
				assert.InDelta(t, want, got, 0, reason)
			}
		})
	}
}
