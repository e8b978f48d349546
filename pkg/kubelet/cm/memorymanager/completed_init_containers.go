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

package memorymanager

import (
	v1 "k8s.io/api/core/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// isCompletedInitContainer returns true if the container is a non-sidecar init container of a
// running pod that supports added containers. The memory manager released its memory when the next
// container started, so it needs no allocation and has no memory for other containers to reuse.
func isCompletedInitContainer(pod *v1.Pod, container *v1.Container) bool {
	return kubecontainer.AllocatesPodSpec(pod) && pod.Status.Phase == v1.PodRunning && isRegularInitContainer(pod, container)
}
