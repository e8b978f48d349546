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
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/utils/ptr"
)

// validateAddedContainer validates the additional restrictions that apply only to added containers.
func validateAddedContainer(index int, newPod, oldPod *core.Pod, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	ctr := &newPod.Spec.Containers[index]

	if statusField := statusFieldWithContainer(&oldPod.Status, ctr.Name); statusField != "" {
		allErrs = append(allErrs, nameInUseError(path.Child("name"), ctr.Name, statusField, oldPod))
	}

	// An ephemeral container that has not started would join the added container by mistake.
	for _, ephemeral := range newPod.Spec.EphemeralContainers {
		if ephemeral.TargetContainerName == ctr.Name && !hasStarted(oldPod.Status.EphemeralContainerStatuses, ephemeral.Name) {
			allErrs = append(allErrs, field.Invalid(path.Child("name"), ctr.Name,
				fmt.Sprintf("ephemeral container %q has not started and targets a removed container with this name; use another name", ephemeral.Name)))
		}
	}

	if ctr.SecurityContext != nil && ptr.Deref(ctr.SecurityContext.Privileged, false) {
		allErrs = append(allErrs, field.Forbidden(path.Child("securityContext", "privileged"),
			"privileged containers cannot be added to a running pod; create a new pod instead"))
	}

	for j := range ctr.Ports {
		if ctr.Ports[j].HostPort == 0 {
			continue
		}
		msg := "containers added to a running pod cannot use host ports, because the scheduler did not reserve them; remove hostPort"
		if newPod.Spec.HostNetwork {
			msg = "containers added to a running pod cannot use host ports, because the scheduler did not reserve them; " +
				"remove all ports from this container (with hostNetwork, hostPort defaults to containerPort)"
		}
		allErrs = append(allErrs, field.Forbidden(path.Child("ports").Index(j).Child("hostPort"), msg))
	}

	for resourcePath, name := range unresizableResources(&ctr.Resources, path.Child("resources")) {
		err := field.NotSupported(resourcePath, name, sets.List(supportedResizeResources))
		err.Detail = "containers added to a running pod can only request cpu and memory; create a new pod instead"
		allErrs = append(allErrs, err)
	}
	return allErrs
}

// validateAddedContainersAsOnCreate validates the added containers against the rules for pod
// creation, which are stricter than those for an update. added has their indices in the spec.
//
// The function validates a copy of the spec that has no other containers, and returns only the
// errors in the added containers. The rest of the pod need not be valid for creation.
func validateAddedContainersAsOnCreate(newPod *core.Pod, added []int, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	if len(added) == 0 {
		return nil
	}
	spec := newPod.Spec
	spec.InitContainers = nil
	spec.EphemeralContainers = nil
	spec.Containers = make([]core.Container, 0, len(added))
	for _, i := range added {
		spec.Containers = append(spec.Containers, newPod.Spec.Containers[i])
	}

	// These are the steps of ValidatePodCreate that can report an error in a regular container.
	errs := ValidatePodSpec(&spec, &newPod.ObjectMeta, specPath, opts)
	errs = append(errs, validateContainersOnlyForPod(spec.Containers, specPath.Child("containers"))...)
	errs = append(errs, validateSeccompAnnotationsAndFields(newPod.ObjectMeta, &spec, specPath)...)
	errs = append(errs, validateAppArmorAnnotationsAndFieldsMatchOnCreate(newPod.ObjectMeta, &spec, specPath)...)

	var allErrs field.ErrorList
	for _, err := range errs {
		location, ok := containerFieldOf(err)
		if !ok || location.index >= len(added) {
			// validateResultingPod validates the rest of the pod.
			continue
		}
		// Report the container's index in the request, not its index in the copy.
		err.Field = specPath.Child("containers").Index(added[location.index]).String() + location.subpath
		allErrs = append(allErrs, err)
	}
	return allErrs
}

// addMissingReferenceHints sets the detail of each error for an added container that references a
// volume or a resource claim that the pod does not have.
func addMissingReferenceHints(errs field.ErrorList, added []int) {
	volumeHint := "an added container can only use volumes in spec.volumes, which cannot be changed on an existing pod"
	if utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) {
		volumeHint = "an added container can only use volumes in spec.volumes; add a valid volume with this name in the same update"
	}
	for _, err := range errs {
		if err.Type != field.ErrorTypeNotFound {
			continue
		}
		location, ok := containerFieldOf(err)
		if !ok || !slices.Contains(added, location.index) {
			continue
		}
		// A container can fail to find only a claim or a volume.
		if strings.HasPrefix(location.subpath, ".resources.claims") {
			err.Detail = "an added container can only reference resource claims in spec.resourceClaims, which cannot be changed on an existing pod"
		} else if err.Detail == "" {
			err.Detail = volumeHint
		}
	}
}
