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
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-base/metrics/testutil"
	"k8s.io/klog/v2"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

func TestRestartAllContainersResetsRetryDelays(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) {
		pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
		status := newDynamicStatus()
		failStart(pod, status, 0, time.Second)
		assert.Empty(t, scheduledStarts(pod, status, 0))

		scheduleOperations(klog.Background(), pod, status, true, &podActions{})

		assert.Equal(t, []int{0}, scheduledStarts(pod, status, 0))
	})
}

func TestFailureIsNotCountedAgainBeforeItsRetry(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	metrics.SyncResultErrors.Create(nil)
	metrics.SyncResultErrors.Reset()
	synctest.Test(t, func(t *testing.T) {
		pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a"}})
		status := newDynamicStatus()
		failStart(pod, status, 0, time.Second)
		for range 3 {
			result := kubecontainer.PodSyncResult{SyncResults: scheduleOperations(klog.Background(), pod, status, false, &podActions{ContainersToStart: []int{0}})}
			require.ErrorIs(t, result.Error(), ErrCreateContainerConfig)
			result.RecordErrors()
		}
	})

	got, err := testutil.GetCounterMetricValue(metrics.SyncResultErrors.WithLabelValues("StartContainer"))
	require.NoError(t, err)
	assert.Zero(t, got)
}

func TestRetriesOfAddedContainersAreAligned(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	synctest.Test(t, func(t *testing.T) {
		pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "original"}})
		status := newDynamicStatus()
		status.AddedContainers = map[string]int64{}
		retryTime := func(i int) time.Time {
			failStart(pod, status, i, 117*time.Millisecond)
			_, retryAt := failureOf(status.Operations.Get(pod.Spec.Containers[i].Name))
			return retryAt
		}
		assert.Equal(t, operationRetryDelay, time.Until(retryTime(0)), "an original container has the delay of a plain pod")

		// The failures are spread over 30 seconds.
		retries := sets.New[time.Time]()
		for i := 1; i <= 255; i++ {
			name := fmt.Sprint("added-", i)
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
			status.AddedContainers[name] = 2
			retryAt := retryTime(i)
			require.Positive(t, time.Until(retryAt))
			require.LessOrEqual(t, time.Until(retryAt), operationRetryDelay)
			retries.Insert(retryAt)
		}
		assert.Equal(t, 3, retries.Len())
	})
}
