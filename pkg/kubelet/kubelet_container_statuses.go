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
	"fmt"
	"slices"
	"sort"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/kubernetes/pkg/kubelet/status"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// maxWaitingMessageLength limits the waiting messages in a dynamic pod, which can quote any part of
// a container's spec. The size limits of pods/dynamic depend on it.
const maxWaitingMessageLength = 1024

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

// isInitializing returns true if a container that is not created yet waits for init containers.
func isInitializing(pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if len(pod.Spec.InitContainers) == 0 {
		return false
	}
	// Only a dynamic pod can get new regular containers after it has been initialized.
	if !podStatus.Dynamic {
		return true
	}
	return !kubecontainer.HasAnyActiveRegularContainerStarted(&pod.Spec, podStatus)
}

// reportPendingStarts updates the statuses of a dynamic pod's containers that are about to start.
func reportPendingStarts(pod *v1.Pod, podStatus *kubecontainer.PodStatus, apiStatus *v1.PodStatus) {
	if !podStatus.Dynamic {
		return
	}
	for i := range apiStatus.InitContainerStatuses {
		reportPendingRestart(podStatus, &apiStatus.InitContainerStatuses[i])
	}
	for i := range apiStatus.ContainerStatuses {
		s := &apiStatus.ContainerStatuses[i]
		reportPendingRestart(podStatus, s)
		if waiting := s.State.Waiting; waiting != nil && len(waiting.Message) > maxWaitingMessageLength {
			s.State.Waiting = &v1.ContainerStateWaiting{Reason: waiting.Reason, Message: truncateMessage(waiting.Message, maxWaitingMessageLength)}
		}
		if s.State.Waiting == nil || s.ContainerID != "" {
			continue
		}
		// The container can start with these resources, even if a later update lowers them.
		s.Resources = withoutClaims(&podcontainers.Find(pod.Spec.Containers, s.Name).Resources)
		s.AllocatedResources = s.Resources.Requests
		if message := podStatus.ResourceWaits[s.Name]; message != "" {
			s.State.Waiting = &v1.ContainerStateWaiting{Reason: podcontainers.ReasonWaitingForResources, Message: message}
		}
	}
}

// reportPendingRestart reports a container that is about to restart as waiting. A terminated state
// could be final, or could match a restart rule.
func reportPendingRestart(podStatus *kubecontainer.PodStatus, s *v1.ContainerStatus) {
	if s.State.Terminated != nil && isAboutToRestart(podStatus, s.Name) {
		s.LastTerminationState = s.State
		s.State = v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: ContainerCreating}}
	}
}

// isAboutToRestart returns true if the kubelet has stopped the named container in order to restart
// it, or is already starting its next attempt.
func isAboutToRestart(podStatus *kubecontainer.PodStatus, name string) bool {
	if podStatus.PendingRestarts.Has(name) {
		return true
	}
	newest := podStatus.FindContainerStatusByName(name)
	return newest != nil && podStatus.IsStarting(newest)
}

// updateDynamicPodPhase adjusts the phase that getPhase computed from the allocated containers.
func (kl *Kubelet) updateDynamicPodPhase(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus, podIsTerminal bool) {
	if podStatus.Dynamic {
		s.Phase = dynamicPodPhase(logger, pod, podStatus, oldPodStatus, s, podIsTerminal || kl.hasCompleted(pod))
	}
	desired, ok := kl.podManager.GetPodByUID(pod.UID)
	if !ok || !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	// If a dynamic pod fails on its own, name the containers that it will never run. A pod that the
	// kubelet has terminated, for example to evict it, keeps that reason.
	hasJustFailed := s.Phase == v1.PodFailed && oldPodStatus.Phase != v1.PodFailed
	if podStatus.Dynamic && hasJustFailed && !podIsTerminal {
		status.ReportContainersNeverRan(desired, s)
		return
	}
	status.FailIfContainersNeverRan(desired, s)
}

