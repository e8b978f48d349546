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
	"time"

	v1 "k8s.io/api/core/v1"
)

const (
	// maxConcurrentStops limits the containers per pod that the runtime signals at a time. The
	// containerd shim buffers 32 process exits, and each stop causes at least two. If the buffer
	// overflows, the shim blocks for minutes.
	maxConcurrentStops = 10
	// stopIdleTimeout distinguishes a slow runtime from containers in their grace period. The CRI does
	// not report the delivery of a signal, but a slow runtime keeps completing stops.
	stopIdleTimeout = 2 * time.Second
)

// acquireStopSlot blocks until the runtime can signal another container of the pod, or until ctx is
// done. The slot is released by the returned function, or once no stop in the pod has completed for
// stopIdleTimeout.
func (m *kubeGenericRuntimeManager) acquireStopSlot(ctx context.Context, pod *v1.Pod) (release func()) {
	release, err := m.stopSlots.AcquireUntilIdle(ctx, string(pod.UID), maxConcurrentStops, stopIdleTimeout)
	if err != nil {
		// The caller's next runtime call fails with the same error.
		return func() {}
	}
	return release
}
