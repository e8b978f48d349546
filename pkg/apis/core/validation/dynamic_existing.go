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
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateExistingContainer validates the changes to an existing regular container against the
// rules of the main resource and pods/resize.
func validateExistingContainer(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	return append(validateContainerUnchanged(newCtr, oldCtr, path),
		validateExistingResources(newCtr, oldCtr, path.Child("resources"))...)
}

// validateDynamicInitContainers validates that init containers change only as the main resource and
// pods/resize allow. Init containers run in order, so they cannot be reordered.
func validateDynamicInitContainers(newCtrs, oldCtrs []core.Container, path *field.Path) field.ErrorList {
	if !slices.EqualFunc(newCtrs, oldCtrs, sameName) {
		return field.ErrorList{field.Forbidden(path,
			"init containers cannot be added, removed, renamed or reordered: only regular containers can be added and removed; create a new pod instead")}
	}
	var allErrs field.ErrorList
	for i := range newCtrs {
		newCtr := &newCtrs[i]
		oldCtr := &oldCtrs[i]
		ctrPath := path.Index(i)
		allErrs = append(allErrs, validateContainerUnchanged(newCtr, oldCtr, ctrPath)...)
		if !podshelper.IsContainerResize(newCtr, oldCtr) {
			continue
		}
		allErrs = append(allErrs, validateExistingResources(newCtr, oldCtr, ctrPath.Child("resources"))...)
		restartsOnResize := slices.ContainsFunc(newCtr.ResizePolicy, func(p core.ContainerResizePolicy) bool {
			return p.RestartPolicy == core.RestartContainer
		})
		if restartsOnResize && !isRestartableInitContainer(newCtr) {
			allErrs = append(allErrs, field.Forbidden(ctrPath.Child("resources"), "non-sidecar init containers with a resize policy of RestartContainer cannot be resized"))
		}
	}
	return allErrs
}

// validateContainerUnchanged validates that only the image and the resources of an existing
// container change. A field that is added to Container later is therefore immutable.
// validateResultingPod validates the new image, and validateExistingResources the new resources.
func validateContainerUnchanged(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	for _, name := range changedFields(newCtr, oldCtr) {
		if name == "Image" || name == "Resources" {
			continue
		}
		allErrs = append(allErrs, field.Forbidden(path.Child(JSONName[v1.Container](name)), fmt.Sprintf(
			"only the image and the cpu and memory resources of existing container %q can be changed; to change other fields, remove the container and add one with another name", newCtr.Name)))
	}
	return allErrs
}

// validateExistingResources validates the resize of a container against the rules of pods/resize.
func validateExistingResources(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	if !podshelper.IsContainerResize(newCtr, oldCtr) {
		return nil
	}
	allErrs := validateContainerResize(&newCtr.Resources, &oldCtr.Resources, newCtr.ResizePolicy, path)
	allErrs = append(allErrs, validateOnlyResizableChanges(&newCtr.Resources, &oldCtr.Resources, path)...)
	return allErrs
}
