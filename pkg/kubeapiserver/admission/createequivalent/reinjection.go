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

package createequivalent

import (
	v1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	api "k8s.io/kubernetes/pkg/apis/core"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// mergeReinjected leaves one version of each container and volume of the stored pod in the mutated
// CREATE. An injector does not expect a new pod to have its sidecar, and may inject it again. Later
// mutators do not expect duplicates.
func mergeReinjected(mutated *v1.Pod, stored *api.Pod) {
	var own v1.PodSpec
	// This conversion cannot fail.
	utilruntime.Must(apiv1.Convert_core_PodSpec_To_v1_PodSpec(&stored.Spec, &own, nil))
	containerName := func(c *v1.Container) string { return c.Name }
	spec := &mutated.Spec
	spec.InitContainers = withoutReinjected(spec.InitContainers, own.InitContainers, containerName)
	spec.Containers = withoutReinjected(spec.Containers, own.Containers, containerName)
	spec.Volumes = withoutReinjected(spec.Volumes, own.Volumes, func(v *v1.Volume) string { return v.Name })
}

// withoutReinjected returns one version of each name that is in own. A version that differs from
// the pod's own has priority, because an addition may depend on that difference.
func withoutReinjected[T any](mutated, own []T, nameOf func(*T) string) (result []T) {
	mutatedVersions := byName(mutated, nameOf)
	ownVersions := byName(own, nameOf)
	for i := range mutated {
		name := nameOf(&mutated[i])
		versions := mutatedVersions[name]
		if len(ownVersions[name]) == 0 {
			result = append(result, mutated[i])
		} else if versions[0] == &mutated[i] {
			chosen := versions[0]
			for _, version := range versions[1:] {
				if !contains(ownVersions[name], version) {
					chosen = version
				}
			}
			result = append(result, *chosen)
		}
	}
	return result
}
