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
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/events"
)

// An update that adds or removes containers emits one event when it is allocated, deferred or found
// infeasible. The usual container events report the progress after that. A resize without container
// changes emits the upstream events, one when it starts and one when it completes.

// reportAllocated emits an event for the update from allocatedPod to pod. As for any resize, it
// also sets the PodResizeInProgress condition if resources change.
func (m *manager) reportAllocated(logger klog.Logger, allocatedPod, pod *v1.Pod) {
	// Clear any errors that may have been surfaced from a previous resize and update the
	// generation of the resize in-progress condition.
	_, wasResizing := m.statusManager.ClearPodResizeInProgressCondition(pod.UID)
	if wasResizing || diffResources(allocatedPod, pod).any() {
		m.statusManager.SetPodResizeInProgressCondition(pod.UID, "", "", pod.Generation)
	}
	if !addsOrRemoves(allocatedPod, pod) {
		m.recorder.WithLogger(logger).Eventf(pod, v1.EventTypeNormal, events.ResizeStarted, "%s", events.PodResizeStartedMsg(logger, pod, pod.Generation))
		return
	}
	msg := describeUpdate(allocatedPod, pod)
	logger.V(2).Info("Allocated pod update", "pod", klog.KObj(pod), "podUID", pod.UID, "generation", pod.Generation, "update", msg)
	m.recorder.WithLogger(logger).Eventf(pod, v1.EventTypeNormal, events.ContainersChanged, "%s%s", strings.ToUpper(msg[:1]), msg[1:])
}

// reportPending sets the PodResizePending condition and emits an event that explains why the update
// cannot be allocated.
func (m *manager) reportPending(logger klog.Logger, allocatedPod, pod *v1.Pod, reason, message string) {
	description := fmt.Sprintf("%s (%s)", message, describeUpdate(allocatedPod, pod))
	hadSameDescription := slices.ContainsFunc(m.statusManager.GetPodResizeConditions(pod.UID),
		func(c *v1.PodCondition) bool { return c.Type == v1.PodResizePending && c.Message == description })
	changed := m.statusManager.SetPodResizePendingCondition(pod.UID, reason, description, pod.Generation)
	if !changed {
		// The condition already says Deferred or Infeasible for this generation, so this is a retry.
		logPending(logger.V(4), allocatedPod, pod, reason, description)
		return
	}
	logPending(logger, allocatedPod, pod, reason, description)

	changesContainers := addsOrRemoves(allocatedPod, pod)
	if changesContainers && hadSameDescription {
		// The pod has a new generation, but the event would be identical to the last one.
		return
	}

	eventType := events.ResizeDeferred
	verdict := "deferred"
	if reason == v1.PodReasonInfeasible {
		eventType = events.ResizeInfeasible
		verdict = "infeasible"
	}
	msg := fmt.Sprintf("Container update is %s: %s", verdict, description)
	if !changesContainers {
		msg = events.PodResizePendingMsg(logger, pod, reason, message, pod.Generation)
	}
	m.recorder.WithLogger(logger).Eventf(pod, v1.EventTypeWarning, eventType, "%s", msg)
}

// logPending logs why the update from allocatedPod to pod is Deferred or Infeasible.
func logPending(logger klog.Logger, allocatedPod, pod *v1.Pod, reason, message string) {
	if !logger.Enabled() {
		return
	}
	if reason == v1.PodReasonInfeasible {
		logger.Info("Pod update is infeasible", "pod", klog.KObj(pod), "podUID", pod.UID, "generation", pod.Generation, "message", message)
	} else {
		logger.Info("Pod update is deferred, will retry", "pod", klog.KObj(pod), "podUID", pod.UID, "generation", pod.Generation, "reason", reason, "message", message)
	}
	logBlockedImages(logger, allocatedPod, pod, reason, message)
}

// logBlockedImages logs the image updates that must wait until the rest of the update is allocated.
func logBlockedImages(logger klog.Logger, allocatedPod, pod *v1.Pod, reason, message string) {
	forEachExistingContainer(allocatedPod, pod, func(allocated, desired *v1.Container) {
		if allocated.Image != desired.Image {
			logger.Info("Image update is blocked until the pod can be allocated", "pod", klog.KObj(pod), "containerName", desired.Name,
				"allocatedImage", allocated.Image, "image", desired.Image, "reason", reason, "message", message)
		}
	})
}
