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

package kubelet

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
)

// generateAPIPodStatus calls the three steps of this file, in this order. Besides them,
// podSyncHandlersFor and status.AllContainersCouldRestart each replace one of its expressions.
// Without the feature gates, the result is that of Kubernetes 1.37.

// convertAllocatedStatus is step 1. It reports the allocated containers, and the resources that the
// pod holds.
func (kl *Kubelet) convertAllocatedStatus(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus v1.PodStatus) *v1.PodStatus {
	s := kl.convertStatusToAPIStatus(ctx, pod, podStatus, carryOverStatus(podStatus, oldPodStatus))
	reportPendingStarts(pod, podStatus, s)
	kl.reportHeldRequests(pod, podStatus, s)
	kl.reportHeldLimits(klog.FromContext(ctx), pod, s)
	kl.reportUnappliedLimits(pod, podStatus, s)
	return s
}

// setPodPhase is step 2. It computes the phase from statuses, which has only allocated containers.
func (kl *Kubelet) setPodPhase(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, statuses []v1.ContainerStatus, oldPodStatus, s *v1.PodStatus, podIsTerminal bool) {
	s.Phase = getPhase(logger, kubecontainer.WorkloadOf(pod), statuses, podIsTerminal, kubecontainer.HasAnyActiveRegularContainerStarted(&pod.Spec, podStatus))
	kl.updateDynamicPodPhase(logger, pod, podStatus, oldPodStatus, s, podIsTerminal)
}

// reportUpdatesInProgress is step 3. It adds the containers that are not allocated, and the
// volumes. It must follow the probe results and the resize conditions, and precede the pod's
// readiness.
func (kl *Kubelet) reportUpdatesInProgress(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus, podIsTerminal bool) {
	logger := klog.FromContext(ctx)
	kl.addDynamicContainerStatuses(ctx, pod, podStatus, oldPodStatus, s)
	s.Conditions = withRemovalInProgress(s.Conditions, pod, podStatus, oldPodStatus, podIsTerminal)
	s.VolumeStatuses = kl.volumeStatuses(pod, s, oldPodStatus.VolumeStatuses, podIsTerminal)
	reportVolumeWaits(pod, podStatus, s)
	limitAddedContainerStatuses(logger, pod, podStatus, s.ContainerStatuses)
	kl.logWaitingContainers(logger, pod, podStatus, s.ContainerStatuses)
}

// carryOverStatus returns the previous status of a dynamic pod as input for generating the next
// one. It drops the statuses of removed containers, so that a new container with the same name does
// not inherit their state. It also drops the pod's resources, because an addition
// can remove a limit, and a limit that the pod cgroup lacks is copied from the previous status.
func carryOverStatus(podStatus *kubecontainer.PodStatus, previous v1.PodStatus) v1.PodStatus {
	if !podStatus.Dynamic {
		return previous
	}
	previous.Resources = nil
	previous.ContainerStatuses = slices.DeleteFunc(slices.Clone(previous.ContainerStatuses), func(reported v1.ContainerStatus) bool {
		return slices.ContainsFunc(podStatus.RemovedContainerStatuses, func(s *kubecontainer.Status) bool { return s.ID.String() == reported.ContainerID })
	})
	return previous
}

// withRemovalInProgress adds PodResizeInProgress to the pod's conditions while removed containers
// terminate. Unlike the condition of a resize, this one is not cached, so its end emits no event.
func withRemovalInProgress(conditions []v1.PodCondition, pod *v1.Pod, podStatus *kubecontainer.PodStatus, previous *v1.PodStatus, podIsTerminal bool) []v1.PodCondition {
	isResizing := slices.ContainsFunc(conditions, func(c v1.PodCondition) bool { return c.Type == v1.PodResizeInProgress })
	if isResizing || podIsTerminal || len(podStatus.TerminatingStatuses()) == 0 {
		return conditions
	}
	since := metav1.Now()
	if _, old := podutil.GetPodCondition(previous, v1.PodResizeInProgress); old != nil {
		since = old.LastTransitionTime
	}
	return append(conditions, v1.PodCondition{
		Type:               v1.PodResizeInProgress,
		Status:             v1.ConditionTrue,
		Reason:             events.ContainersChanged,
		ObservedGeneration: podutil.CalculatePodConditionObservedGeneration(previous, pod.Generation, v1.PodResizeInProgress),
		LastTransitionTime: since,
	})
}
