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

package pod

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	podutil "k8s.io/kubernetes/pkg/api/pod"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/features"
)

type podDynamicStrategy struct {
	podStrategy
}

// DynamicStrategy is the update strategy of the pods/dynamic subresource, which adds and removes
// regular containers and volumes. See KEP-5972, "Dynamic Subresource".
var DynamicStrategy = podDynamicStrategy{Strategy}

// GetResetFieldsFilter returns a filter for the fields that no field manager owns.
func (s podDynamicStrategy) GetResetFieldsFilter() map[fieldpath.APIVersion]fieldpath.Filter {
	filters := fieldpath.NewExcludeFilterSetMap(s.GetResetFields())
	filters["v1"] = discardAnnotationsFilter{next: filters["v1"]}
	return filters
}

// PrepareForUpdate ignores the status in the request, as the main resource does. Unlike the main
// resource, it then writes the status itself: it sets the DynamicallyUpdated condition, and reports
// the containers, volumes and resources that the kubelet may hold until it has seen the update.
// Changes to immutable fields are left in place for ValidateUpdate to reject.
func (podDynamicStrategy) PrepareForUpdate(ctx context.Context, obj, old runtime.Object) {
	newPod := obj.(*api.Pod)
	oldPod := old.(*api.Pod)

	newPod.Status = oldPod.Status
	reportPendingRemovals(newPod, oldPod)
	reportVolumesOfRemovedContainers(newPod, oldPod)
	dropAnnotationsOfRemovedContainers(newPod, oldPod)
	dropStaleDiscardAnnotations(newPod, oldPod)
	dropStaleManagedFields(newPod)

	if utilfeature.DefaultFeatureGate.Enabled(features.PodLevelResourcesFixDefaulting) {
		if newPod.Spec.Resources == nil && oldPod.Spec.Resources != nil {
			// Preserve pod-level resources if an older client dropped the field.
			newPod.Spec.Resources = oldPod.Spec.Resources.DeepCopy()
		}
		// A resize gets the same defaults as through pods/resize, because quota relies on them. Other
		// updates get none, because the current containers would then constrain later additions.
		if newPod.Spec.Resources != nil && pods.IsResize(&newPod.Spec, &oldPod.Spec) {
			podutil.DefaultPodLevelResources(newPod)
		}
	}

	podutil.DropDisabledPodFields(newPod, oldPod)
	dropDisabledFieldsOfAddedContainers(newPod, oldPod)
	dropDisabledFieldsOfAddedVolumes(newPod, oldPod)
	updatePodGeneration(newPod, oldPod)
	setDynamicallyUpdated(newPod, oldPod)
	reportPendingResources(newPod, oldPod)
}

// dropAnnotationsOfRemovedContainers drops the legacy AppArmor annotations and the readiness
// exemptions of removed containers. Validation rejects the former for a container that does not
// exist, and the latter would apply to the next container with that name. An annotation that the
// update adds or changes is left in place.
func dropAnnotationsOfRemovedContainers(newPod, oldPod *api.Pod) {
	for _, removed := range corevalidation.DiffContainers(&newPod.Spec, &oldPod.Spec).Removed {
		for _, key := range []string{api.DeprecatedAppArmorAnnotationKeyPrefix + removed.Name, podcontainers.ReadinessExemptAnnotationPrefix + removed.Name} {
			if old, found := oldPod.Annotations[key]; found && newPod.Annotations[key] == old {
				delete(newPod.Annotations, key)
			}
		}
	}
}

// dropDisabledFieldsOfAddedContainers drops the fields of disabled features from added containers,
// as on pod creation, even if existing containers use those fields.
func dropDisabledFieldsOfAddedContainers(newPod, oldPod *api.Pod) {
	added := corevalidation.DiffContainers(&newPod.Spec, &oldPod.Spec).Added
	if len(added) == 0 {
		return
	}
	addedOnly := &api.Pod{ObjectMeta: *newPod.ObjectMeta.DeepCopy(), Spec: *newPod.Spec.DeepCopy()}
	addedOnly.Spec.InitContainers = nil
	addedOnly.Spec.EphemeralContainers = nil
	addedOnly.Spec.Containers = nil
	for _, i := range added {
		addedOnly.Spec.Containers = append(addedOnly.Spec.Containers, *newPod.Spec.Containers[i].DeepCopy())
	}
	podutil.DropDisabledPodFields(addedOnly, nil)
	for n, i := range added {
		newPod.Spec.Containers[i] = addedOnly.Spec.Containers[n]
	}
}

