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
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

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
