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
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"k8s.io/apimachinery/pkg/types"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	containertest "k8s.io/kubernetes/pkg/kubelet/container/testing"
)

// slowRuntime answers ListContainerStats after its latency.
type slowRuntime struct {
	internalapi.RuntimeService
	latency time.Duration
	calls   atomic.Int32
}

func (r *slowRuntime) ListContainerStats(context.Context, *runtimeapi.ContainerStatsFilter) ([]*runtimeapi.ContainerStats, error) {
	r.calls.Add(1)
	time.Sleep(r.latency)
	return nil, nil
}

type stopSlotsHelper struct {
	containertest.FakeRuntimeHelper
	isDynamic bool
}

func (h *stopSlotsHelper) IsDynamicPod(types.UID) bool { return h.isDynamic }

func TestAcquireStopSlot(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		isPlain     bool
		runtimeName string
		containers  int
		latency     time.Duration
		// stopTime is the time from a signal to the end of its stop.
		stopTime time.Duration
		// wantLast is the time of the last signal.
		wantLast   time.Duration
		wantProbes bool
	}{
		"few containers":                  {containers: maxConcurrentStops, latency: time.Second, stopTime: time.Minute},
		"the pod is not dynamic":          {containers: 100, latency: time.Second, stopTime: time.Minute, isPlain: true},
		"the runtime is CRI-O":            {containers: 100, latency: time.Second, stopTime: time.Minute, runtimeName: "cri-o"},
		"containers exit at once":         {containers: 100, stopTime: 100 * ms, wantLast: 900 * ms},
		"containers use the grace period": {containers: 100, stopTime: time.Minute, wantLast: 4500 * ms, wantProbes: true},
		"the runtime is slow":             {containers: 100, latency: time.Second, stopTime: 10 * time.Second, wantLast: 90 * time.Second, wantProbes: true},
		"the runtime and the containers are slow": {
			containers: 20, latency: 200 * ms, stopTime: time.Hour, wantLast: 4200 * ms, wantProbes: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			synctest.Test(t, func(t *testing.T) {
				runtime := &slowRuntime{latency: tc.latency}
				m := &kubeGenericRuntimeManager{
					runtimeName:    cmp.Or(tc.runtimeName, "containerd"),
					runtimeService: runtime,
					runtimeHelper:  &stopSlotsHelper{isDynamic: !tc.isPlain},
				}
				pod := makeTestPod("pod", "ns", "uid", nil)
				began := time.Now()
				var last atomic.Int64
				var stops sync.WaitGroup
				for range tc.containers {
					stops.Go(func() {
						defer m.acquireStopSlot(t.Context(), pod, kubecontainer.ContainerID{}, nil)()
						last.Store(int64(time.Since(began)))
						time.Sleep(tc.stopTime)
					})
				}
				synctest.Wait()
				m.acquireStopSlot(t.Context(), makeTestPod("other", "ns", "other", nil), kubecontainer.ContainerID{}, nil)()
				assert.Zero(t, time.Since(began), "another pod should not wait")
				stops.Wait()
				assert.Equal(t, tc.wantLast, time.Duration(last.Load()))
				assert.Equal(t, tc.wantProbes, runtime.calls.Load() > 0, "the latency was measured")
				time.Sleep(time.Minute)
			})
		})
	}
}
