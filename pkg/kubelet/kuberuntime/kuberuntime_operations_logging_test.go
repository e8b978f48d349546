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
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
	"k8s.io/kubernetes/pkg/kubelet/operations"
)

// newBufferedLogger returns a logger at level 4, and a function that returns its output.
func newBufferedLogger(t *testing.T) (klog.Logger, func() string) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(4)))
	return logger, logger.GetSink().(ktesting.Underlier).GetBuffer().String
}

func TestSchedulerLogsWhyAStartWaits(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{
		{Name: "first"}, {Name: "second"}, {Name: "added", Env: []v1.EnvVar{{Name: "TOKEN", Value: "secret"}}},
	})
	reusedName := func(state kubecontainer.State) func(*kubecontainer.PodStatus) {
		return func(s *kubecontainer.PodStatus) {
			s.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "added", State: state}}
		}
	}
	for name, tc := range map[string]struct {
		setup             func(*kubecontainer.PodStatus)
		container, detail string
		reason            waitReason
	}{
		"earlier container": {setup: func(*kubecontainer.PodStatus) {}, container: "second", reason: waitForEarlierContainer, detail: "first"},
		"later container": {
			setup:     func(s *kubecontainer.PodStatus) { failStart(pod, s, 0, time.Second) },
			container: "first", reason: waitForLaterContainer, detail: "second",
		},
		"resources": {
			setup:     func(s *kubecontainer.PodStatus) { s.ResourceWaits = map[string]string{"added": "Insufficient cpu"} },
			container: "added", reason: waitForResources, detail: "Insufficient cpu",
		},
		"backoff": {
			setup:     func(s *kubecontainer.PodStatus) { failStart(pod, s, 2, time.Second) },
			container: "added", reason: waitForRetry, detail: "CreateContainerConfigError, retrying no earlier than",
		},
		"old container running": {setup: reusedName(kubecontainer.ContainerStateRunning), container: "added", reason: waitForStop},
		"old container exited":  {setup: reusedName(kubecontainer.ContainerStateExited), container: "added", reason: waitForDeletion},
	} {
		t.Run(name, func(t *testing.T) {
			logger, output := newBufferedLogger(t)
			synctest.Test(t, func(t *testing.T) {
				status := newDynamicStatus()
				status.AddedContainers = map[string]int64{"added": 2}
				tc.setup(status)
				changes := &podActions{ContainersToStart: []int{0, 1, 2}, ContainersToKill: map[kubecontainer.ContainerID]containerToKillInfo{}}
				computeRemovedContainerActions(pod, status, changes)
				scheduleOperations(logger, pod, status, false, changes)
			})
			assert.Contains(t, output(), fmt.Sprintf(`pod="ns/pod" containerName=%q action="StartContainer" reason=%q detail="%s`, tc.container, tc.reason, tc.detail))
			assert.NotContains(t, output(), "secret")
		})
	}
}

func TestStartLogsWaitForSlotAndCancellation(t *testing.T) {
	logger, output := newBufferedLogger(t)
	synctest.Test(t, func(t *testing.T) {
		ctx := klog.NewContext(t.Context(), logger)
		m := &kubeGenericRuntimeManager{}
		pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
		status := newDynamicStatus()
		status.Operations = operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
		status.Operations.Detach()
		for range maxConcurrentStarts {
			_, err := m.startSlots.Acquire(ctx, string(pod.UID), maxConcurrentStarts, nil)
			require.NoError(t, err)
		}
		spec := containerStartSpec(&pod.Spec.Containers[0])
		require.NoError(t, runOperation(ctx, pod, status, newStartOperation(pod, status, spec), nil, func(ctx context.Context, op *kubecontainer.Operation) error {
			spec.operation = op
			_, _, err := m.commitStart(ctx, pod, spec, &runtimeapi.ContainerConfig{Annotations: map[string]string{}})
			return err
		}))
		synctest.Wait()
		assert.Contains(t, output(), `Waiting for a start slot pod="ns/pod" containerName="a"`)

		cancelStaleStarts(logger, makeTestPod("pod", "ns", "uid", nil), status)
		synctest.Wait()
		assert.Contains(t, output(), `Container operation was canceled pod="ns/pod" containerName="a" action="StartContainer" reason="operation canceled: the container was removed from the pod"`)
	})
}

func TestOperationsOfOtherPodsLogNothing(t *testing.T) {
	logger, output := newBufferedLogger(t)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
	status := newDynamicStatus()
	status.Dynamic = false
	start := newStartOperation(pod, status, containerStartSpec(&pod.Spec.Containers[0]))

	err := runOperation(klog.NewContext(t.Context(), logger), pod, status, start, &kubecontainer.PodSyncResult{}, func(context.Context, *kubecontainer.Operation) error { return nil })

	require.NoError(t, err)
	assert.Empty(t, output())
}

func TestFailedStartsAreLogged(t *testing.T) {
	failures := []error{images.ErrImagePull, images.ErrImagePullBackOff, images.ErrImagePull, ErrCreateContainerConfig, ErrCreateContainerConfig, ErrCreateContainer}
	for name, want := range map[string]int{"original": len(failures), "added": 3} {
		t.Run(name, func(t *testing.T) {
			logger, output := newBufferedLogger(t)
			synctest.Test(t, func(t *testing.T) {
				pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: name}})
				status := newDynamicStatus()
				status.AddedContainers = map[string]int64{"added": 2}
				status.Operations = operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
				status.Operations.Detach()
				for i, err := range failures {
					start := newStartOperation(pod, status, containerStartSpec(&pod.Spec.Containers[0]))
					require.NoError(t, runOperation(klog.NewContext(t.Context(), logger), pod, status, start, nil, func(context.Context, *kubecontainer.Operation) error {
						start.Result.Fail(err, fmt.Sprint("attempt ", i))
						return err
					}))
					time.Sleep(retryEndPeriod)
					synctest.Wait()
					status.Operations.Collect(time.Now())
				}
			})
			assert.Equal(t, want, strings.Count(output(), "ERROR Container operation failed"))
		})
	}
}
