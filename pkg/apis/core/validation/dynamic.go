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
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

// ContainerChanges is the difference between the regular containers of two versions of a pod.
// Containers are matched by name, so their order does not matter.
type ContainerChanges = podcontainers.Changes[core.Container]

// DiffContainers returns the changes to the regular containers from oldSpec to newSpec.
func DiffContainers(newSpec, oldSpec *core.PodSpec) ContainerChanges {
	return podshelper.DiffContainers(newSpec.Containers, oldSpec.Containers)
}

// ValidatePodDynamicUpdate validates an update to the pods/dynamic subresource. The update may add
// and remove regular containers and volumes, each subject to its feature gate, and may change any
// field that the main resource or pods/resize may change. Any other change returns an error for the
// changed field.
//
// opts are the validation options for an update of oldPod, and addedOpts are the options for pod
// creation. Added containers are validated with addedOpts, so they cannot use values that are
// tolerated only because oldPod already has them.
//
// Each group of rules has its own file:
//   - dynamic_pod_state.go: which pods accept additions and removals, and when.
//   - dynamic_names.go: which names an added container can have.
//   - dynamic_added.go, dynamic_removed.go, dynamic_existing.go: the rules for one container.
//   - dynamic_volumes.go: the rules for one volume.
//   - dynamic_resources.go: resizes, pod-level resources and the QoS class.
//   - dynamic_pod_fields.go: all other fields of the spec, which are immutable by default.
//
// See KEP-5972, "Dynamic Subresource" and "Limitations".
func ValidatePodDynamicUpdate(newPod, oldPod *core.Pod, opts, addedOpts PodValidationOptions) field.ErrorList {
	specPath := field.NewPath("spec")
	containersPath := specPath.Child("containers")
	changes := DiffContainers(&newPod.Spec, &oldPod.Spec)

	// Part 1: Return early if further errors would not help the user.
	if len(newPod.Spec.Containers) == 0 {
		return field.ErrorList{field.Required(containersPath,
			"a pod must have at least one regular container; to stop all containers, delete the pod")}
	}
	// The remaining checks match containers by name, so they require unique names.
	if errs := validateRegularContainerNames(&newPod.Spec, changes.Added, containersPath); len(errs) > 0 {
		return errs
	}
	if errs := validateStaticOrWindowsPodUpdate(newPod, oldPod); len(errs) > 0 {
		return errs
	}
	// The subresource is also served if only the feature gate for volumes is enabled.
	if changes.Any() && !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return field.ErrorList{field.Forbidden(containersPath, "containers cannot be added or removed: the DynamicContainers feature gate is disabled")}
	}

	// Part 2: Validate the pod against the rules that also apply to the main resource.
	allErrs := validateResultingPod(newPod, oldPod, changes.Removed, opts)
	allErrs = append(allErrs, validateDynamicPodFields(newPod, oldPod, specPath, opts)...)
	// A pod that is invalid under the current rules must still be able to remove containers.
	if len(changes.Removed) > 0 && len(changes.Added) == 0 {
		allErrs = dropPreexistingErrors(allErrs, newPod, oldPod, opts)
	}

	// Part 3: Validate that the pod is in a state that allows additions and removals.
	if changes.Any() {
		allErrs = append(allErrs, validatePodAcceptsChanges(oldPod, "containers")...)
	} else if podshelper.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Any() {
		allErrs = append(allErrs, validatePodAcceptsChanges(oldPod, "volumes")...)
	}

	// Part 4: Validate the changes to the fields that validateDynamicPodFields ignores. Each field
	// that withOnlyPodFields clears must have a check here.
	for _, i := range changes.Added {
		allErrs = append(allErrs, validateAddedContainer(i, newPod, oldPod, containersPath.Index(i))...)
	}
	allErrs = append(allErrs, validateAddedContainersAsOnCreate(newPod, changes.Added, specPath, addedOpts)...)
	allErrs = append(allErrs, validateRemovedContainers(changes.Removed, newPod, oldPod, containersPath)...)
	for _, i := range changes.Existing {
		allErrs = append(allErrs, validateExistingContainer(&newPod.Spec.Containers[i], changes.Old[i], containersPath.Index(i))...)
	}
	allErrs = append(allErrs, validateDynamicInitContainers(newPod.Spec.InitContainers, oldPod.Spec.InitContainers, specPath.Child("initContainers"))...)
	if !apiequality.Semantic.DeepEqual(newPod.Spec.EphemeralContainers, oldPod.Spec.EphemeralContainers) {
		allErrs = append(allErrs, field.Forbidden(specPath.Child("ephemeralContainers"),
			"ephemeral containers cannot be changed through pods/dynamic; add them through pods/ephemeralcontainers"))
	}
	allErrs = append(allErrs, validateDynamicVolumes(newPod, oldPod, specPath.Child("volumes"), opts, addedOpts)...)
	allErrs = append(allErrs, validateDynamicResources(newPod, oldPod, changes, specPath, opts)...)

	// The remaining steps improve the message. They cannot make a rejected update valid.
	allErrs = dedupeErrors(allErrs)
	addMissingReferenceHints(allErrs, changes.Added)
	return allErrs
}

// validateResultingPod validates the update of the metadata, and that newPod is a valid pod. These
// are the first steps of ValidatePodUpdate, with exceptions for what a removed container leaves
// behind: its AppArmor annotation can be deleted, and an ephemeral container can still target it.
func validateResultingPod(newPod, oldPod *core.Pod, removed []*core.Container, opts PodValidationOptions) field.ErrorList {
	metaPath := field.NewPath("metadata")
	allErrs := ValidateObjectMetaUpdate(&newPod.ObjectMeta, &oldPod.ObjectMeta, metaPath)
	allErrs = append(allErrs, validateAnnotationsAfterRemoval(newPod, oldPod, removed, metaPath.Child("annotations"), opts)...)

	// The target may have been removed by this update or by an earlier one.
	removedTargets := missingTargets(oldPod.Spec.EphemeralContainers, &newPod.Spec)
	podErrs := validatePodMetadataAndSpec(newPod, opts)
	return append(allErrs, dropMissingTargetErrors(podErrs, newPod, removedTargets)...)
}
