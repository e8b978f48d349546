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
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/kubelet/allocation/state"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// nextReadinessExemptions returns the names of the exempt containers after pod replaces the current
// allocation. Only an addition begins an exemption. Otherwise, anyone who can annotate a pod could
// keep it in its Services while its main container fails.
func nextReadinessExemptions(current state.PodResourceInfo, pod *v1.Pod) (names []string) {
	if current.AllocatedSpec == nil {
		return nil
	}
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		if !podcontainers.HasReadinessExemption(pod.Annotations, c.Name) {
			continue
		}
		wasExempt := slices.Contains(current.ReadinessExempt, c.Name)
		isAdded := !kubecontainer.IsSameContainer(podcontainers.Find(current.AllocatedSpec.Containers, c.Name), c)
		if wasExempt || isAdded {
			names = append(names, c.Name)
		}
	}
	return names
}

// withReadinessExemptions returns a copy of the annotations that exempts only the named containers.
func withReadinessExemptions(annotations map[string]string, names []string) map[string]string {
	result := make(map[string]string, len(annotations))
	for key, value := range annotations {
		if !strings.HasPrefix(key, podcontainers.ReadinessExemptAnnotationPrefix) {
			result[key] = value
		}
	}
	for _, name := range names {
		result[podcontainers.ReadinessExemptAnnotationPrefix+name] = "true"
	}
	return result
}