// dynamicPodPhase returns the phase of a dynamic pod. The pod stays Running while any regular
// container is about to start or is terminating, unless init containers other than sidecars must
// run again. The pod fails if a container can never start. Temporary containers do not count.
func dynamicPodPhase(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus, podIsTerminal bool) v1.PodPhase {
	// A terminal phase is final.
	if podutil.IsPodPhaseTerminal(oldPodStatus.Phase) {
		return oldPodStatus.Phase
	}

	workload := workloadOf(pod)
	isBusy := isWorkloadBusy(workload, podStatus)
	// The restart of a sidecar does not keep a pod from completing.
	hasPendingRestarts := slices.ContainsFunc(workload.Spec.Containers, func(c v1.Container) bool { return podStatus.PendingRestarts.Has(c.Name) })
	hasPendingStarts := s.Phase == v1.PodPending || hasPendingRestarts
	isIdle := !isBusy && !isWorkloadRunning(workload, podStatus)
	isStopped := podIsTerminal || (isIdle && !canStartContainers(pod, podStatus, oldPodStatus))
	if isStopped {
		// A container that still has to start or restart never will.
		if hasPendingStarts || s.Phase == v1.PodRunning {
			logger.V(4).Info("Pod has stopped and cannot start its remaining containers", "pod", klog.KObj(pod), "podIsTerminal", podIsTerminal)
			return v1.PodFailed
		}
		return s.Phase
	}
	// If no container is about to change, the usual rules apply.
	if !isBusy && !hasPendingStarts {
		return s.Phase
	}
	if !isInitializing(pod, podStatus) {
		return v1.PodRunning
	}

	// Only the init containers can make the phase differ from Running.
	statuses := slices.Clone(s.InitContainerStatuses)
	for i := range pod.Spec.Containers {
		statuses = append(statuses, v1.ContainerStatus{Name: pod.Spec.Containers[i].Name, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}})
	}
	// The runtime may have no regular container left to show that the pod has been initialized.
	return getPhase(logger, pod, statuses, false, oldPodStatus.Phase == v1.PodRunning)
}

// canStartContainers returns false if the pod's sandbox has died and computePodActions does not
// recreate it.
func canStartContainers(pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus *v1.PodStatus) bool {
	// Only the restart policy Never prevents a new sandbox.
	if pod.Spec.RestartPolicy != v1.RestartPolicyNever {
		return true
	}
	// A pod without runtime containers has nothing that a new sandbox would run twice.
	if len(podStatus.ContainerStatuses) == 0 {
		return true
	}
	// A RestartAllContainers rule overrides the restart policy.
	if utilfeature.DefaultFeatureGate.Enabled(features.RestartAllContainersOnContainerExits) &&
		kubecontainer.ShouldAllContainersRestart(pod, podStatus, oldPodStatus) {
		return true
	}
	hasDied, attempt, _, _ := runtimeutil.PodSandboxChanged(pod, podStatus)
	return !hasDied || attempt == 0
}

// addDynamicContainerStatuses adds the statuses of the containers that are not in the allocated
// spec: removed containers and unallocated containers. These containers are never ready. See
// KEP-5972, "Container Status".
func (kl *Kubelet) addDynamicContainerStatuses(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus, s *v1.PodStatus) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	removed := withCanceledStarts(pod, podStatus, kl.removedContainerStatuses(ctx, pod, podStatus, oldPodStatus))
	// A container that reuses the name of a terminating container starts only after that container
	// exits. Until then, report the terminating container under that name.
	s.ContainerStatuses = append(slices.DeleteFunc(s.ContainerStatuses, func(allocated v1.ContainerStatus) bool {
		_, ok := podutil.GetContainerStatus(removed, allocated.Name)
		return ok
	}), removed...)

	if desired, ok := kl.podManager.GetPodByUID(pod.UID); ok {
		for i := range desired.Spec.Containers {
			c := &desired.Spec.Containers[i]
			if _, ok := podutil.GetContainerStatus(s.ContainerStatuses, c.Name); !ok {
				s.ContainerStatuses = append(s.ContainerStatuses, v1.ContainerStatus{
					Name:    c.Name,
					Image:   c.Image,
					State:   v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}},
					Started: new(false),
				})
			}
		}
	}
	sort.Sort(kubetypes.SortedContainerStatuses(s.ContainerStatuses))
}

// logWaitingContainers logs why each unallocated container, and each waiting container of a dynamic
// pod, has not started.
func (kl *Kubelet) logWaitingContainers(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, statuses []v1.ContainerStatus) {
	loggerV := logger.V(4)
	if !loggerV.Enabled() {
		return
	}
	for i := range statuses {
		s := &statuses[i]
		if s.State.Waiting == nil {
			continue
		}
		// A pod is not dynamic until its first addition or removal has been allocated.
		if !podStatus.Dynamic && !podcontainers.IsUnallocated(s) {
			continue
		}
		loggerV.Info("Container is waiting to start", "pod", klog.KObj(pod), "containerName", s.Name,
			"reason", s.State.Waiting.Reason, "message", kl.describeWait(pod, s.State.Waiting))
	}
}

