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

package stats

import (
	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
)

// allocatedPodProvider is a Provider that knows the allocated spec of its pods.
type allocatedPodProvider interface {
	GetAllocatedPod(pod *v1.Pod) *v1.Pod
}

// allocatedVolumes returns the current volumes of the pod. s.pod lacks added volumes, which must
// count toward the pod's ephemeral storage.
func (s *volumeStatCalculator) allocatedVolumes() []v1.Volume {
	if provider, ok := s.statsProvider.(allocatedPodProvider); ok && utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		return provider.GetAllocatedPod(s.pod).Spec.Volumes
	}
	return s.pod.Spec.Volumes
}
