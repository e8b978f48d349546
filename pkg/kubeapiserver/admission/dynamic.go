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

package admission

import (
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/expansion"
	"k8s.io/apiserver/pkg/admission/initializer"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
)

// newEquivalentExpansions returns an initializer that gives admission plugins the equivalent
// expansions of pods/dynamic. The table is empty if the feature gate is disabled.
//
// An update to pods/dynamic can introduce a container, like a pod creation, and can make the same
// changes as a pod update or a resize. A webhook or policy that intercepts any of these requests
// must also intercept pods/dynamic. See KEP-5972, "Fail-closed Admission Policy".
func newEquivalentExpansions() admission.PluginInitializer {
	var expansions expansion.Table
	if utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		pods := schema.GroupResource{Resource: "pods"}
		expansions = expansion.Table{
			{Resource: pods, Subresource: api.PodSubresourceDynamic, Operation: admission.Update}: {
				{Resource: pods, Operation: admission.Create},
				{Resource: pods, Operation: admission.Update},
				{Resource: pods, Subresource: "resize", Operation: admission.Update},
			},
		}
	}
	return initializer.NewEquivalentExpansions(expansions)
}
