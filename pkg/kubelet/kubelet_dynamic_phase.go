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
	"slices"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/kubernetes/pkg/kubelet/status"
)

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

	workload := kubecontainer.WorkloadOf(pod)
	isBusy := podStatus.IsWorkloadBusy(workload)
	// The restart of a sidecar does not keep a pod from completing.
	hasPendingRestarts := slices.ContainsFunc(workload.Spec.Containers, func(c v1.Container) bool { return podStatus.PendingRestarts.Has(c.Name) })
	hasPendingStarts := s.Phase == v1.PodPending || hasPendingRestarts
	isIdle := !isBusy && !podStatus.IsWorkloadRunning(workload)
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
	if !podStatus.HasContainersSinceReset(pod) {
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
