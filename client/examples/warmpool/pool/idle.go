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

package pool

import (
	"encoding/json"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
)

// tokenVolumeKey begins the key of the service account token volume in managedFields.
const tokenVolumeKey = `k:{"name":"kube-api-access-`

// isIdle returns true if the pod can be claimed.
func isIdle(pod *v1.Pod) bool {
	if pod.Labels[Label] != Idle || pod.DeletionTimestamp != nil {
		return false
	}
	// An added container could read the next workload's data, and the next workload could read an
	// added volume. Both would outlast every release.
	if hasAdditions(pod) {
		return false
	}
	// Until the kubelet observes the latest update, the status is stale.
	if pod.Status.ObservedGeneration < pod.Generation {
		return false
	}
	// The previous workload holds its resources until it has terminated, and has logs until it has
	// been discarded.
	for _, status := range pod.Status.ContainerStatuses {
		isDiscarded, _ := dynamiccontainers.Discarded(pod, status.Name)
		if !isDiscarded || dynamiccontainers.StateOf(pod, &status) == dynamiccontainers.StateRemoving {
			return false
		}
	}
	return slices.ContainsFunc(pod.Status.Conditions, func(condition v1.PodCondition) bool {
		return condition.Type == v1.PodReady && condition.Status == v1.ConditionTrue
	})
}

// hasAdditions returns true if the pod has a container or a volume that was added after its
// creation. The API server attributes each of those to the subresource through which it was added.
func hasAdditions(pod *v1.Pod) bool {
	for _, entry := range pod.ManagedFields {
		if entry.Subresource != "dynamic" || entry.FieldsV1 == nil {
			continue
		}
		var fields struct {
			Spec struct {
				Containers map[string]map[string]any `json:"f:containers"`
				Volumes    map[string]map[string]any `json:"f:volumes"`
			} `json:"f:spec"`
		}
		if data, err := entry.FieldsV1.MarshalJSON(); err != nil || json.Unmarshal(data, &fields) != nil {
			return true
		}
		for _, container := range fields.Spec.Containers {
			// A manager that has only changed a container does not own its name.
			if _, ownsName := container["f:name"]; ownsName {
				return true
			}
		}
		for key, volume := range fields.Spec.Volumes {
			// Client.Apply takes ownership of the token volume's name, although admission added that volume.
			if _, ownsName := volume["f:name"]; ownsName && !strings.HasPrefix(key, tokenVolumeKey) {
				return true
			}
		}
	}
	return len(pod.Spec.EphemeralContainers) > 0
}
