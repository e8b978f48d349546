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
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

// countedContainerStatuses returns the statuses that determine the READY, STATUS and RESTARTS
// columns. If the feature gate is enabled, removed and temporary containers are excluded.
// Unallocated containers are sorted last because STATUS shows the first reason in the list, and
// Unallocated must not hide a crashing container.
func countedContainerStatuses(pod *api.Pod) []api.ContainerStatus {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return pod.Status.ContainerStatuses
	}
	var allocated, unallocated []api.ContainerStatus
	temporary := temporaryContainers(pod)
	for _, status := range pod.Status.ContainerStatuses {
		if temporary.Has(status.Name) {
			continue
		}
		switch pods.StateOf(pod, &status) {
		case podcontainers.Allocated:
			allocated = append(allocated, status)
		case podcontainers.Unallocated:
			unallocated = append(unallocated, status)
		}
	}
	return append(allocated, unallocated...)
}
