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
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-base/metrics/testutil"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

func TestAllocationLatency(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	metrics.PodUpdateAllocationDuration.Create(nil)
	sum := func() float64 {
		t.Helper()
		value, err := testutil.GetHistogramMetricValue(metrics.PodUpdateAllocationDuration.ObserverMetric)
		require.NoError(t, err)
		return value
	}
	// Other tests record to the same histogram.
	before := sum()

	synctest.Test(t, func(t *testing.T) {
		m := &manager{getPodByUID: func(types.UID) (*v1.Pod, bool) { return &v1.Pod{}, true }}
		m.recordPendingUpdate("reverted")
		for range 2 {
			m.recordPendingUpdate("uid")
			m.podsWithPendingResizes = []types.UID{"uid"}
			time.Sleep(time.Second)
		}
		m.observeAllocationLatency("uid")
		m.observeAllocationLatency("uid")

		assert.InDelta(t, before+2, sum(), 1e-6, "the time since the first update should be recorded once")
		assert.Empty(t, m.pendingSince)
	})
}
