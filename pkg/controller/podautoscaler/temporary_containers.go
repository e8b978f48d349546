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

package podautoscaler

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
)

// omitTemporaryWithoutRequest keeps a temporary container that lacks a request from stopping the
// scaling of the whole workload. It replaces each affected pod in pods with a copy that omits such
// containers, so that matchContainers also subtracts their usage. All other temporary containers
// count, because commands can be the workload.
func omitTemporaryWithoutRequest(pods []*v1.Pod, container string, resource v1.ResourceName) {
	// A metric for one container needs no other container's request.
	if container != "" {
		return
	}
	for i, pod := range pods {
		if !podcontainers.IsDynamicallyUpdated(pod) {
			continue
		}
		// With pod-level requests, a container needs no request.
		if _, err := calculateRequests([]*v1.Pod{pod}, container, resource); err == nil {
			continue
		}
		without := *pod
		without.Spec.Containers = slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool {
			_, hasRequest := c.Resources.Requests[resource]
			return !hasRequest && podcontainers.IsTemporary(pod, c.Name)
		})
		pods[i] = &without
	}
}
