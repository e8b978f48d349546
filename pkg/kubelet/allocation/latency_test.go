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
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/testutil"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	kubeletmetrics "k8s.io/kubernetes/pkg/kubelet/metrics"
)

func TestLatencyTracker(t *testing.T) {
	toAllocation, toStart := kubeletmetrics.PodUpdateAllocationDuration, kubeletmetrics.AddedContainerStartDuration
	toAllocation.Create(nil)
	toStart.Create(nil)
	sum := func(m *metrics.Histogram) float64 {
		t.Helper()
		value, err := testutil.GetHistogramMetricValue(m.ObserverMetric)
		require.NoError(t, err)
		return value
	}
	// Other tests record to the same histograms.
	allocationBefore, startBefore := sum(toAllocation), sum(toStart)
	const delta = 1e-6

	synctest.Test(t, func(t *testing.T) {
		l := latencyTracker{}
		status := func(name string, started time.Time) *kubecontainer.PodStatus {
			return &kubecontainer.PodStatus{ID: "uid", ContainerStatuses: []*kubecontainer.Status{{Name: name, StartedAt: started}}}
		}

		// A retry does not reset the timer, but a new generation does.
		l.recordUpdate("uid", 2)
		time.Sleep(10 * time.Second)
		l.recordUpdate("uid", 3)
		time.Sleep(time.Second)
		l.recordUpdate("uid", 3)
		time.Sleep(time.Second)
		l.recordAllocation("uid", []string{"new", "removed before it started"}, nil)
		assert.InDelta(t, allocationBefore+2, sum(toAllocation), delta)

		l.recordStarts(status("new", time.Now().Add(-time.Hour)))
		l.recordStarts(status("new", time.Time{}))
		assert.InDelta(t, startBefore, sum(toStart), delta, "an earlier container with the same name should be ignored")
		time.Sleep(time.Second)
		started := time.Now()
		time.Sleep(time.Second)
		l.recordStarts(status("new", started))
		l.recordStarts(status("new", started))
		assert.InDelta(t, startBefore+1, sum(toStart), delta, "the time from allocation to start should be recorded once")

		l.recordAllocation("uid", []string{"second"}, nil)
		waiting := &kubecontainer.PodStatus{ID: "uid", Containers: kubecontainer.PodContainers{{Name: "second", Stage: kubecontainer.ContainerWaiting}}}
		l.recordStarts(waiting)
		time.Sleep(30 * time.Second)
		l.recordStarts(status("", time.Time{}))
		time.Sleep(time.Second)
		l.recordStarts(status("second", time.Now()))
		assert.InDelta(t, startBefore+2, sum(toStart), delta, "the wait for a removed container should be excluded")

		l.recordAllocation("uid", nil, []string{"removed before it started"})
		assert.Empty(t, l.starting["uid"], "containers that never start should not be tracked")

		l.recordUpdate("gone", 1)
		l.recordAllocation("uid", []string{"a"}, nil)
		l.removeOrphanedPods(sets.New[types.UID]("other"))
		assert.Empty(t, l.pending)
		assert.Empty(t, l.starting)
	})
}
