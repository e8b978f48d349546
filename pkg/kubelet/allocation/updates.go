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
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/eviction"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// allocatePodSpec tries to replace the allocation allocatedPod with pod. It returns true if an
// update was allocated. It returns an error if the checkpoint write failed, in which case the
// caller must retry. See KEP-5972, "Allocation".
func (m *manager) allocatePodSpec(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, error) {
	allocated, err := m.allocateUpdate(ctx, allocatedPod, pod)
	// If a newer update arrived in the meantime, its handler compared it with the previous allocation
	// and may not have queued it. Handle that update now.
	if current := m.latestPod(pod); current.Generation > pod.Generation {
		if m.IsDynamicPod(pod.UID) {
			klog.FromContext(ctx).V(4).Info("Pod changed during allocation, retrying with the newer generation", "pod", klog.KObj(pod), "generation", current.Generation)
		}
		allocatedLatest, err := m.handlePodResourcesResize(ctx, current)
		return allocated || allocatedLatest, err
	}
	return allocated, err
}

// latestPod returns the current version of the pod, or pod itself if the pod is not found.
func (m *manager) latestPod(pod *v1.Pod) *v1.Pod {
	if current, found := m.getPodByUID(pod.UID); found {
		return current
	}
	return pod
}

// allocateUpdate atomically allocates the update from allocatedPod to pod. If the update does not
// fit or cannot be checkpointed, the allocation is unchanged.
func (m *manager) allocateUpdate(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, error) {
	logger := klog.FromContext(ctx)
	defer m.beingAllocated.Store(nil)

	// Any update other than that of an image is reported through the resize conditions and events.
	resize := addsOrRemoves(allocatedPod, pod) || diffResources(allocatedPod, pod).any()
	if resize {
		if fit, reason, message := m.canAllocateUpdate(m.admissionContext(ctx, pod), allocatedPod, pod); !fit {
			m.reportPending(logger, allocatedPod, pod, reason, message)
			if reason == eviction.Reason {
				// Nothing triggers a retry when node pressure ends, so poll at the shorter interval.
				m.ticker.Reset(initialRetryDelay)
			}
			return false, nil
		}
	}

	if err := m.SetAllocatedResources(logger, pod); err != nil {
		err = fmt.Errorf("failed to checkpoint the allocation, will retry: %w", err)
		if resize {
			m.reportPending(logger, allocatedPod, pod, v1.PodReasonDeferred, err.Error())
		} else {
			logBlockedImages(logger, allocatedPod, pod, v1.PodReasonDeferred, err.Error())
		}
		m.ticker.Reset(initialRetryDelay)
		return false, err
	}

	m.observeAllocationLatency(pod.UID)
	m.statusManager.ClearPodResizePendingCondition(pod.UID, metrics.DeferredResizeResolutionAccepted)
	if resize {
		m.reportAllocated(logger, allocatedPod, pod)
	}
	return true, nil
}

// GetPodBeingAllocated implements Manager.
func (m *manager) GetPodBeingAllocated(podUID types.UID) *v1.Pod {
	if pod := m.beingAllocated.Load(); pod != nil && pod.UID == podUID {
		return pod
	}
	return nil
}
