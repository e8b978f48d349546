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

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateRegularContainerNames validates that the names of regular containers are unique, and that
// no added container has the name of an init or ephemeral container.
func validateRegularContainerNames(spec *core.PodSpec, added []int, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	names := sets.New[string]()
	for i := range spec.Containers {
		// validatePodMetadataAndSpec reports empty names.
		if name := spec.Containers[i].Name; name != "" && names.Has(name) {
			allErrs = append(allErrs, field.Duplicate(path.Index(i).Child("name"), name))
		} else {
			names.Insert(name)
		}
	}
	for _, i := range added {
		name := spec.Containers[i].Name
		namePath := path.Index(i).Child("name")
		if podshelper.HasContainer(spec.InitContainers, name) {
			allErrs = append(allErrs, field.Invalid(namePath, name, "is the name of an init container of this pod; use another name"))
		}
		if slices.ContainsFunc(spec.EphemeralContainers, func(c core.EphemeralContainer) bool { return c.Name == name }) {
			allErrs = append(allErrs, field.Invalid(namePath, name, "is the name of an ephemeral container of this pod; use another name"))
		}
	}
	return allErrs
}

// statusFieldWithContainer returns the name of the pod status field that has an entry for the named
// container, or "" if no field has one.
func statusFieldWithContainer(status *core.PodStatus, name string) string {
	switch {
	case podshelper.FindStatus(status.ContainerStatuses, name) != nil:
		return "containerStatuses"
	case podshelper.FindStatus(status.InitContainerStatuses, name) != nil:
		return "initContainerStatuses"
	case podshelper.FindStatus(status.EphemeralContainerStatuses, name) != nil:
		return "ephemeralContainerStatuses"
	}
	return ""
}

// nameInUseError returns the error for an added container whose name is in the pod's status.
func nameInUseError(path *field.Path, name, statusField string, pod *core.Pod) *field.Error {
	status := podshelper.FindStatus(pod.Status.ContainerStatuses, name)
	isTerminating := status != nil && podshelper.StateOf(pod, status) == podcontainers.Removing
	var reason string
	switch {
	case statusField != "containerStatuses":
		reason = fmt.Sprintf("a container with this name still has an entry in status.%s; use another name", statusField)
	case podcontainers.IsDiscarded(pod.Annotations, name):
		reason = "a removed container with this name is being discarded; wait until its status is gone, or use another name"
	case isTerminating:
		reason = "a removed container with this name is still terminating; use another name (a removal cannot be reverted, even before the kubelet allocates it)"
	default:
		reason = fmt.Sprintf("a container with this name still has an entry in status.%s; use another name, or first discard the removed container with the annotation %s%s=true",
			statusField, podcontainers.DiscardAnnotationPrefix, name)
	}
	return field.Forbidden(path, fmt.Sprintf("%q is in use: %s", name, reason))
}

func sameName(a, b core.Container) bool {
	return a.Name == b.Name
}
