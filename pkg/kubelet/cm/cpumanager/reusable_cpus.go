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

package cpumanager

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager/state"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/utils/cpuset"
)

// withoutCPUsInUse returns the container's CPUs, except the CPUs of an init container that regular
// containers have since reused. Otherwise, an added container could receive those CPUs, because
// their current owner may come later in the spec or may be a terminating container.
func withoutCPUsInUse(s state.Reader, pod *v1.Pod, container *v1.Container, cpus cpuset.CPUSet) cpuset.CPUSet {
	isInit := func(name string) bool { return podcontainers.Find(pod.Spec.InitContainers, name) != nil }
	if !kubecontainer.AllocatesPodSpec(pod) || !isInit(container.Name) {
		return cpus
	}
	for name, inUse := range s.GetCPUAssignments()[string(pod.UID)] {
		if !isInit(name) {
			cpus = cpus.Difference(inUse)
		}
	}
	return cpus
}
