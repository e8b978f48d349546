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

package state

import (
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
)

// SpecAllocation is the part of an allocation that only the per-pod checkpoint stores. The shared
// checkpoint has only resources.
type SpecAllocation struct {
	// AllocatedSpec is the allocated pod spec, or nil if only resources are allocated.
	AllocatedSpec *v1.PodSpec
	// ContainerGenerations maps the name of each added container to the pod generation in which it was
	// allocated.
	ContainerGenerations map[string]int64
	// ReadinessExempt holds the names of the added containers that do not affect pod readiness.
	ReadinessExempt []string
	// Dynamic is true once an addition or a removal has been allocated.
	Dynamic bool
}

func (a SpecAllocation) cloneSpec() SpecAllocation {
	a.AllocatedSpec = a.AllocatedSpec.DeepCopy()
	a.ContainerGenerations = maps.Clone(a.ContainerGenerations)
	a.ReadinessExempt = slices.Clone(a.ReadinessExempt)
	return a
}
