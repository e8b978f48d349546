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

package server

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// hasContainer returns true if the named container is in the pod spec, or if it was removed and the
// pod status still lists it.
func hasContainer(pod *v1.Pod, name string) bool {
	if kubecontainer.GetContainerSpec(pod, name) != nil {
		return true
	}
	// Names in the status are not validated.
	if len(validation.IsDNS1123Label(name)) > 0 {
		return false
	}
	return podcontainers.FindStatus(pod, name) != nil && kubecontainer.AllocatesPodSpec(pod)
}
