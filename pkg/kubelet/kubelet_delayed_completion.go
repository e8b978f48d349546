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
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
)

// isDelayedByCommand returns true if the workload has completed, and a temporary container has
// outlasted it. Without that container, the pod could already be terminal, so neither an eviction
// nor the active deadline may change its result while the container uses its grace period.
func isDelayedByCommand(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if !podStatus.HasWorkloadCompleted(logger, pod) || kubecontainer.ShouldAllContainersRestart(pod, podStatus, nil) {
		return false
	}
	finishedAt := podStatus.WorkloadFinishedAt(pod)
	return slices.ContainsFunc(slices.Concat(podStatus.ContainerStatuses, podStatus.RemovedContainerStatuses), func(s *kubecontainer.Status) bool {
		return s.Temporary && (s.State == kubecontainer.ContainerStateRunning || s.FinishedAt.After(finishedAt))
	})
}

// podSyncHandlersFor returns the handlers that enforce the pod's active deadline. It returns none
// if the workload has met the deadline, and only a command has delayed the pod.
func (kl *Kubelet) podSyncHandlersFor(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus, startTime *metav1.Time) lifecycle.PodSyncHandlers {
	if pod.Spec.ActiveDeadlineSeconds == nil || startTime == nil || !isDelayedByCommand(logger, pod, podStatus) {
		return kl.PodSyncHandlers
	}
	deadline := startTime.Add(time.Duration(*pod.Spec.ActiveDeadlineSeconds) * time.Second)
	if !podStatus.WorkloadFinishedAt(pod).Before(deadline) {
		return kl.PodSyncHandlers
	}
	logger.V(4).Info("Ignoring the active deadline because the workload completed before it", "pod", klog.KObj(pod))
	return nil
}
