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

package features

import "k8s.io/component-base/featuregate"

// AnyDynamicPodGateEnabled returns true if DynamicContainers or DynamicNodeLocalEphemeralVolumes is
// enabled. Either gate enables what the two features share: the pods/dynamic subresource, its
// admission, and the allocation of whole pod specs in the kubelet.
func AnyDynamicPodGateEnabled(gates featuregate.FeatureGate) bool {
	return gates.Enabled(DynamicContainers) || gates.Enabled(DynamicNodeLocalEphemeralVolumes)
}
