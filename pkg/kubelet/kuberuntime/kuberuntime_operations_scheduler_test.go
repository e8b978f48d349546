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
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

func TestScheduleOperations(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "first"}, {Name: "second"}, {Name: "added"}})
	// run tracks a start that has returned err, but is still in progress.
	run := func(s *kubecontainer.PodStatus, i int, err error) {
		start := newStartOperation(pod, s, containerStartSpec(&pod.Spec.Containers[i]))
		start.Result.Error = err
		s.Operations.Run(context.Background(), start.Name, start, func(context.Context, *kubecontainer.Operation) {})
		synctest.Wait()
	}
	failedAgo := func(age time.Duration) func(*kubecontainer.PodStatus) {
		return func(s *kubecontainer.PodStatus) {
			run(s, 2, ErrCreateContainer)
			time.Sleep(age)
			s.Operations.Collect(time.Now())
		}
	}
	reusedName := func(state kubecontainer.State) func(*kubecontainer.PodStatus) {
		return func(s *kubecontainer.PodStatus) {
			s.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "added", State: state}}
		}
	}
	for name, tc := range map[string]struct {
		setup                      func(*kubecontainer.PodStatus)
		starts                     []int
		stops, deletions, failures int
	}{
		"idle":                     {setup: func(*kubecontainer.PodStatus) {}, starts: []int{0, 2}},
		"not dynamic":              {setup: func(s *kubecontainer.PodStatus) { s.Dynamic = false }, starts: []int{0, 1, 2}},
		"original container busy":  {setup: func(s *kubecontainer.PodStatus) { run(s, 0, nil) }, starts: []int{2}},
		"added container busy":     {setup: func(s *kubecontainer.PodStatus) { run(s, 2, nil) }, starts: []int{0}},
		"waiting for resources":    {setup: func(s *kubecontainer.PodStatus) { s.ResourceWaits = map[string]string{"added": "cpu"} }, starts: []int{0}},
		"retry not due":            {setup: failedAgo(operationRetryDelay - 1), starts: []int{0}, failures: 1},
		"retry due":                {setup: failedAgo(operationRetryDelay), starts: []int{0, 2}},
		"reused name, old running": {setup: reusedName(kubecontainer.ContainerStateRunning), starts: []int{0}, stops: 1},
		"reused name, old exited":  {setup: reusedName(kubecontainer.ContainerStateExited), starts: []int{0}, deletions: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				status := &kubecontainer.PodStatus{ActiveContainerStatuses: []*kubecontainer.Status{{Name: "first"}}}
				status.Dynamic = true
				status.AddedContainers = map[string]int64{"added": 2}
				status.Operations = operations.NewTracker[*kubecontainer.ContainerOperation](nil)
				tc.setup(status)
				changes := &podActions{ContainersToStart: []int{0, 1, 2}, ContainersToKill: map[kubecontainer.ContainerID]containerToKillInfo{}}
				computeRemovedContainerActions(pod, status, changes)
				assert.Len(t, scheduleOperations(klog.Background(), pod, status, false, changes), tc.failures)
				assert.Equal(t, tc.starts, changes.ContainersToStart)
				assert.Len(t, changes.ContainersToKill, tc.stops)
				assert.Len(t, changes.ContainersToDelete, tc.deletions)

				changes.ContainersToReset = []containerToRemoveInfo{{}}
				isBusy := len(status.Operations.InProgress()) > 0
				scheduleOperations(klog.Background(), pod, status, true, changes)
				assert.Equal(t, isBusy, changes.ContainersToReset == nil, "RestartAllContainers should wait only for operations")
			})
		})
	}
}

// failStart tracks a start of pod.Spec.Containers[i] that fails after duration.
func failStart(pod *v1.Pod, status *kubecontainer.PodStatus, i int, duration time.Duration) {
	start := newStartOperation(pod, status, containerStartSpec(&pod.Spec.Containers[i]))
	status.Operations.Run(context.Background(), start.Name, start, func(context.Context, *kubecontainer.Operation) {
		time.Sleep(duration)
		start.Result.Error = ErrCreateContainerConfig
	})
	time.Sleep(duration)
	synctest.Wait()
	status.Operations.Collect(time.Now())
}

func scheduledStarts(pod *v1.Pod, status *kubecontainer.PodStatus, candidates ...int) []int {
	changes := &podActions{ContainersToStart: candidates}
	scheduleOperations(klog.Background(), pod, status, false, changes)
	return changes.ContainersToStart
}

func newDynamicStatus() *kubecontainer.PodStatus {
	return &kubecontainer.PodStatus{DynamicStatus: kubecontainer.DynamicStatus{
		Dynamic: true, Operations: operations.NewTracker[*kubecontainer.ContainerOperation](nil),
	}}
}

func TestSlowFailuresDoNotStarveLaterContainers(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) {
		pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}, {Name: "b"}, {Name: "c"}})
		status := newDynamicStatus()
		var order []int
		for range 6 {
			starts := scheduledStarts(pod, status, 0, 1, 2)
			order = append(order, starts...)
			failStart(pod, status, starts[0], 2*time.Minute)
		}
		assert.Equal(t, []int{0, 1, 2, 0, 1, 2}, order)
	})
}
