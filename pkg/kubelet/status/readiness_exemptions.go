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

package status

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// containersForReadiness returns the regular containers of an allocated pod that are not exempt
// from pod readiness.
func containersForReadiness(pod *v1.Pod) []v1.Container {
	// The annotations of other pods do not come from an allocation.
	if !kubecontainer.AllocatesPodSpec(pod) {
		return pod.Spec.Containers
	}
	return slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool {
		return podcontainers.HasReadinessExemption(pod.Annotations, c.Name)
	})
}

// areAllContainersExempt returns true if the allocated pod has exempt containers, but neither
// another regular container nor a sidecar. Nothing shows that such a pod can serve.
func areAllContainersExempt(pod *v1.Pod) bool {
	return len(pod.Spec.Containers) > 0 && len(containersForReadiness(pod)) == 0 &&
		!slices.ContainsFunc(pod.Spec.InitContainers, func(c v1.Container) bool { return podutil.IsRestartableInitContainer(&c) })
}
