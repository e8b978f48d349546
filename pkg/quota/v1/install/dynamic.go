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

package install

import (
	v1 "k8s.io/api/core/v1"
	quota "k8s.io/apiserver/pkg/quota/v1"
	"k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
	"k8s.io/utils/clock"
)

// hasUsageChanged returns true if the pod's charge has changed, for example because a removed
// container has terminated.
func hasUsageChanged(oldPod, newPod *v1.Pod) bool {
	if !core.ChargesPodStatus(oldPod) && !core.ChargesPodStatus(newPod) {
		return false
	}
	oldUsage, oldErr := core.PodUsageFunc(oldPod, clock.RealClock{})
	newUsage, newErr := core.PodUsageFunc(newPod, clock.RealClock{})
	return oldErr != nil || newErr != nil || !quota.Equals(oldUsage, newUsage)
}