// dropDisabledFieldsOfAddedVolumes is dropDisabledFieldsOfAddedContainers for volumes.
func dropDisabledFieldsOfAddedVolumes(newPod, oldPod *api.Pod) {
	for _, i := range pods.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		volume := &newPod.Spec.Volumes[i]
		single := &api.Pod{Spec: api.PodSpec{Volumes: []api.Volume{*volume}}}
		podutil.DropDisabledPodFields(single, nil)
		if len(single.Spec.Volumes) == 0 {
			// The volume's type is disabled. Validation rejects a volume without a source.
			volume.VolumeSource = api.VolumeSource{}
		} else {
			*volume = single.Spec.Volumes[0]
		}
	}
}

// ValidateUpdate validates that the update makes only the changes that pods/dynamic allows. It
// rejects every update if both feature gates are disabled.
func (podDynamicStrategy) ValidateUpdate(ctx context.Context, obj, old runtime.Object) field.ErrorList {
	newPod := obj.(*api.Pod)
	oldPod := old.(*api.Pod)
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return field.ErrorList{field.Forbidden(field.NewPath("spec", "containers"), "pods/dynamic cannot be used: the DynamicContainers feature gate is disabled")}
	}
	errs := validateDynamicLimits(newPod, oldPod)
	if len(errs) == 0 {
		opts := podutil.GetValidationOptionsFromPodSpecAndMeta(&newPod.Spec, &oldPod.Spec, &newPod.ObjectMeta, &oldPod.ObjectMeta)
		opts.ResourceIsPod = true
		addedOpts := podutil.GetValidationOptionsFromPodSpecAndMeta(&newPod.Spec, nil, &newPod.ObjectMeta, nil)
		addedOpts.ResourceIsPod = true
		errs = corevalidation.ValidatePodDynamicUpdate(newPod, oldPod, opts, addedOpts)
		errs = append(errs, validateReadinessExemptions(newPod, oldPod)...)
		errs = append(errs, validateTemporaryContainers(newPod, oldPod)...)
		errs = append(errs, validateDiscardAnnotations(newPod, oldPod)...)
	}
	return corevalidation.LimitDynamicErrors(errs, field.NewPath("spec"))
}

// WarningsOnUpdate returns the warnings that the added containers and volumes would cause in a
// new pod. It also warns about readiness exemptions that have no effect, and about the removal of
// every container.
func (podDynamicStrategy) WarningsOnUpdate(ctx context.Context, obj, old runtime.Object) []string {
	newPod := obj.(*api.Pod)
	oldPod := old.(*api.Pod)
	var warnings []string
	if len(corevalidation.DiffContainers(&newPod.Spec, &oldPod.Spec).Existing) == 0 {
		warnings = append(warnings, "spec.containers: this update removes every existing container; "+
			"to add a container and keep the others, use a strategic merge patch instead of a JSON merge patch")
	}
	return slices.Concat(warnings, warningsForAdditions(ctx, newPod, oldPod), warningsForPortNames(newPod, oldPod), warningsForReadinessExemptions(newPod, oldPod))
}

func warningsForAdditions(ctx context.Context, newPod, oldPod *api.Pod) []string {
	var prefixes []string
	for _, i := range corevalidation.DiffContainers(&newPod.Spec, &oldPod.Spec).Added {
		prefixes = append(prefixes, field.NewPath("spec", "containers").Index(i).String())
	}
	pod := withoutDuplicatePortNames(newPod)
	// The search for overlapping paths in a volume takes quadratic time, so omit the existing volumes.
	pod.Spec.Volumes = make([]api.Volume, len(newPod.Spec.Volumes))
	for _, i := range pods.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		pod.Spec.Volumes[i] = newPod.Spec.Volumes[i]
		// Warnings about overlapping paths identify the volume by name.
		prefixes = append(prefixes, field.NewPath("spec", "volumes").Index(i).String(), fmt.Sprintf("volume %q", newPod.Spec.Volumes[i].Name))
	}
	if len(prefixes) == 0 {
		return nil
	}
	return slices.DeleteFunc(podutil.GetWarningsForPod(ctx, pod, nil), func(warning string) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(warning, prefix) })
	})
}
