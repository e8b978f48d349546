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
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// recoverAllocation reconstructs the allocation of a running pod from its status if the pod has no
// checkpoint. The returned pod omits containers that are reported as Unallocated or that have no
// status yet, and uses the reported resources. Otherwise, the kubelet would treat a pending update
// as part of the pod, find that the pod does not fit on the node, and terminate it.
func (m *manager) recoverAllocation(logger klog.Logger, pod *v1.Pod) *v1.Pod {
	if !kubecontainer.AllocatesPodSpec(pod) || pod.Status.Phase != v1.PodRunning || m.HasPodAllocatedResources(pod.UID) {
		return pod
	}
	pod = pod.DeepCopy()
	var containers []v1.Container
	for _, c := range pod.Spec.Containers {
		status := podcontainers.FindStatus(pod, c.Name)
		if status != nil && podcontainers.IsUnallocated(status) {
			logger.V(4).Info("Omitting container from the recovered allocation", "pod", klog.KObj(pod), "containerName", c.Name, "reason", "its status is Unallocated")
			continue
		}
		// If other containers have a status, this container was added after the last status update.
		if status == nil && len(pod.Status.ContainerStatuses) > 0 {
			logger.V(4).Info("Omitting container from the recovered allocation", "pod", klog.KObj(pod), "containerName", c.Name, "reason", "it has no status")
			continue
		}
		if status != nil && status.Resources != nil && status.AllocatedResources != nil {
			c.Resources.Requests = status.AllocatedResources
			c.Resources.Limits = status.Resources.Limits
		}
		containers = append(containers, c)
	}
	if len(containers) > 0 {
		pod.Spec.Containers = containers
	}
	return pod
}