// describeWait explains a waiting state for the log. The result can be empty.
func (kl *Kubelet) describeWait(pod *v1.Pod, waiting *v1.ContainerStateWaiting) string {
	switch waiting.Reason {
	case v1.ContainerReasonUnallocated:
		return kl.describeUnallocated(pod)
	case PodInitializing:
		return "the pod's init containers have not completed"
	case podcontainers.ReasonWaitingForResources, ContainerCreating:
		return waiting.Message
	default:
		// The message of a failed start can quote any part of the spec, including environment values.
		return ""
	}
}

// describeUnallocated explains why the kubelet has not allocated the pod's update.
func (kl *Kubelet) describeUnallocated(pod *v1.Pod) string {
	if _, ok := kl.getAllocatablePodByUID(pod.UID); !ok {
		return "the pod is terminating or has terminated"
	}
	for _, c := range kl.statusManager.GetPodResizeConditions(pod.UID) {
		if c.Type == v1.PodResizePending {
			return fmt.Sprintf("the pod update is %s: %s", c.Reason, c.Message)
		}
	}
	return "the pod update is queued for allocation"
}

// removedContainerStatuses returns the API statuses of the terminating, retained and discarded
// containers.
func (kl *Kubelet) removedContainerStatuses(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, oldPodStatus *v1.PodStatus) []v1.ContainerStatus {
	removed := slices.Concat(podStatus.TerminatingStatuses(), podStatus.RetainedStatuses(pod), podStatus.DiscardedStatuses(pod))
	if len(removed) == 0 {
		return nil
	}
	// The conversion looks up containers by name, so a minimal spec is enough.
	var specs []v1.Container
	for _, s := range removed {
		specs = append(specs, v1.Container{Name: s.Name, Image: s.Image})
	}
	statuses := kl.convertToAPIContainerStatuses(ctx, pod, &kubecontainer.PodStatus{ContainerStatuses: removed}, oldPodStatus.ContainerStatuses, specs, nil, false, false, false)
	// Removed containers share a budget of their own for termination messages.
	maxMessageLength := kubecontainer.MaxPodTerminationMessageLogLength / min(len(statuses), podcontainers.MaxRemovedContainerStatuses)
	for i := range statuses {
		s := &statuses[i]
		old, _ := podutil.GetContainerStatus(oldPodStatus.ContainerStatuses, s.Name)
		s.Started = new(s.State.Running != nil && old.Started != nil && *old.Started)
		// Volume mounts and claims can be large, and no longer count toward the size limit of the spec.
		s.Ready = false
		s.Resources = nil
		s.AllocatedResources = nil
		s.VolumeMounts = nil
		if terminated := s.State.Terminated; terminated != nil {
			terminated.Message = terminated.Message[:min(len(terminated.Message), maxMessageLength)]
			continue
		}
		if old.ContainerID == s.ContainerID && (&v1.ContainerStatus{VolumeMounts: old.VolumeMounts}).Size() <= maxWaitingMessageLength {
			// The container has no waiting message, so its mounts can use that part of its size budget.
			s.VolumeMounts = old.VolumeMounts
		}
		// A terminating container holds its resources until it exits.
		if held := podcontainers.Find(kl.dynamicRuntime.GetHeldResources(pod).Containers, s.Name); held != nil {
			s.Resources = withoutClaims(&held.Resources)
			s.AllocatedResources = held.Resources.Requests
		} else if old.Resources != nil && old.ContainerID == s.ContainerID {
			s.Resources = withoutClaims(old.Resources)
			s.AllocatedResources = old.AllocatedResources
		}
	}
	return statuses
}

// withCanceledStarts adds the removed containers that are about to run, because their start was
// canceled too late. Their names and resources are still in use.
func withCanceledStarts(pod *v1.Pod, podStatus *kubecontainer.PodStatus, removed []v1.ContainerStatus) []v1.ContainerStatus {
	for _, op := range podStatus.Operations.InProgress() {
		start := op.Value
		if start.Resources == nil || op.WillNotCommit() || kubecontainer.GetContainerSpec(pod, start.Name) != nil {
			continue
		}
		if s, _ := podutil.GetContainerStatus(removed, start.Name); s.State.Running != nil {
			continue
		}
		removed = append(slices.DeleteFunc(removed, func(s v1.ContainerStatus) bool { return s.Name == start.Name }), v1.ContainerStatus{
			Name:               start.Name,
			Image:              start.Container.Image,
			State:              v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: ContainerCreating}},
			Started:            new(false),
			Resources:          withoutClaims(start.Resources),
			AllocatedResources: start.Resources.Requests,
		})
	}
	return removed
}

func withoutClaims(resources *v1.ResourceRequirements) *v1.ResourceRequirements {
	return &v1.ResourceRequirements{Requests: resources.Requests, Limits: resources.Limits}
}
