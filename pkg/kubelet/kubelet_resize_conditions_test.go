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

package kubelet

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

func TestResizeCompletedEventOnlyForResizes(t *testing.T) {
	const completed = `Normal ResizeCompleted Pod resize completed: {"containers":[{"name":"main","resources":{}}],"generation":1}`
	inProgress := func(reason string) *v1.PodCondition {
		return &v1.PodCondition{Type: v1.PodResizeInProgress, Reason: reason}
	}
	for name, tc := range map[string]struct {
		// before and want are the PodResizeInProgress condition before and after the sync.
		before, want *v1.PodCondition
		// isTerminating is true if a removed container is still running.
		isTerminating bool
		wantEvents    []string
	}{
		"nothing is in progress":                              {},
		"resize completed":                                    {before: inProgress(""), wantEvents: []string{completed}},
		"resize completed after an error":                     {before: inProgress(v1.PodReasonError), wantEvents: []string{completed}},
		"resize completed while a container is being removed": {before: inProgress(""), isTerminating: true, want: inProgress(events.ContainersChanged), wantEvents: []string{completed}},
		"container is being removed":                          {isTerminating: true, want: inProgress(events.ContainersChanged)},
		"error is over while a container is being removed":    {before: inProgress(v1.PodReasonError), isTerminating: true, want: inProgress(events.ContainersChanged), wantEvents: []string{completed}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			recorder := record.NewFakeRecorder(20)
			kl.recorder = recorder
			pod := podOfContainers("main")
			pod.Generation = 2
			kl.podManager.SetPods([]*v1.Pod{pod})
			if tc.before != nil {
				kl.statusManager.SetPodResizeInProgressCondition(pod.UID, tc.before.Reason, "", 1)
			}
			podStatus := statusOfMain()
			if tc.isTerminating {
				podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &kubecontainer.Status{Name: "w", State: kubecontainer.ContainerStateRunning})
			}

			_, _, err := kl.SyncPod(tCtx, kubetypes.SyncPodUpdate, pod, nil, asDynamic(pod, podStatus, nil))
			require.NoError(t, err)

			var got *v1.PodCondition
			status, _ := kl.statusManager.GetPodStatus(pod.UID)
			for _, c := range status.Conditions {
				if c.Type == v1.PodResizeInProgress {
					got = inProgress(c.Reason)
				}
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("condition (-want +got):\n%s", diff)
			}
			var gotEvents []string
			for len(recorder.Events) > 0 {
				if event := <-recorder.Events; strings.Contains(event, "Resize") || strings.Contains(event, events.ContainersChanged) {
					gotEvents = append(gotEvents, event)
				}
			}
			if diff := cmp.Diff(tc.wantEvents, gotEvents); diff != "" {
				t.Errorf("events (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRemovalInProgressIsNotCached(t *testing.T) {
	_, testKubelet := newDynamicKubelet(t, true)
	kl := testKubelet.kubelet
	pod := podOfContainers("main")
	podStatus := statusOfMain()
	podStatus.ContainerStatuses = append(podStatus.ContainerStatuses, &kubecontainer.Status{Name: "w", State: kubecontainer.ContainerStateUnknown})
	podStatus = asDynamic(pod, podStatus, nil)
	assert.Empty(t, withRemovalInProgress(nil, pod, podStatus, &pod.Status, true), "a terminal pod has no resize conditions")

	conditions := withRemovalInProgress(nil, pod, podStatus, &pod.Status, false)
	require.Len(t, conditions, 1)
	pod.Status.Conditions = conditions
	kl.backfillPodResizeConditions([]*v1.Pod{pod}, nil)
	assert.Empty(t, kl.statusManager.GetPodResizeConditions(pod.UID), "clearing a cached condition emits ResizeCompleted")
}

func TestBackfillClearsStalePendingCondition(t *testing.T) {
	for name, tc := range map[string]struct {
		containers []string
		want       bool
	}{
		"reverted while the kubelet was down": {containers: []string{"main"}},
		"still pending":                       {containers: []string{"main", "new"}, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx, testKubelet := newDynamicKubelet(t, true)
			kl := testKubelet.kubelet
			kl.nodeLister = testNodeLister{nodes: []*v1.Node{{
				ObjectMeta: metav1.ObjectMeta{Name: string(kl.nodeName)},
				Status:     v1.NodeStatus{Allocatable: v1.ResourceList{v1.ResourceCPU: resource.MustParse("2"), v1.ResourcePods: resource.MustParse("10")}},
			}}}
			require.NoError(t, kl.allocationManager.SetAllocatedResources(tCtx.Logger(), podOfContainers("main")))
			pod := podOfContainers(tc.containers...)
			if tc.want {
				pod.Spec.Containers[1].Resources = cpuRequest("1000")
			}
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Status: v1.ConditionTrue, Reason: v1.PodReasonDeferred}}

			kl.HandlePodAdditions(tCtx, []*v1.Pod{pod})

			isPending := slices.ContainsFunc(kl.statusManager.GetPodResizeConditions(pod.UID), func(c *v1.PodCondition) bool { return c.Type == v1.PodResizePending })
			assert.Equal(t, tc.want, isPending)
		})
	}
}
