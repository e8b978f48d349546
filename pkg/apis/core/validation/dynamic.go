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
// See KEP-5972, "Dynamic Subresource" and "Limitations".
func ValidatePodDynamicUpdate(newPod, oldPod *core.Pod, opts, addedOpts PodValidationOptions) field.ErrorList {
	metaPath := field.NewPath("metadata")
	specPath := field.NewPath("spec")
	containersPath := specPath.Child("containers")

	if len(newPod.Spec.Containers) == 0 {
		return field.ErrorList{field.Required(containersPath,
			"a pod must have at least one regular container; to stop all containers, delete the pod")}
	}

	changes := DiffContainers(&newPod.Spec, &oldPod.Spec)
	if errs := validateRegularContainerNames(&newPod.Spec, changes.Added, containersPath); len(errs) > 0 {
		// The remaining checks match containers by name, so they require unique names.
		return errs
	}
	if errs := validateStaticOrWindowsPodUpdate(newPod, oldPod, changes); len(errs) > 0 {
		return errs
	}

	// Validate the resulting pod against the rules for every pod update.
	allErrs := ValidateObjectMetaUpdate(&newPod.ObjectMeta, &oldPod.ObjectMeta, metaPath)
	allErrs = append(allErrs, validateAnnotationsAfterRemoval(newPod, oldPod, changes.Removed, metaPath.Child("annotations"), opts)...)
	allErrs = append(allErrs, dropMissingTargetErrors(validatePodMetadataAndSpec(newPod, opts), newPod, missingTargets(&oldPod.Spec, &newPod.Spec))...)
	allErrs = append(allErrs, validateDynamicPodFields(newPod, oldPod, specPath, opts)...)
	if len(changes.Removed) > 0 && len(changes.Added) == 0 {
		allErrs = dropPreexistingErrors(allErrs, newPod, oldPod, opts)
	}

	// Validate the individual changes.
	switch {
	case changes.Any() && !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers):
		return field.ErrorList{field.Forbidden(containersPath, "containers cannot be added or removed: the DynamicContainers feature gate is disabled")}
	case changes.Any():
		allErrs = append(allErrs, validatePodAcceptsChanges(oldPod, "containers")...)
	case podshelper.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Any():
		allErrs = append(allErrs, validatePodAcceptsChanges(oldPod, "volumes")...)
	}
	for _, i := range changes.Added {
		allErrs = append(allErrs, validateAddedContainer(i, newPod, oldPod, containersPath.Index(i))...)
	}
	allErrs = append(allErrs, validateAddedContainersAsOnCreate(newPod, changes.Added, specPath, addedOpts)...)
	if len(changes.Removed) > 0 {
		references := resourceFieldReferences(newPod, &oldPod.Status)
		for _, removed := range changes.Removed {
			allErrs = append(allErrs, validateRemovedContainer(removed, references[removed.Name], oldPod, containersPath.Key(removed.Name))...)
		}
	}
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

	return explainAddedReferences(dedupeErrors(allErrs), changes.Added)
}
