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
	"iter"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/helper/qos"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/utils/ptr"
)

// validateDynamicResources validates the effect of an update on the pod's overall resources against
// the rules of pods/resize.
func validateDynamicResources(newPod, oldPod *core.Pod, changes ContainerChanges, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	resized := podshelper.IsResize(&newPod.Spec, &oldPod.Spec)
	if !resized && !changes.Any() {
		return nil
	}

	var allErrs field.ErrorList
	if resized && !isPodResizeRequestSupported(withoutRemovedStatuses(oldPod)) {
		allErrs = append(allErrs, field.Forbidden(specPath, "resources cannot be changed: the node of this pod does not support in-place resize"))
	}
	allErrs = append(allErrs, validateQOSUnchanged(newPod, oldPod, changes.Added, specPath)...)
	return append(allErrs, validateDynamicPodLevelResources(newPod, oldPod, specPath, opts)...)
}

// validateDynamicPodLevelResources validates spec.resources in an update that resizes the pod, or
// that adds or removes containers.
func validateDynamicPodLevelResources(newPod, oldPod *core.Pod, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	path := specPath.Child("resources")
	newResources, oldResources := newPod.Spec.Resources, oldPod.Spec.Resources

	// If neither pod has pod-level resources, there is nothing to resize, so the field is immutable.
	if !hasRequestsOrLimits(newResources) && !hasRequestsOrLimits(oldResources) {
		if apiequality.Semantic.DeepEqual(newResources, oldResources) {
			return nil
		}
		return field.ErrorList{field.Forbidden(path, "an empty resources field (no requests or limits) cannot be added to or removed from a pod")}
	}

	// As in pods/resize, the feature gate is required even if spec.resources does not change.
	if !opts.InPlacePodLevelResourcesVerticalScalingEnabled {
		return field.ErrorList{field.Forbidden(path,
			"a pod with pod-level resources cannot be resized or have containers added or removed: the InPlacePodLevelResourcesVerticalScaling feature gate is disabled")}
	}

	// validatePodLevelResourcesResize would report these changes without naming the resource.
	if newResources != nil {
		previous := ptr.Deref(oldResources, core.ResourceRequirements{})
		if errs := validateOnlyResizableChanges(newResources, &previous, path); len(errs) > 0 {
			return errs
		}
	}
	specToMutate := newPod.Spec.DeepCopy()
	return validatePodLevelResourcesResize(newPod, oldPod, specToMutate, specPath, opts)
}

func hasRequestsOrLimits(resources *core.ResourceRequirements) bool {
	if resources == nil {
		return false
	}
	return len(resources.Requests) > 0 || len(resources.Limits) > 0
}

// validateQOSUnchanged validates that the QoS class does not change. If possible, the errors point
// to the added containers that cause the change.
func validateQOSUnchanged(newPod, oldPod *core.Pod, added []int, specPath *field.Path) field.ErrorList {
	oldClass := qos.GetPodQOS(oldPod)
	newClass := qos.ComputePodQOS(newPod)
	if oldClass == newClass {
		return nil
	}
	var hint string
	switch oldClass {
	case core.PodQOSBestEffort:
		hint = "a BestEffort pod and its containers cannot have cpu or memory requests or limits; " +
			"to override the defaults of a LimitRange, set the limits to 0"
	case core.PodQOSGuaranteed:
		hint = "all containers of a Guaranteed pod must have cpu and memory limits, and requests equal to them"
	default:
		hint = "a Burstable pod must have at least one cpu or memory request or limit, and at least one container that does not meet the Guaranteed criteria"
	}
	msg := fmt.Sprintf("the QoS class of the pod cannot change from %s to %s: %s", oldClass, newClass, hint)

	var allErrs field.ErrorList
	// A Burstable pod can have containers of any class, so no single container is the cause.
	if oldClass != core.PodQOSBurstable {
		for _, i := range added {
			singleContainerPod := &core.Pod{Spec: core.PodSpec{Containers: newPod.Spec.Containers[i : i+1]}}
			if qos.ComputePodQOS(singleContainerPod) != oldClass {
				allErrs = append(allErrs, field.Invalid(specPath.Child("containers").Index(i).Child("resources"), newClass, msg))
			}
		}
	}
	if len(allErrs) > 0 {
		return allErrs
	}
	path := specPath.Child("containers")
	if !apiequality.Semantic.DeepEqual(newPod.Spec.Resources, oldPod.Spec.Resources) {
		path = specPath.Child("resources")
	}
	return field.ErrorList{field.Invalid(path, newClass, msg)}
}

// validateOnlyResizableChanges validates that no resources other than cpu and memory change.
func validateOnlyResizableChanges(newResources, oldResources *core.ResourceRequirements, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	for _, list := range []struct {
		name     string
		new, old core.ResourceList
	}{
		{"limits", newResources.Limits, oldResources.Limits},
		{"requests", newResources.Requests, oldResources.Requests},
	} {
		for _, name := range sortedResourceNames(list.new, list.old) {
			if supportedResizeResources.Has(name) {
				continue
			}
			newQuantity, inNew := list.new[name]
			oldQuantity, inOld := list.old[name]
			if inNew != inOld || newQuantity.Cmp(oldQuantity) != 0 {
				allErrs = append(allErrs, field.Forbidden(path.Child(list.name).Key(string(name)), "only cpu and memory can be changed while the pod runs"))
			}
		}
	}
	if !apiequality.Semantic.DeepEqual(newResources.Claims, oldResources.Claims) {
		allErrs = append(allErrs, field.Forbidden(path.Child("claims"), "resource claims cannot be changed while the pod runs"))
	}
	return allErrs
}

// unresizableResources yields the path and the name of each request and limit other than cpu and
// memory. Claims are ignored because they belong to the pod, so referencing a claim requires
// nothing new from the node.
func unresizableResources(resources *core.ResourceRequirements, path *field.Path) iter.Seq2[*field.Path, core.ResourceName] {
	return func(yield func(*field.Path, core.ResourceName) bool) {
		for _, list := range []struct {
			name string
			core.ResourceList
		}{{"limits", resources.Limits}, {"requests", resources.Requests}} {
			for _, name := range sortedResourceNames(list.ResourceList) {
				if supportedResizeResources.Has(name) {
					continue
				}
				if !yield(path.Child(list.name).Key(string(name)), name) {
					return
				}
			}
		}
	}
}

func sortedResourceNames(lists ...core.ResourceList) []core.ResourceName {
	names := sets.New[core.ResourceName]()
	for _, list := range lists {
		names = names.Union(sets.KeySet(list))
	}
	return sets.List(names)
}
