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

package validation

import (
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateContainerStateTransitions validates that regular and init containers leave the terminated
// state only if they are allowed to restart. Contrary to the upstream comment at the call site, the
// kubelet can report containers that are not in the spec: removed containers.
func validateContainerStateTransitions(newPod, oldPod *core.Pod, statusPath *field.Path, opts PodValidationOptions) field.ErrorList {
	oldStatuses := oldPod.Status.ContainerStatuses
	if podshelper.IsDynamicallyUpdated(oldPod) {
		if restartAllMayBeInProgress(newPod, oldPod, opts) {
			return nil
		}
		oldStatuses = statusesForTransition(newPod.Status.ContainerStatuses, oldStatuses, oldPod.Spec.Containers)
	}
	allErrs := ValidateContainerStateTransition(newPod.Status.ContainerStatuses, oldStatuses, statusPath.Child("containerStatuses"), oldPod.Spec, opts)
	return append(allErrs, ValidateInitContainerStateTransition(newPod.Status.InitContainerStatuses, oldPod.Status.InitContainerStatuses, statusPath.Child("initContainerStatuses"), oldPod.Spec, opts)...)
}

// restartAllMayBeInProgress returns true if a removed container's RestartAllContainers rule may be
// restarting all containers of the pod. The rule itself is no longer in the spec.
func restartAllMayBeInProgress(newPod, oldPod *core.Pod, opts PodValidationOptions) bool {
	if !opts.AllowContainerRestartPolicyRules || !opts.AllowRestartAllContainers {
		return false
	}
	for _, pod := range []*core.Pod{newPod, oldPod} {
		for i := range pod.Status.Conditions {
			if c := &pod.Status.Conditions[i]; c.Type == core.AllContainersRestarting && c.Status == core.ConditionTrue {
				return true
			}
		}
	}
	return slices.ContainsFunc(oldPod.Status.ContainerStatuses, func(s core.ContainerStatus) bool {
		return !podshelper.StateOf(oldPod, &s).InSpec()
	})
}

// statusesForTransition returns a copy of oldStatuses with the state cleared for each container
// whose state transition cannot be validated against the spec:
//   - A removed container can restart under its own restart policy until the kubelet allocates the
//     removal, and the spec no longer has that policy.
//   - An added container that reuses the name of a removed container starts with a new state.
func statusesForTransition(newStatuses, oldStatuses []core.ContainerStatus, containers []core.Container) []core.ContainerStatus {
	// Clear a state instead of deleting its entry, because error messages include the index.
	result := slices.Clone(oldStatuses)
	for i := range result {
		old := &result[i]
		if !podshelper.HasContainer(containers, old.Name) || isNameReused(old, newStatuses) {
			old.State = core.ContainerState{}
		}
	}
	return result
}

// isNameReused returns true if newStatuses reports another container under the name of old. A
// restart of the same container also changes the ID, but increments the restart count.
func isNameReused(old *core.ContainerStatus, newStatuses []core.ContainerStatus) bool {
	return slices.ContainsFunc(newStatuses, func(s core.ContainerStatus) bool {
		return s.Name == old.Name && s.RestartCount == 0 && s.ContainerID != old.ContainerID
	})
}
