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
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/credentialprovider"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/images"
	"k8s.io/kubernetes/pkg/kubelet/images/pullmanager"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	kubeletutil "k8s.io/kubernetes/pkg/kubelet/util"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestPodTerminationInterruptsStopAfterPostStart(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	_, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	m.runtimeHelper = &fakeStopHelper{RuntimeHelper: m.runtimeHelper, dir: t.TempDir()}
	m.runner = lifecycle.NewHandlerRunner(nil, nil, nil, nil)
	pod := makeTestPod("pod", "ns", "uid", []v1.Container{{
		Name: "a", Lifecycle: &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Sleep: &v1.SleepAction{Seconds: 300}}},
	}})
	pod.Spec.TerminationGracePeriodSeconds = new(int64(600))

	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ops := newDynamicStatus().Operations
		op := ops.Run(tCtx, "a", nil, func(ctx context.Context, op *kubecontainer.Operation) {
			<-ctx.Done()
			_ = m.killAfterPostStart(ctx, pod, &startSpec{container: &pod.Spec.Containers[0], operation: op}, kubecontainer.ContainerID{ID: "1"})
		})
		op.Cancel(errContainerRemoved)
		time.Sleep(time.Second)
		require.Zero(t, ops.LastEnd(), "the removal must not interrupt the preStop hook")

		ops.CancelAllAndWait(kubecontainer.ErrPodStopping)

		assert.Equal(t, time.Second, time.Since(began))
	})
}

func TestHangingStartsOfAddedContainersDoNotDelayOriginalContainers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &kubeGenericRuntimeManager{}
		pod := makeTestPod("pod", "ns", "uid", nil)
		ops := operations.NewTracker[*kubecontainer.ContainerOperation](func() {})
		committed := make(chan string, 100)
		hang := make(chan struct{})
		defer close(hang)
		start := func(name string, generation int64) {
			ops.Run(t.Context(), name, &kubecontainer.ContainerOperation{Generation: generation}, func(ctx context.Context, op *kubecontainer.Operation) {
				if _, release, err := m.commitStart(ctx, pod, &startSpec{container: &v1.Container{Name: name}, operation: op}, nil); err == nil {
					committed <- name
					<-hang
					release()
				}
			})
			synctest.Wait()
		}
		for i := range 2 * maxConcurrentStarts {
			start(fmt.Sprint("added-", i), 1)
		}
		added := len(committed)
		start("original", 0)
		assert.Len(t, committed, added+1, "the original container should start")
		assert.Len(t, committed, maxConcurrentStarts)
	})
}

// slowRegistry takes a minute for each pull.
type slowRegistry struct {
	kubecontainer.ImageService
}

func (slowRegistry) PullImage(context.Context, kubecontainer.ImageSpec, []credentialprovider.TrackedAuthConfig, *runtimeapi.PodSandboxConfig) (string, *credentialprovider.TrackedAuthConfig, error) {
	time.Sleep(time.Minute)
	return "image", nil, nil
}

func TestOnlyTemporaryContainersReportPulls(t *testing.T) {
	for value, want := range map[string]bool{podcontainers.TemporaryAttached: true, podcontainers.TemporaryLogged: true, "": false} {
		t.Run(value, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "w", Env: []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: value}}}})
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated}}

			synctest.Test(t, func(t *testing.T) {
				backOff := flowcontrol.NewBackOff(time.Second, time.Minute)
				puller := images.NewImageManager(&record.FakeRecorder{}, &credentialprovider.BasicDockerKeyring{}, slowRegistry{m},
					&pullmanager.NoopImagePullManager{}, backOff, false, nil, 0, 0, kubeletutil.NewPodStartupLatencyTracker())
				syncs := make(chan struct{}, 3)
				status := statusWithAdded("w")
				status.Dynamic = true
				status.Operations = operations.NewTracker[*kubecontainer.ContainerOperation](func() { syncs <- struct{}{} })
				status.Operations.Detach()

				require.NoError(t, m.runStart(t.Context(), pod, status, containerStartSpec(&pod.Spec.Containers[0]), backOff, nil, func(ctx context.Context, _ *kubecontainer.SyncResult) error {
					sandbox := &runtimeapi.PodSandboxConfig{Metadata: &runtimeapi.PodSandboxMetadata{}}
					_, _, err := puller.EnsureImageExists(ctx, nil, pod, "image", nil, sandbox, "", v1.PullAlways)
					return err
				}))

				time.Sleep(time.Minute / 2)
				assert.Equal(t, want, status.IsPulling("w"))
				assert.Equal(t, want, len(syncs) > 0, "only a sync updates the status")
				time.Sleep(time.Minute)
				assert.False(t, status.IsPulling("w"))
			})
		})
	}
}
