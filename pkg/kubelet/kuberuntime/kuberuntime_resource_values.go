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

package kuberuntime

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
	kubeutil "k8s.io/kubernetes/pkg/kubelet/util"
)

// effectiveResources returns the resources that setActuatedContainerResources stores for c. A
// container without a limit has the pod-level limit.
func effectiveResources(pod *v1.Pod, c *v1.Container) *v1.ResourceRequirements {
	resources := c.Resources.DeepCopy()
	if utilfeature.DefaultFeatureGate.Enabled(features.InPlacePodLevelResourcesVerticalScaling) {
		resources.Limits = kubeutil.GetLimits(&kubeutil.ResourceOpts{PodResources: pod.Spec.Resources, ContainerResources: &c.Resources})
	}
	return resources
}

// resourceField is a request or a limit.
type resourceField struct {
	name    v1.ResourceName
	isLimit bool
}

// resourceFields are the fields that must fit the allocation, each on its own.
var resourceFields = [...]resourceField{{v1.ResourceCPU, false}, {v1.ResourceMemory, false}, {v1.ResourceCPU, true}, {v1.ResourceMemory, true}}

func (f resourceField) list(resources *v1.ResourceRequirements) v1.ResourceList {
	if f.isLimit {
		return resources.Limits
	}
	return resources.Requests
}

// resourceValues holds the resourceFields in millicores and bytes. An unset field is zero.
type resourceValues [len(resourceFields)]int64

func valuesOf(resources *v1.ResourceRequirements) (values resourceValues) {
	if resources == nil {
		return values
	}
	for i, field := range resourceFields {
		scale := resource.Scale(0)
		if field.name == v1.ResourceCPU {
			scale = resource.Milli
		}
		quantity := field.list(resources)[field.name]
		values[i] = quantity.ScaledValue(scale)
	}
	return values
}

func (v resourceValues) plus(other resourceValues) resourceValues {
	for i := range v {
		v[i] += other[i]
	}
	return v
}

func (v resourceValues) atMost(other resourceValues) resourceValues {
	for i := range v {
		v[i] = min(v[i], other[i])
	}
	return v
}

// increaseOver returns by how much v exceeds current, except for the fields that podLevel sets.
func (v resourceValues) increaseOver(current, podLevel resourceValues) (increase resourceValues) {
	for i := range v {
		if podLevel[i] == 0 {
			increase[i] = max(v[i]-current[i], 0)
		}
	}
	return increase
}

func (v resourceValues) exceeds(other resourceValues) bool {
	return v.increaseOver(other, resourceValues{}) != resourceValues{}
}

// withoutIncreases returns a copy of desired in which no field is greater than in current.
func withoutIncreases(desired, current *v1.ResourceRequirements) v1.ResourceRequirements {
	result := desired.DeepCopy()
	for _, field := range resourceFields {
		list := field.list(result)
		// A request of 0 must stay, because a missing request defaults to the limit.
		if limit, ok := field.list(current)[field.name]; !ok {
			delete(list, field.name)
		} else if limit.Cmp(list[field.name]) < 0 {
			list[field.name] = limit
		}
	}
	return *result
}
