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
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAcquireStopSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &kubeGenericRuntimeManager{}
		pod := makeTestPod("pod", "ns", "uid", nil)
		began := time.Now()
		m.acquireStopSlot(t.Context(), pod)()
		for range maxConcurrentStops {
			defer m.acquireStopSlot(t.Context(), pod)()
		}
		m.acquireStopSlot(t.Context(), makeTestPod("other", "ns", "other", nil))()
		assert.Zero(t, time.Since(began))
		m.acquireStopSlot(t.Context(), pod)()
		assert.Equal(t, stopIdleTimeout, time.Since(began), "a slot should not be held during the grace period")
	})
}

func TestStopSlotsAreHeldWhileTheRuntimeIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &kubeGenericRuntimeManager{}
		pod := makeTestPod("pod", "ns", "uid", nil)
		const stops = 5 * maxConcurrentStops
		inRuntime := make(chan func(), stops)
		for range stops {
			go func() { inRuntime <- m.acquireStopSlot(t.Context(), pod) }()
		}
		for range stops {
			time.Sleep(time.Second)
			synctest.Wait()
			assert.LessOrEqual(t, len(inRuntime), maxConcurrentStops)
			(<-inRuntime)()
		}
	})
}
