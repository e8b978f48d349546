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
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/quota/v1/evaluator/core"
)

// hasContainersChanged returns true if regular containers were added or removed, or if a removed
// container has terminated or released its memory, and so no longer counts against the quota.
//
// The function does not check the feature gate, which may not be set on kube-controller-manager.
// None of these changes can occur in a cluster that has the feature disabled.
func hasContainersChanged(oldPod, newPod *v1.Pod) bool {
	if podcontainers.Diff(newPod.Spec.Containers, oldPod.Spec.Containers).Any() {
		return true
	}
	if wasHeld, isHeld := core.HoldsUnallocatedMemory(oldPod), core.HoldsUnallocatedMemory(newPod); wasHeld != isHeld ||
		isHeld && !apiequality.Semantic.DeepEqual(oldPod.Status.Resources, newPod.Status.Resources) {
		return true
	}
	for _, old := range podcontainers.Statuses(oldPod, podcontainers.Removing, podcontainers.Removed) {
		wasRemoving := podcontainers.StateOf(oldPod, old) == podcontainers.Removing
		status := podcontainers.FindStatus(newPod, old.Name)
		// The first status after an update shows which containers run at the same time.
		if wasRemoving && oldPod.Status.ObservedGeneration != newPod.Status.ObservedGeneration {
			return true
		}
		// A terminated container counts while its status has resources.
		if (wasRemoving || old.Resources != nil) && (status == nil || podcontainers.StateOf(newPod, status) == podcontainers.Removed) {
			return true
		}
	}
	return false
}
