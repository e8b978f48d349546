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
	"k8s.io/apimachinery/pkg/util/wait"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// Stop slots limit the rate at which the runtime signals the containers of a dynamic pod. The
// containerd shim buffers 32 process exits, and each stop causes at least two. If the buffer
// overflows, the shim blocks for minutes.
//
// Other runtimes have no such buffer, and measureLatency would harm CRI-O: the statistics of a
// stopping container wait for its exit, under a mutex that each deletion on the node needs.

const (
	// containerdName is the name that containerd reports as a CRI runtime.
	containerdName = "containerd"
	// maxConcurrentStops limits the containers per pod that the runtime signals at a time.
	maxConcurrentStops = 10
	// The CRI does not report the delivery of a signal, so a slow runtime looks like a container in
	// its grace period. A signal counts as delivered after roundTripsPerSignal times the runtime's
	// current latency, which the kubelet measures once per latencyProbePeriod.
	roundTripsPerSignal = 20
	latencyProbePeriod  = 500 * time.Millisecond
)

// acquireStopSlot blocks until the runtime can signal another container of the pod, or until ctx is
// done. The slot is released by the returned function, or once the signal counts as delivered. It
// returns immediately unless the pod is dynamic and the runtime is containerd. ordering can be nil.
func (m *kubeGenericRuntimeManager) acquireStopSlot(ctx context.Context, pod *v1.Pod, id kubecontainer.ContainerID, ordering *terminationOrdering) (release func()) {
	if m.runtimeName != containerdName || !m.runtimeHelper.IsDynamicPod(pod.UID) {
		return func() {}
	}
	if ordering != nil {
		ordering.slotDelay.start()
		defer ordering.slotDelay.stop()
	}
	key := string(pod.UID)
	free, err := m.stopSlots.Acquire(ctx, key, maxConcurrentStops, func() {
		// The termination of a pod is not an operation, so it has no OperationLogger.
		klog.FromContext(ctx).V(4).Info("Waiting for a stop slot", "pod", klog.KObj(pod), "containerID", id.String(), "limit", maxConcurrentStops)
	})
	if err != nil {
		// The caller's next runtime call fails with the same error.
		return func() {}
	}
	acquiredAt := time.Now()
	held, cancel := context.WithCancel(ctx)
	go func() {
		defer free()
		// The only error is the cancellation. It spares a probe in progress, which would log an error.
		_ = wait.PollUntilContextCancel(held, latencyProbePeriod, false, func(context.Context) (bool, error) {
			return m.stopSlots.HasWaiters(key) && time.Since(acquiredAt) >= roundTripsPerSignal*m.measureLatency(ctx, id), nil
		})
	}()
	return func() {
		cancel()
		free()
	}
}

// measureLatency returns the duration of a read-only call that reaches the pod's shim.
func (m *kubeGenericRuntimeManager) measureLatency(ctx context.Context, id kubecontainer.ContainerID) time.Duration {
	began := time.Now()
	// Unlike ContainerStats, this call does not fail if the container has just exited.
	_, _ = m.runtimeService.ListContainerStats(ctx, &runtimeapi.ContainerStatsFilter{Id: id.ID})
	return time.Since(began)
}
