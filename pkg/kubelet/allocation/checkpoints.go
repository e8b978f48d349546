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
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// flushInterval is how often the manager retries failed checkpoint writes and updates the shared
// checkpoint that a kubelet without this feature reads.
const flushInterval = 5 * time.Second

// flushAllocations starts a goroutine that periodically flushes the checkpoints until ctx is done.
func (m *manager) flushAllocations(ctx context.Context) {
	allocated, ok := m.allocated.(*state.PodCheckpointState)
	if !ok {
		return
	}
	logger := klog.FromContext(ctx)
	go wait.UntilWithContext(ctx, func(context.Context) {
		start := time.Now()
		if err := allocated.Flush(); err != nil {
			metrics.AllocationCheckpointDuration.WithLabelValues("error").Observe(metrics.SinceInSeconds(start))
			logger.Error(err, "Failed to flush allocation checkpoints, will retry", "retryAfter", flushInterval)
		}
	}, flushInterval)
}

// checkpointAllocation checkpoints the pod's spec and resources as its allocation.
func (m *manager) checkpointAllocation(logger klog.Logger, pod *v1.Pod) error {
	info := ResourceInfoForPod(pod)
	if kubecontainer.AllocatesPodSpec(pod) {
		info.AllocatedSpec = pod.Spec.DeepCopy()
		current, _ := m.allocated.GetPodResourceInfo(pod.UID)
		info.ContainerGenerations = kubecontainer.NextContainerGenerations(current.AllocatedSpec, current.ContainerGenerations, pod)
		info.ReadinessExempt = nextReadinessExemptions(current, pod)
		info.Dynamic = isDynamicAllocation(current, pod)
	}
	start := time.Now()
	err := m.allocated.SetPodResourceInfo(logger, pod.UID, info)
	result := "success"
	if err != nil {
		result = "error"
	}
	metrics.AllocationCheckpointDuration.WithLabelValues(result).Observe(metrics.SinceInSeconds(start))
	return err
}

// isDynamicAllocation returns true if the pod is dynamic after it replaces the current allocation.
func isDynamicAllocation(current state.PodResourceInfo, pod *v1.Pod) bool {
	// A pod stays dynamic for the rest of its life.
	if current.Dynamic {
		return true
	}
	// The status identifies a removal if the checkpoint was lost.
	if len(podcontainers.Statuses(pod, podcontainers.Removing)) > 0 {
		return true
	}
	// The first allocation of a spec has nothing to differ from.
	if current.AllocatedSpec == nil {
		return false
	}
	return addsOrRemoves(&v1.Pod{Spec: *current.AllocatedSpec}, pod)
}
