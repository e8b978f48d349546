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
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// canAllocateUpdate runs the admission handlers on the update from allocatedPod to pod. If a
// handler rejects the update, it returns false, a reason and a message. The reason determines the
// PodResizePending condition:
//   - With the reason Infeasible, the kubelet does not try again until the pod is updated.
//   - Any other reason, such as OutOfcpu, makes the update Deferred, and the kubelet retries it.
//
// The first rejection decides, so a temporary cause can hide a permanent one until a retry.
func (m *manager) canAllocateUpdate(ctx context.Context, allocatedPod, pod *v1.Pod) (bool, string, string) {
	checkCapacity := needsCapacityAdmission(allocatedPod, pod)
	attrs := &lifecycle.PodAdmitAttributes{Pod: pod, Operation: lifecycle.ResizeOperation, AllocatedPod: allocatedPod}
	if checkCapacity {
		attrs.OtherPods = slices.DeleteFunc(m.GetAllocatedPods(), func(p *v1.Pod) bool { return p.UID == pod.UID })
		// Release the resources of removed containers first. Once beingAllocated is set, the resource
		// managers treat an added container as active, and it would inherit the resources of a removed
		// container with the same name.
		lifecycle.ReleaseRemovedContainers(ctx, m.admitHandlers, allocatedPod)
	}
	m.beingAllocated.Store(pod)
	for _, handler := range m.admitHandlers {
		// The feasibility checks also apply to updates that request no additional resources.
		if _, ok := handler.(*podResizesAdmitHandler); !ok && !checkCapacity {
			continue
		}
		result := handler.Admit(ctx, attrs)
		if result.Admit {
			continue
		}
		if permanent, metricLabel := isPermanentRejection(result); permanent {
			metrics.PodInfeasibleResizes.WithLabelValues(metricLabel).Inc()
			return false, v1.PodReasonInfeasible, result.Message
		}
		// This reason can be Infeasible too: podResizesAdmitHandler returns and counts it on its own.
		return false, result.Reason, result.Message
	}
	return true, "", ""
}

// isPermanentRejection returns true if an admission handler has rejected an update for a cause that
// cannot change while the kubelet runs. It also returns the metric label of that cause. Any other
// cause, such as node pressure or resources that other pods hold, can end without a pod update.
//
// A plain resize (isPlainResize) is not checked, so it stays Deferred as in upstream.
func isPermanentRejection(result lifecycle.PodAdmitResult) (permanent bool, metricLabel string) {
	switch result.Reason {
	case lifecycle.ExceedsNodeAllocatable:
		return true, "exceeds_node_allocatable"
	case lifecycle.AppArmorNotAdmittedReason:
		return true, "apparmor"
	case lifecycle.PodFeatureUnsupported:
		return true, "feature_unsupported"
	case lifecycle.PodLevelResourcesNotAdmittedReason:
		return true, "pod_level_resources_unsupported"
	}

	// The CPU manager uses one reason for two causes. Too few free physical cores is temporary. A
	// request that is not a whole number of cores is permanent.
	var smtErr cpumanager.SMTAlignmentError
	if errors.As(result.Err, &smtErr) && !smtErr.CausedByPhysicalCPUs {
		return true, "smt_alignment"
	}
	return false, ""
}

// admissionContext returns the context for the admission handlers. They log at levels 0 to 2, and
// the kubelet retries a deferred update after most changes on the node. For a retry, the context
// therefore moves their messages up by four levels.
func (m *manager) admissionContext(ctx context.Context, pod *v1.Pod) context.Context {
	// A retry for a critical pod can preempt other pods, which must stay visible.
	if kubetypes.IsCriticalPod(pod) {
		return ctx
	}
	isRetry := slices.ContainsFunc(m.statusManager.GetPodResizeConditions(pod.UID), func(c *v1.PodCondition) bool {
		return c.Type == v1.PodResizePending && c.ObservedGeneration == pod.Generation
	})
	if !isRetry {
		return ctx
	}
	return klog.NewContext(ctx, klog.FromContext(ctx).V(4))
}
