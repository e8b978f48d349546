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

package kubelet

import (
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/hold"
)

// hasHoldBinary returns true if the kubelet can start held commands.
func hasHoldBinary(logger klog.Logger) bool {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return false
	}
	if _, err := hold.Installed(); err != nil {
		logger.Info("Not declaring the HeldCommands feature, because kubelet-hold is not installed next to the kubelet", "err", err)
		return false
	}
	return true
}
