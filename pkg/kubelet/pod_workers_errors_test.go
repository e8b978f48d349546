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
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	klogtesting "k8s.io/klog/v2/ktesting"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestPodWorkerErrorsAreCounted(t *testing.T) {
	repeated := []*kubecontainer.SyncResult{{Error: &kubecontainer.RepeatedError{Err: errors.New("failed earlier")}}}
	onlyRepeated := kubecontainer.PodSyncResult{SyncResults: repeated}
	repeatedAndNew := kubecontainer.PodSyncResult{SyncResults: repeated, SyncError: errors.New("failed")}
	for name, tc := range map[string]struct {
		err  error
		want float64
	}{
		"no error": {},
		"error":    {err: errors.New("failed"), want: 1},
		"canceled": {err: context.Canceled},

		"repeated error":          {err: onlyRepeated.Error()},
		"repeated and new errors": {err: repeatedAndNew.Error(), want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			metrics.PodWorkerErrors.Reset()
			metrics.PodWorkerErrors.Create(nil)
			tCtx := ktesting.Init(t)
			podWorkers, _, _ := createPodWorkers(tCtx.Logger())
			podWorkers.podSyncer.(*podSyncerFuncs).syncPod = func(context.Context, kubetypes.SyncPodType, *v1.Pod, *v1.Pod, *kubecontainer.PodStatus) (bool, func(), error) {
				return false, nil, tc.err
			}
			podWorkers.UpdatePod(tCtx, UpdatePodOptions{Pod: podOfContainers("main"), UpdateType: kubetypes.SyncPodUpdate, StartTime: time.Now()})
			drainAllWorkers(podWorkers)

			got, err := testutil.GetCounterMetricValue(metrics.PodWorkerErrors.WithLabelValues("update"))
			require.NoError(t, err)
			assert.Equal(t, tc.want, got)
		})
	}
}

func TestFailedOperationsAreCountedOnce(t *testing.T) {
	failure := errors.New("failed")
	for name, tc := range map[string]struct {
		action kubecontainer.SyncAction
		err    error
		// waited is true if the sync waits for the operation, as in a pod that is not dynamic.
		waited   bool
		canceled bool
		want     float64
	}{
		"successful start":          {action: kubecontainer.StartContainer},
		"failed start":              {action: kubecontainer.StartContainer, err: failure, want: 1},
		"failed stop":               {action: kubecontainer.KillContainer, err: failure, want: 1},
		"failed deletion":           {action: kubecontainer.RemoveContainer, err: failure, want: 1},
		"canceled start":            {action: kubecontainer.StartContainer, err: failure, canceled: true},
		"failed start, not dynamic": {action: kubecontainer.StartContainer, err: failure, waited: true, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			metrics.PodWorkerErrors.Create(nil)
			metrics.PodWorkerErrors.Reset()
			metrics.SyncResultErrors.Create(nil)
			metrics.SyncResultErrors.Reset()
			tCtx := ktesting.Init(t)
			podWorkers, _, _ := createPodWorkers(tCtx.Logger())
			var op *kubecontainer.Operation
			podWorkers.podSyncer.(*podSyncerFuncs).syncPod = func(ctx context.Context, _ kubetypes.SyncPodType, _, _ *v1.Pod, status *kubecontainer.PodStatus) (bool, func(), error) {
				if op != nil {
					return false, nil, nil
				}
				operation := &kubecontainer.ContainerOperation{Result: kubecontainer.NewSyncResult(tc.action, "main")}
				op = status.Operations.Run(ctx, "main", operation, func(_ context.Context, op *kubecontainer.Operation) {
					if tc.canceled {
						op.Cancel(kubecontainer.ErrPodStopping)
					}
					operation.Result.Error = tc.err
				})
				assert.Eventually(t, func() bool { return !status.Operations.LastEnd().IsZero() }, time.Minute, time.Millisecond)
				var result kubecontainer.PodSyncResult
				if tc.waited {
					status.Operations.Wait(op)
					result.AddSyncResult(operation.Result)
				}
				result.RecordErrors()
				return false, nil, result.Error()
			}
			for range 3 {
				podWorkers.UpdatePod(tCtx, UpdatePodOptions{Pod: podOfContainers("main"), UpdateType: kubetypes.SyncPodSync})
				drainAllWorkers(podWorkers)
			}

			got, err := testutil.GetCounterMetricValue(metrics.SyncResultErrors.WithLabelValues(string(tc.action)))
			require.NoError(t, err)
			assert.Equal(t, tc.want, got, "sync result errors")
			got, err = testutil.GetCounterMetricValue(metrics.PodWorkerErrors.WithLabelValues("sync"))
			require.NoError(t, err)
			assert.Equal(t, tc.want, got, "pod worker errors")
		})
	}
}

func TestRepeatedErrorsAreNotLogged(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger := klogtesting.NewLogger(t, klogtesting.NewConfig(klogtesting.BufferLogs(true)))
	podWorkers, _, _ := createPodWorkers(logger)
	result := kubecontainer.PodSyncResult{SyncResults: []*kubecontainer.SyncResult{{Error: &kubecontainer.RepeatedError{Err: errors.New("old failure")}}}}
	podWorkers.podSyncer.(*podSyncerFuncs).syncPod = func(context.Context, kubetypes.SyncPodType, *v1.Pod, *v1.Pod, *kubecontainer.PodStatus) (bool, func(), error) {
		return false, nil, result.Error()
	}
	for _, result.SyncError = range []error{nil, errors.New("new failure")} {
		podWorkers.UpdatePod(klog.NewContext(t.Context(), logger), UpdatePodOptions{Pod: podOfContainers("main"), UpdateType: kubetypes.SyncPodSync})
		drainAllWorkers(podWorkers)
	}

	output := logger.GetSink().(klogtesting.Underlier).GetBuffer().String()
	assert.Equal(t, 1, strings.Count(output, "Error syncing pod"))
	assert.Contains(t, output, "new failure")
	assert.NotContains(t, output, "old failure")
}
