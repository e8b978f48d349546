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

package metrics

import (
	"k8s.io/component-base/metrics"
	"k8s.io/component-base/metrics/legacyregistry"
)

var (
	// SyncResultErrors counts failed pod sync actions, by action. Errors that do not belong to a
	// single action use the label value SyncPod.
	SyncResultErrors = metrics.NewCounterVec(
		&metrics.CounterOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "sync_result_errors_total",
			Help:           "Cumulative number of failed pod sync actions. Broken down by action.",
			StabilityLevel: metrics.ALPHA,
		},
		[]string{"action"},
	)

	// PodWorkerErrors counts failed pod worker syncs, and the failed operations of dynamic pods,
	// excluding canceled ones. It uses the same operation types as PodWorkerDuration.
	PodWorkerErrors = metrics.NewCounterVec(
		&metrics.CounterOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "pod_worker_errors_total",
			Help:           "Cumulative number of errors when syncing a single pod, excluding canceled syncs. Broken down by operation type: create, update, or sync.",
			StabilityLevel: metrics.ALPHA,
		},
		[]string{"operation_type"},
	)

	// PodUpdateAllocationDuration tracks the time in seconds from when the kubelet receives a pod
	// update until it allocates the update.
	PodUpdateAllocationDuration = metrics.NewHistogram(
		&metrics.HistogramOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "pod_update_allocation_duration_seconds",
			Help:           "Duration in seconds from receiving an update to a running pod to allocating it, including the time that the update was deferred.",
			Buckets:        metrics.ExponentialBuckets(0.001, 4, 11),
			StabilityLevel: metrics.ALPHA,
		},
	)

	// AddedContainerStartDuration tracks the duration in seconds of the first successful start of an
	// added container.
	AddedContainerStartDuration = metrics.NewHistogram(
		&metrics.HistogramOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "added_container_start_duration_seconds",
			Help:           "Duration in seconds to start a container that was added to a running pod. Includes the image pull and the postStart hook, and excludes any wait for resources.",
			Buckets:        []float64{0.025, 0.05, 0.1, 0.15, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300},
			StabilityLevel: metrics.ALPHA,
		},
	)

	// AllocationCheckpointDuration tracks the time in seconds to checkpoint the allocation of a pod,
	// by result (success or error).
	AllocationCheckpointDuration = metrics.NewHistogramVec(
		&metrics.HistogramOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "allocation_checkpoint_duration_seconds",
			Help:           "Duration in seconds to checkpoint the allocation of a pod. Broken down by result: success or error.",
			Buckets:        metrics.ExponentialBuckets(0.00025, 2, 13),
			StabilityLevel: metrics.ALPHA,
		},
		[]string{"result"},
	)

	// OverdueContainerRemovals counts the failed attempts to stop a removed container after its grace
	// period.
	OverdueContainerRemovals = metrics.NewCounter(
		&metrics.CounterOpts{
			Subsystem:      KubeletSubsystem,
			Name:           "overdue_container_removals_total",
			Help:           "Cumulative number of failed attempts to stop a removed container after its grace period.",
			StabilityLevel: metrics.ALPHA,
		},
	)
)

func registerDynamicContainers() {
	legacyregistry.MustRegister(
		SyncResultErrors,
		PodWorkerErrors,
		PodUpdateAllocationDuration,
		AddedContainerStartDuration,
		AllocationCheckpointDuration,
		OverdueContainerRemovals,
		DynamicPodStatusWaitDuration,
	)
}
