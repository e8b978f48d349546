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

package options

import (
	"slices"

	"github.com/spf13/pflag"

	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/expansion"
	"k8s.io/apiserver/pkg/admission/initializer"
	"k8s.io/component-base/featuregate"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/createequivalent"
	"k8s.io/kubernetes/pkg/kubeapiserver/admission/observer"
)

// dynamicExpansions holds the equivalent expansions of pods/dynamic. An update to pods/dynamic can
// introduce a container, like a pod creation, and can make the same changes as a pod update or a
// resize. See KEP-5972, "Fail-closed Admission Policy".
var dynamicExpansions = expansion.Table{
	{Resource: api.Resource("pods"), Subresource: api.PodSubresourceDynamic, Operation: admission.Update}: {
		{Resource: api.Resource("pods"), Operation: admission.Create},
		{Resource: api.Resource("pods"), Operation: admission.Update},
		{Resource: api.Resource("pods"), Subresource: "resize", Operation: admission.Update},
	},
}

func (a *AdmissionOptions) addDynamicFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&a.EnableCreateEquivalent, "enable-create-equivalent-admission", a.EnableCreateEquivalent, ""+
		"If true, admission webhooks and policies also receive each update of pods/dynamic as an UPDATE of pods and of pods/resize, "+
		"and an addition of containers or volumes as a CREATE of the resulting pod. If false, such an update is denied if a webhook or "+
		"policy matches one of these requests but not pods/dynamic. Has no effect unless a feature gate enables pods/dynamic.")
}

// guardDynamicUpdates prevents updates of pods/dynamic from bypassing the webhooks and policies for
// pods. It enables either create-equivalent or fail-closed admission, and returns the initializers
// to use.
func (a *AdmissionOptions) guardDynamicUpdates(gates featuregate.FeatureGate, initializers []admission.PluginInitializer) []admission.PluginInitializer {
	switch {
	case !features.AnyDynamicPodGateEnabled(gates):
		return initializers
	case a.EnableCreateEquivalent:
		// The first decorator is the innermost, so the plugin's metrics count only actual requests.
		a.GenericAdmission.Decorators = slices.Insert(a.GenericAdmission.Decorators, 0, admission.Decorator(&createequivalent.Decorator{}))
		return initializers
	default:
		return append(slices.Clip(initializers), initializer.NewEquivalentExpansions(dynamicExpansions))
	}
}

// observeAdmission lets the write queue of pods/dynamic measure the time in admission.
func observeAdmission(gates featuregate.FeatureGate, chain admission.Interface) admission.Interface {
	if !features.AnyDynamicPodGateEnabled(gates) {
		return chain
	}
	return observer.Wrap(chain)
}
