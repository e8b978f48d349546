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

package prober

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestAddedContainerIsProbedAsSoonAsItsStatusIsKnown(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	logger := ktesting.Init(t).Logger()
	synctest.Test(t, func(t *testing.T) {
		m := newTestManager()
		m.start = time.Now().Add(-24 * time.Hour)
		w := newTestWorker(m, readiness, v1.Probe{PeriodSeconds: 3600})
		creating := v1.ContainerStatus{Name: testContainerName, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{}}}
		m.statusManager.SetPodStatus(logger, w.pod, v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{creating}})
		go w.run(t.Context())
		synctest.Wait() // The first probe attempt has found no container ID.

		w.manualTriggerCh <- struct{}{}
		time.Sleep(50 * time.Millisecond)
		m.statusManager.SetPodStatus(logger, w.pod, getTestRunningStatus())
		time.Sleep(time.Second)
		_, probed := m.readinessManager.Get(testContainerID)
		assert.True(t, probed)
		w.stop()
		synctest.Wait()
	})
}
