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
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateRemovedContainers validates that the containers can be removed. They have no index in the
// request, so the errors name them as in "spec.containers[name]".
func validateRemovedContainers(removed []*core.Container, newPod, oldPod *core.Pod, path *field.Path) field.ErrorList {
	if len(removed) == 0 {
		return nil
	}
	var allErrs field.ErrorList
	references := resourceFieldReferences(newPod, &oldPod.Status)
	for _, ctr := range removed {
		allErrs = append(allErrs, validateRemovedContainer(ctr, references[ctr.Name], oldPod, path.Key(ctr.Name))...)
	}
	return allErrs
}

// validateRemovedContainer validates that a container can be removed. refs are the paths of the
// downward API fields that reference the container's resources.
func validateRemovedContainer(removed *core.Container, refs []string, oldPod *core.Pod, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList

	if len(refs) > 0 {
		allErrs = append(allErrs, field.Forbidden(path, fmt.Sprintf(
			"the container cannot be removed while the downward API references its resources in %s; remove the referencing containers and volumes in the same update", strings.Join(refs, ", "))))
	}

	if j := slices.IndexFunc(removed.Ports, func(port core.ContainerPort) bool { return port.HostPort != 0 }); j >= 0 {
		allErrs = append(allErrs, field.Forbidden(path.Child("ports").Index(j).Child("hostPort"),
			"a container with a host port cannot be removed from a running pod, because the port stays reserved for the pod; delete the pod instead"))
	}

	for resourcePath := range unresizableResources(&removed.Resources, path.Child("resources")) {
		allErrs = append(allErrs, field.Forbidden(resourcePath,
			"a container that requests resources other than cpu and memory cannot be removed from a running pod; delete the pod instead (a LimitRange can set such a request)"))
	}
	if claims := oldPod.Status.ExtendedResourceClaimStatus; claims != nil {
		for i := range claims.RequestMappings {
			if claims.RequestMappings[i].ContainerName == removed.Name {
				allErrs = append(allErrs, field.Forbidden(path, fmt.Sprintf(
					"the container cannot be removed while status.extendedResourceClaimStatus maps its extended resource %s to a resource claim; delete the pod instead", claims.RequestMappings[i].ResourceName)))
			}
		}
	}
	return allErrs
}

// resourceFieldReferences returns the paths of all downward API fields in the pod that reference a
// container's resources, keyed by the name of the referenced container.
func resourceFieldReferences(pod *core.Pod, status *core.PodStatus) map[string][]string {
	refs := map[string][]string{}
	specPath := field.NewPath("spec")
	add := func(ref *core.ResourceFieldSelector, path *field.Path) {
		if ref != nil {
			refs[ref.ContainerName] = append(refs[ref.ContainerName], path.Child("resourceFieldRef").String())
		}
	}
	for i := range pod.Spec.Volumes {
		volume := &pod.Spec.Volumes[i]
		path := specPath.Child("volumes").Index(i)
		if volume.DownwardAPI != nil {
			for j := range volume.DownwardAPI.Items {
				add(volume.DownwardAPI.Items[j].ResourceFieldRef, path.Child("downwardAPI", "items").Index(j))
			}
		}
		if volume.Projected != nil {
			for j := range volume.Projected.Sources {
				if source := volume.Projected.Sources[j].DownwardAPI; source != nil {
					for k := range source.Items {
						add(source.Items[k].ResourceFieldRef, path.Child("projected", "sources").Index(j).Child("downwardAPI", "items").Index(k))
					}
				}
			}
		}
	}
	podshelper.VisitContainersWithPath(&pod.Spec, specPath, func(c *core.Container, path *field.Path) bool {
		// An ephemeral container never restarts, so its references do not matter after it has started.
		if hasStarted(status.EphemeralContainerStatuses, c.Name) {
			return true
		}
		for i := range c.Env {
			if c.Env[i].ValueFrom != nil && c.Env[i].ValueFrom.ResourceFieldRef != nil {
				add(c.Env[i].ValueFrom.ResourceFieldRef, path.Child("env").Index(i).Child("valueFrom"))
			}
		}
		return true
	})
	return refs
}

// hasStarted returns true if the named container is running or has terminated.
func hasStarted(statuses []core.ContainerStatus, name string) bool {
	status := podshelper.FindStatus(statuses, name)
	return status != nil && (status.State.Running != nil || status.State.Terminated != nil)
}

// validateAnnotationsAfterRemoval wraps ValidatePodSpecificAnnotationUpdates to allow deleting the
// AppArmor annotations of removed containers.
func validateAnnotationsAfterRemoval(newPod, oldPod *core.Pod, removed []*core.Container, path *field.Path, opts PodValidationOptions) field.ErrorList {
	oldAnnotations := maps.Clone(oldPod.Annotations)
	for _, ctr := range removed {
		delete(oldAnnotations, v1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix+ctr.Name)
	}
	return ValidatePodSpecificAnnotationUpdates(newPod, oldAnnotations, path, opts)
}
