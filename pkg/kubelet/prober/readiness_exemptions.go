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

package prober

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// isUnreadyAndExempt returns true if a container of the allocated pod is exempt from pod readiness,
// and was last reported as not ready. After a kubelet restart, the Ready condition of the pod does
// not show whether such a container was ready.
func isUnreadyAndExempt(pod *v1.Pod, name string) bool {
	return kubecontainer.AllocatesPodSpec(pod) && podcontainers.HasReadinessExemption(pod.Annotations, name) &&
		!podutil.GetExistingContainerStatus(pod.Status.ContainerStatuses, name).Ready
}
