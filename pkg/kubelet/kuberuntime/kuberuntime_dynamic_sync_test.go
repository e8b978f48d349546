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
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/flowcontrol"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
	"k8s.io/kubernetes/pkg/kubelet/images/pullmanager"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// listDynamicPod returns the status that the pod worker passes to the sync of a dynamic pod.
func listDynamicPod(tCtx ktesting.TContext, m *kubeGenericRuntimeManager, pod *v1.Pod, added map[string]int64, ops *kubecontainer.Operations) *kubecontainer.PodStatus {
	runtimePod, err := m.GetPod(tCtx, pod.UID)
	require.NoError(tCtx, err)
	status, err := m.GetPodStatus(tCtx, runtimePod)
	require.NoError(tCtx, err)
	ops.Detach()
	return status.WithAllocation(pod, added, ops)
}

// syncAndWait syncs a dynamic pod, and waits for the operations that the sync has begun.
func syncAndWait(tCtx ktesting.TContext, m *kubeGenericRuntimeManager, pod *v1.Pod, status *kubecontainer.PodStatus, restartAllContainers bool) {
	result := m.SyncPod(tCtx, pod, status, nil, flowcontrol.NewBackOff(time.Second, time.Minute), restartAllContainers)
	require.NoError(tCtx, result.Error())
	waitForOperations(tCtx, status.Operations)
}

func waitForOperations(tCtx ktesting.TContext, ops *kubecontainer.Operations) {
	require.Eventually(tCtx, func() bool {
		ops.Collect(time.Now())
		return len(ops.InProgress()) == 0
	}, time.Minute, time.Millisecond)
}

// Any regular container in the sandbox, even a removed one, implies that the init containers have
// completed.
func TestRestartAllContainersRerunsInitContainersAfterRemoval(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, state := range map[string]runtimeapi.ContainerState{
		"the removed container is terminating": runtimeapi.ContainerState_CONTAINER_RUNNING,
		"the removed container has exited":     runtimeapi.ContainerState_CONTAINER_EXITED,
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "main", Image: "busybox"}, {Name: "removed", Image: "busybox"}})
			pod.Spec.InitContainers = []v1.Container{{Name: "init", Image: "busybox"}}
			_, containers := makeAndSetFakePod(tCtx, m, runtime, pod)
			for _, c := range containers {
				c.State = runtimeapi.ContainerState_CONTAINER_EXITED
				if c.Metadata.Name == "removed" {
					c.State = state
				}
			}
			pod.Spec.Containers = pod.Spec.Containers[:1]
			ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})

			// The first sync deletes the containers, and the second one begins the restart.
			syncAndWait(tCtx, m, pod, listDynamicPod(tCtx, m, pod, nil, ops), true)
			syncAndWait(tCtx, m, pod, listDynamicPod(tCtx, m, pod, nil, ops), false)

			got := map[string]runtimeapi.ContainerState{}
			for _, c := range runtime.Containers {
				got[c.Metadata.Name] = c.State
			}
			assert.Equal(t, map[string]runtimeapi.ContainerState{"init": runtimeapi.ContainerState_CONTAINER_RUNNING}, got)
		})
	}
}

// interceptedRuntime calls intercept while a CreateContainer or StartContainer call is in progress.
type interceptedRuntime struct {
	internalapi.RuntimeService
	intercept func(ctx context.Context, call string)
}

func (r interceptedRuntime) CreateContainer(ctx context.Context, sandboxID string, config *runtimeapi.ContainerConfig, sandboxConfig *runtimeapi.PodSandboxConfig) (string, error) {
	r.intercept(ctx, "CreateContainer")
	return r.RuntimeService.CreateContainer(ctx, sandboxID, config, sandboxConfig)
}

func (r interceptedRuntime) StartContainer(ctx context.Context, id string) error {
	r.intercept(ctx, "StartContainer")
	return r.RuntimeService.StartContainer(ctx, id)
}

// A canceled call can leave the container's cgroup frozen. See commitStart.
func TestRemovalDoesNotCancelRuntimeCalls(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for _, removedDuring := range []string{"CreateContainer", "StartContainer"} {
		t.Run(removedDuring, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			runtime, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
			original := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "main", Image: "busybox"}})
			makeAndSetFakePod(tCtx, m, runtime, original)
			pod := original.DeepCopy()
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "added", Image: "busybox"})
			ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
			reached, removed := make(chan struct{}), make(chan struct{})
			contextErrors := map[string]error{}
			m.runtimeService = interceptedRuntime{m.runtimeService, func(ctx context.Context, call string) {
				if call == removedDuring {
					close(reached)
					<-removed
				}
				contextErrors[call] = ctx.Err()
			}}

			result := m.SyncPod(tCtx, pod, listDynamicPod(tCtx, m, pod, map[string]int64{"added": 2}, ops), nil, flowcontrol.NewBackOff(time.Second, time.Minute), false)
			require.NoError(t, result.Error())
			select {
			case <-reached:
			case <-time.After(time.Minute):
				t.Fatalf("the kubelet did not call %s", removedDuring)
			}
			m.PreparePodSync(tCtx, original, listDynamicPod(tCtx, m, original, nil, ops), &original.Status)
			assert.True(t, ops.Get("added").IsCanceled(), "the removal should cancel the operation")
			close(removed)
			waitForOperations(tCtx, ops)

			assert.Equal(t, map[string]error{"CreateContainer": nil, "StartContainer": nil}, contextErrors)
		})
	}
}

