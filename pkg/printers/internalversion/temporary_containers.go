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

package internalversion

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	corev1 "k8s.io/kubernetes/pkg/apis/core/v1"
	"k8s.io/kubernetes/pkg/features"
)

// temporaryContainers returns the names of the containers that podcontainers.WithoutTemporary
// drops, if the feature gate is enabled.
func temporaryContainers(pod *api.Pod) sets.Set[string] {
	// Most pods need no conversion.
	isUpdated := slices.ContainsFunc(pod.Status.Conditions, func(c api.PodCondition) bool { return v1.PodConditionType(c.Type) == v1.DynamicallyUpdated })
	if !isUpdated || !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return nil
	}
	var versioned v1.Pod
	if err := corev1.Convert_core_Pod_To_v1_Pod(pod, &versioned, nil); err != nil {
		return nil
	}
	names := sets.New[string]()
	for _, c := range podcontainers.Diff(podcontainers.WithoutTemporary(&versioned).Spec.Containers, versioned.Spec.Containers).Removed {
		names.Insert(c.Name)
	}
	return names
}
