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
	"fmt"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

// This file has the changes to the validation of the main resource, pods/resize and
// pods/ephemeralcontainers. For pods/status, see dynamic_status.go.

// validateNoDynamicChanges validates that an update to the main resource does not add or remove
// regular containers or volumes. The error directs the user to pods/dynamic. If the feature gate
// for a change is disabled, the function returns nil and the caller rejects the update instead.
func validateNoDynamicChanges(newPod, oldPod *core.Pod, specPath *field.Path) field.ErrorList {
	if utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		if changes := DiffContainers(&newPod.Spec, &oldPod.Spec); changes.Any() {
			return useDynamicError(specPath, "containers", changes.Removed, func(c *core.Container) string { return c.Name })
		}
	}
	if utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		if changes := podshelper.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes); changes.Any() {
			return useDynamicError(specPath, "volumes", changes.Removed, func(v *core.Volume) string { return v.Name })
		}
	}
	return nil
}

// useDynamicError names what pods/dynamic would remove, because a JSON merge patch or a stale
// manifest removes every item that it omits.
func useDynamicError[T any](specPath *field.Path, list string, removed []*T, nameOf func(*T) string) field.ErrorList {
	advice := "use the pods/dynamic subresource (kubectl edit, patch or replace with --subresource=dynamic)"
	if len(removed) > 0 {
		var names []string
		for _, item := range removed {
			names = append(names, strconv.Quote(nameOf(item)))
		}
		advice = fmt.Sprintf("this update would remove %s, which cannot be undone; unless you intend that, patch with --type=strategic, or copy the existing %s from the pod; then %s",
			strings.Join(names, ", "), list, advice)
	}
	return field.ErrorList{field.Forbidden(specPath.Child(list), "pod updates may not add or remove "+list+"; "+advice)}
}

// validateExistingPodMetadataAndSpec wraps validatePodMetadataAndSpec for pod updates. It tolerates
// an ephemeral container whose target was removed. Ephemeral containers cannot be removed, so the
// missing target would otherwise invalidate every later update.
func validateExistingPodMetadataAndSpec(newPod, oldPod *core.Pod, opts PodValidationOptions) field.ErrorList {
	removedTargets := missingTargets(oldPod.Spec.EphemeralContainers, &oldPod.Spec)
	return dropMissingTargetErrors(validatePodMetadataAndSpec(newPod, opts), newPod, removedTargets)
}

// validateAddedEphemeralContainers validates that a new ephemeral container does not reuse the name
// of a removed container that still has a status. The removed container may still be running and
// would be mistaken for the ephemeral container.
func validateAddedEphemeralContainers(newPod, oldPod *core.Pod, path *field.Path) field.ErrorList {
	if !podshelper.IsDynamicallyUpdated(oldPod) {
		return nil
	}
	old := sets.New[string]()
	for i := range oldPod.Spec.EphemeralContainers {
		old.Insert(oldPod.Spec.EphemeralContainers[i].Name)
	}
	var allErrs field.ErrorList
	for i := range newPod.Spec.EphemeralContainers {
		name := newPod.Spec.EphemeralContainers[i].Name
		if old.Has(name) {
			continue
		}
		if statusField := statusFieldWithContainer(&oldPod.Status, name); statusField != "" {
			allErrs = append(allErrs, nameInUseError(path.Index(i).Child("name"), name, statusField, oldPod))
		}
	}
	return LimitDynamicErrors(allErrs, path)
}

// withoutRemovedStatuses returns a pod that has only the statuses of the containers in the spec,
// for use with isPodResizeRequestSupported. The status of a removed container might not report
// resources, which would wrongly suggest that the node does not support resize. A pod that was not
// dynamically updated is returned unchanged.
func withoutRemovedStatuses(pod *core.Pod) core.Pod {
	if !podshelper.IsDynamicallyUpdated(pod) {
		return *pod
	}
	result := core.Pod{}
	for i := range pod.Status.ContainerStatuses {
		if status := &pod.Status.ContainerStatuses[i]; podshelper.StateOf(pod, status).InSpec() {
			result.Status.ContainerStatuses = append(result.Status.ContainerStatuses, *status)
		}
	}
	return result
}
