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
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/pkg/kubelet/operations"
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
