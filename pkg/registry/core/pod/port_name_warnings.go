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

package pod

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	podutil "k8s.io/kubernetes/pkg/api/pod"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// warningsForPortNames warns if an added container shares a port name with another container, and
// says which port a Service uses. A Service searches the regular containers before the sidecars.
// GetWarningsForPod assumes the opposite order, and warns only about the later container.
func warningsForPortNames(newPod, oldPod *api.Pod) (warnings []string) {
	type key struct {
		name     string
		protocol api.Protocol
	}
	type location struct {
		path    *field.Path
		isAdded bool
	}
	used := map[key]location{}
	visit := func(container *api.Container, path *field.Path, isAdded bool) {
		for i, port := range container.Ports {
			if port.Name == "" {
				continue
			}
			portPath := path.Child("ports").Index(i)
			first, isDuplicate := used[key{port.Name, port.Protocol}]
			const format = "%s: duplicate port name %q with %s, services that select ports by name will use %s while its container is ready"
			switch {
			case !isDuplicate:
				used[key{port.Name, port.Protocol}] = location{portPath, isAdded}
			case isAdded:
				warnings = append(warnings, fmt.Sprintf(format, portPath, port.Name, first.path, first.path))
			case first.isAdded:
				warnings = append(warnings, fmt.Sprintf(format, first.path, port.Name, portPath, first.path))
			}
		}
	}
	added := sets.New(pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers).Added...)
	for i := range newPod.Spec.Containers {
		visit(&newPod.Spec.Containers[i], field.NewPath("spec", "containers").Index(i), added.Has(i))
	}
	for i := range newPod.Spec.InitContainers {
		if container := &newPod.Spec.InitContainers[i]; podutil.IsRestartableInitContainer(container) {
			visit(container, field.NewPath("spec", "initContainers").Index(i), false)
		}
	}
	return warnings
}

// withoutDuplicatePortNames returns a shallow copy of the pod in which only the first port with
// each name has that name, so that GetWarningsForPod does not contradict warningsForPortNames.
func withoutDuplicatePortNames(pod *api.Pod) *api.Pod {
	result := *pod
	result.Spec.InitContainers = slices.Clone(pod.Spec.InitContainers)
	result.Spec.Containers = slices.Clone(pod.Spec.Containers)
	names := sets.New[string]()
	for container := range podutil.ContainerIter(&result.Spec, podutil.InitContainers|podutil.Containers) {
		container.Ports = slices.Clone(container.Ports)
		for i, port := range container.Ports {
			if names.Has(port.Name) {
				container.Ports[i].Name = ""
			}
			names.Insert(port.Name)
		}
	}
	return &result
}