func TestOnlyNewContainersPullDespiteBackoff(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	runtime, imageService, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
	m.imagePuller = images.NewImageManager(&record.FakeRecorder{}, &credentialprovider.BasicDockerKeyring{}, m, &pullmanager.NoopImagePullManager{},
		flowcontrol.NewBackOff(time.Hour, time.Hour), false, nil, 0, 0, &fakePodPullingTimeRecorder{})
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "main", Image: "busybox"}})
	makeAndSetFakePod(tCtx, m, runtime, pod)
	ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
	added := map[string]int64{}
	start := func(name string) error {
		added[name] = 2
		spec := containerStartSpec(&v1.Container{Name: name})
		require.NoError(t, m.runStart(tCtx, pod, listDynamicPod(tCtx, m, pod, added, ops), spec, flowcontrol.NewBackOff(time.Second, time.Minute), nil,
			func(ctx context.Context, result *kubecontainer.SyncResult) error {
				sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
				_, result.Message, result.Error = m.imagePuller.EnsureImageExists(ctx, &v1.ObjectReference{}, pod, "busybox", nil, sandbox, "", v1.PullAlways)
				return result.Error
			}))
		waitForOperations(tCtx, ops)
		return ops.Get(name).Value.Result.Error
	}

	imageService.InjectError("PullImage", errors.New("internal server error"))
	require.ErrorIs(t, start("first"), images.ErrImagePull)
	require.ErrorIs(t, start("first"), images.ErrImagePullBackOff)
	require.NoError(t, start("second"))
	require.NoError(t, start("first"))
}

// The pod can become dynamic before the sync has restarted its containers.
func TestSandboxStopCheckpointsRestarts(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	m := &kubeGenericRuntimeManager{runtimeHelper: &fakeStopHelper{dir: t.TempDir()}}
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}, {Name: "never", RestartPolicy: new(v1.ContainerRestartPolicyNever)}})
	pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
	status := &kubecontainer.PodStatus{}
	for _, c := range pod.Spec.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, &kubecontainer.Status{
			Name: c.Name, ID: kubecontainer.ContainerID{ID: c.Name}, State: kubecontainer.ContainerStateRunning,
		})
	}

	m.prepareSandboxStop(tCtx, pod, status)

	for _, s := range status.ContainerStatuses {
		s.State = kubecontainer.ContainerStateExited
	}
	assert.Equal(t, []string{"a"}, m.pendingRestarts(tCtx.Logger(), pod, status, &pod.Status).UnsortedList())
}

func TestPendingRestartOutlastsStoppedAttempt(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	waiting := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}
	for name, tc := range map[string]struct {
		state       v1.ContainerState
		lastID      string
		nextAttempt kubecontainer.State
		want        bool
	}{
		"waits for its image":           {state: waiting, lastID: "containerd://stopped", want: true},
		"next attempt is created":       {state: waiting, lastID: "containerd://stopped", nextAttempt: kubecontainer.ContainerStateCreated, want: true},
		"next attempt has exited":       {state: waiting, lastID: "containerd://stopped", nextAttempt: kubecontainer.ContainerStateExited},
		"next attempt was lost":         {state: v1.ContainerState{Running: &v1.ContainerStateRunning{}}, lastID: "containerd://stopped"},
		"last attempt exited by itself": {state: waiting, lastID: "containerd://other"},
		"last attempt is unknown":       {state: waiting},
	} {
		t.Run(name, func(t *testing.T) {
			logger := ktesting.Init(t).Logger()
			m := &kubeGenericRuntimeManager{runtimeHelper: &fakeStopHelper{dir: t.TempDir()}}
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
			status := &kubecontainer.PodStatus{}
			m.checkpointRestart(logger, pod, status, "a", kubecontainer.ContainerID{ID: "stopped"})
			if tc.nextAttempt != "" {
				status.ContainerStatuses = []*kubecontainer.Status{{Name: "a", ID: kubecontainer.ContainerID{ID: "next"}, State: tc.nextAttempt}}
			}
			reported := &v1.PodStatus{ContainerStatuses: []v1.ContainerStatus{{
				Name: "a", State: tc.state,
				LastTerminationState: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ContainerID: tc.lastID}},
			}}}

			assert.Equal(t, tc.want, m.pendingRestarts(logger, pod, status, reported).Has("a"))
		})
	}
}
