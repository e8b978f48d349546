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
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/helper/qos"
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

// validateStaticOrWindowsPodUpdate validates that an update to a mirror pod or a Windows pod makes
// none of the changes that pods/dynamic allows in addition to those of the main resource.
func validateStaticOrWindowsPodUpdate(newPod, oldPod *core.Pod, changes ContainerChanges) field.ErrorList {
	_, isMirror := oldPod.Annotations[core.MirrorPodAnnotationKey]
	isWindows := oldPod.Spec.OS != nil && oldPod.Spec.OS.Name == core.Windows
	if !isMirror && !isWindows {
		return nil
	}
	if slices.EqualFunc(newPod.Spec.Containers, oldPod.Spec.Containers, sameName) && !resourcesChanged(newPod, oldPod, changes) &&
		apiequality.Semantic.DeepEqual(newPod.Spec.Volumes, oldPod.Spec.Volumes) {
		return nil
	}
	const detail = "cannot be resized, have volumes changed, or have containers added, removed or reordered"
	if isMirror {
		return field.ErrorList{field.Forbidden(field.NewPath("metadata", "annotations").Key(core.MirrorPodAnnotationKey),
			"static pods "+detail+"; edit the manifest on the node instead")}
	}
	return field.ErrorList{field.Forbidden(field.NewPath("spec", "os", "name"), "windows pods "+detail+"; create a new pod instead")}
}

func sameName(a, b core.Container) bool {
	return a.Name == b.Name
}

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

// validatePodAcceptsChanges validates that the pod's current state allows additions and removals.
// subject is "containers" or "volumes".
func validatePodAcceptsChanges(pod *core.Pod, subject string) field.ErrorList {
	var allErrs field.ErrorList
	if pod.DeletionTimestamp != nil {
		allErrs = append(allErrs, field.Forbidden(field.NewPath("metadata", "deletionTimestamp"),
			subject+" cannot be added to or removed from a pod that is being deleted"))
	}
	if len(pod.Spec.NodeName) == 0 {
		allErrs = append(allErrs, field.Forbidden(field.NewPath("spec", "nodeName"),
			subject+" cannot be added to or removed from a pod that is not scheduled; wait until the pod is Running"))
	}
	switch pod.Status.Phase {
	case core.PodRunning:
		if !podIsInitialized(pod) {
			allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "conditions"),
				subject+" cannot be added or removed before all init containers have completed; wait until the Initialized condition is True"))
		}
	case core.PodSucceeded, core.PodFailed:
		allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "phase"),
			fmt.Sprintf("%s can only be added to or removed from a Running pod, but this pod is in terminal phase %s; create a new pod instead", subject, pod.Status.Phase)))
	default:
		allErrs = append(allErrs, field.Forbidden(field.NewPath("status", "phase"),
			fmt.Sprintf("%s can only be added to or removed from a Running pod, but this pod is %s; wait until it is Running", subject, pod.Status.Phase)))
	}
	return allErrs
}

func podIsInitialized(pod *core.Pod) bool {
	for i := range pod.Status.Conditions {
		if pod.Status.Conditions[i].Type == core.PodInitialized {
			return pod.Status.Conditions[i].Status == core.ConditionTrue
		}
	}
	return false
}

// validateAddedContainer validates the additional restrictions that apply only to added containers.
func validateAddedContainer(index int, newPod, oldPod *core.Pod, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	ctr := &newPod.Spec.Containers[index]

	if statusField := statusFieldWithContainer(&oldPod.Status, ctr.Name); statusField != "" {
		allErrs = append(allErrs, nameInUseError(path.Child("name"), ctr.Name, statusField, oldPod))
	}

	for _, ephemeral := range newPod.Spec.EphemeralContainers {
		if ephemeral.TargetContainerName == ctr.Name && !hasStarted(oldPod.Status.EphemeralContainerStatuses, ephemeral.Name) {
			allErrs = append(allErrs, field.Invalid(path.Child("name"), ctr.Name,
				fmt.Sprintf("ephemeral container %q has not started and targets a removed container with this name; use another name", ephemeral.Name)))
		}
	}

	if ctr.SecurityContext != nil && ctr.SecurityContext.Privileged != nil && *ctr.SecurityContext.Privileged {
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

// hasStarted returns true if the named container is running or has terminated.
func hasStarted(statuses []core.ContainerStatus, name string) bool {
	return slices.ContainsFunc(statuses, func(s core.ContainerStatus) bool {
		return s.Name == name && (s.State.Running != nil || s.State.Terminated != nil)
	})
}

// statusFieldWithContainer returns the name of the pod status field that has an entry for the named
// container, or "" if no field has one.
func statusFieldWithContainer(status *core.PodStatus, name string) string {
	hasName := func(s core.ContainerStatus) bool { return s.Name == name }
	switch {
	case slices.ContainsFunc(status.ContainerStatuses, hasName):
		return "containerStatuses"
	case slices.ContainsFunc(status.InitContainerStatuses, hasName):
		return "initContainerStatuses"
	case slices.ContainsFunc(status.EphemeralContainerStatuses, hasName):
		return "ephemeralContainerStatuses"
	}
	return ""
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
				if !supportedResizeResources.Has(name) && !yield(path.Child(list.name).Key(string(name)), name) {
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

// validateAddedContainersAsOnCreate validates the added containers against the rules for pod
// creation. It returns only the errors in those containers.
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

	errs := ValidatePodSpec(&spec, &newPod.ObjectMeta, specPath, opts)
	errs = append(errs, validateContainersOnlyForPod(spec.Containers, specPath.Child("containers"))...)
	errs = append(errs, validateSeccompAnnotationsAndFields(newPod.ObjectMeta, &spec, specPath)...)
	errs = append(errs, validateAppArmorAnnotationsAndFieldsMatchOnCreate(newPod.ObjectMeta, &spec, specPath)...)

	var allErrs field.ErrorList
	for _, err := range errs {
		// The caller validates the rest of the pod.
		index, rest, ok := splitContainerPath(err.Field)
		if !ok || index >= len(added) {
			continue
		}
		err.Field = specPath.Child("containers").Index(added[index]).String() + rest
		allErrs = append(allErrs, err)
	}
	return allErrs
}

// splitContainerPath splits a field path such as "spec.containers[1].image" into the container
// index and the remaining path. ok is false if the field is not in a regular container.
func splitContainerPath(path string) (index int, rest string, ok bool) {
	path, ok = strings.CutPrefix(path, "spec.containers[")
	if !ok {
		return 0, "", false
	}
	number, rest, ok := strings.Cut(path, "]")
	if !ok {
		return 0, "", false
	}
	index, err := strconv.Atoi(number)
	return index, rest, err == nil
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
	// An ephemeral container never restarts, so its references do not matter after it has started.
	started := sets.New[string]()
	for i := range status.EphemeralContainerStatuses {
		if s := &status.EphemeralContainerStatuses[i]; s.State.Running != nil || s.State.Terminated != nil {
			started.Insert(s.Name)
		}
	}
	podshelper.VisitContainersWithPath(&pod.Spec, specPath, func(c *core.Container, path *field.Path) bool {
		if started.Has(c.Name) {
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

// validateAnnotationsAfterRemoval wraps ValidatePodSpecificAnnotationUpdates to allow deleting the
// AppArmor annotations of removed containers.
func validateAnnotationsAfterRemoval(newPod, oldPod *core.Pod, removed []*core.Container, path *field.Path, opts PodValidationOptions) field.ErrorList {
	oldAnnotations := maps.Clone(oldPod.Annotations)
	for _, ctr := range removed {
		delete(oldAnnotations, v1.DeprecatedAppArmorBetaContainerAnnotationKeyPrefix+ctr.Name)
	}
	return ValidatePodSpecificAnnotationUpdates(newPod, oldAnnotations, path, opts)
}

// validateContainerUnchanged validates that only the image and the resources of an existing
// container change. The caller validates the change to the resources.
func validateContainerUnchanged(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	for _, name := range changedFields(newCtr, oldCtr) {
		switch name {
		case "Image", "Resources":
		default:
			allErrs = append(allErrs, field.Forbidden(path.Child(jsonName(v1.Container{}, name)), fmt.Sprintf(
				"only the image and the cpu and memory resources of existing container %q can be changed; to change other fields, remove the container and add one with another name", newCtr.Name)))
		}
	}
	return allErrs
}

// validateExistingContainer validates the changes to an existing regular container against the
// rules of the main resource and pods/resize.
func validateExistingContainer(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	return append(validateContainerUnchanged(newCtr, oldCtr, path),
		validateExistingResources(newCtr, oldCtr, path.Child("resources"))...)
}

func validateExistingResources(newCtr, oldCtr *core.Container, path *field.Path) field.ErrorList {
	if apiequality.Semantic.DeepEqual(newCtr.Resources, oldCtr.Resources) {
		return nil
	}
	allErrs := validateContainerResize(&newCtr.Resources, &oldCtr.Resources, newCtr.ResizePolicy, path)
	allErrs = append(allErrs, validateOnlyResizableChanges(&newCtr.Resources, &oldCtr.Resources, path)...)
	return allErrs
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
			newQuantity, inNew := list.new[name]
			oldQuantity, inOld := list.old[name]
			if !supportedResizeResources.Has(name) && (inNew != inOld || newQuantity.Cmp(oldQuantity) != 0) {
				allErrs = append(allErrs, field.Forbidden(path.Child(list.name).Key(string(name)), "only cpu and memory can be changed while the pod runs"))
			}
		}
	}
	if !apiequality.Semantic.DeepEqual(newResources.Claims, oldResources.Claims) {
		allErrs = append(allErrs, field.Forbidden(path.Child("claims"), "resource claims cannot be changed while the pod runs"))
	}
	return allErrs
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
		if apiequality.Semantic.DeepEqual(newCtr.Resources, oldCtr.Resources) {
			continue
		}
		allErrs = append(allErrs, validateExistingResources(newCtr, oldCtr, ctrPath.Child("resources"))...)
		if !isRestartableInitContainer(newCtr) && slices.ContainsFunc(newCtr.ResizePolicy, func(p core.ContainerResizePolicy) bool { return p.RestartPolicy == core.RestartContainer }) {
			allErrs = append(allErrs, field.Forbidden(ctrPath.Child("resources"), "non-sidecar init containers with a resize policy of RestartContainer cannot be resized"))
		}
	}
	return allErrs
}

// validateDynamicPodFields validates that the spec fields other than containers, volumes and
// resources change only as ValidatePodUpdate allows.
func validateDynamicPodFields(newPod, oldPod *core.Pod, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	var allErrs field.ErrorList
	newSpec := newPod.Spec
	oldSpec := oldPod.Spec
	for _, name := range changedFields(&newSpec, &oldSpec) {
		switch name {
		case "Containers", "InitContainers", "EphemeralContainers", "Volumes", "Resources":
			// These fields are validated separately.
			continue
		case "ActiveDeadlineSeconds", "Tolerations", "SchedulingGates":
			// ValidatePodUpdate reports field-specific errors for these fields.
			continue
		case "NodeSelector", "Affinity":
			if len(oldSpec.SchedulingGates) > 0 {
				continue
			}
		case "TerminationGracePeriodSeconds":
			if oldSpec.TerminationGracePeriodSeconds != nil && *oldSpec.TerminationGracePeriodSeconds < 0 &&
				newSpec.TerminationGracePeriodSeconds != nil && *newSpec.TerminationGracePeriodSeconds == 1 {
				continue
			}
		}
		allErrs = append(allErrs, field.Forbidden(specPath.Child(jsonName(v1.PodSpec{}, name)),
			"cannot be changed on an existing pod; create a new pod instead"))
		// Revert the field in the copy so that ValidatePodUpdate does not report it again.
		reflect.ValueOf(&newSpec).Elem().FieldByName(name).Set(reflect.ValueOf(&oldSpec).Elem().FieldByName(name))
	}

	// Use identical placeholders so that ValidatePodUpdate ignores the separately validated fields.
	for _, spec := range []*core.PodSpec{&newSpec, &oldSpec} {
		setPlaceholders(spec)
	}
	return append(allErrs, ValidatePodUpdate(placeholderPod(newPod, newSpec), placeholderPod(oldPod, oldSpec), opts)...)
}

// setPlaceholders replaces the containers, volumes and resources of the spec with fixed values.
func setPlaceholders(spec *core.PodSpec) {
	spec.Containers = []core.Container{{
		Name:                     "placeholder",
		Image:                    "placeholder",
		ImagePullPolicy:          core.PullIfNotPresent,
		TerminationMessagePolicy: core.TerminationMessageReadFile,
	}}
	spec.InitContainers = nil
	spec.EphemeralContainers = nil
	spec.Volumes = nil
	spec.Resources = nil
}

func placeholderPod(pod *core.Pod, spec core.PodSpec) *core.Pod {
	return &core.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace, ResourceVersion: "1"},
		Spec:       spec,
	}
}

// withoutRemovedStatuses returns a pod that has only the statuses of the containers in the spec,
// for use with isPodResizeRequestSupported. The status of a removed container might not report
// resources, which would wrongly suggest that the node does not support resize. If the feature gate
// is disabled, the pod is returned unchanged.
func withoutRemovedStatuses(pod *core.Pod) core.Pod {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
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

// validateDynamicResources validates the effect of an update on the pod's overall resources against
// the rules of pods/resize.
func validateDynamicResources(newPod, oldPod *core.Pod, changes ContainerChanges, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	var allErrs field.ErrorList
	resized := resourcesChanged(newPod, oldPod, changes)
	if !resized && !changes.Any() {
		return nil
	}

	if resized {
		if !isPodResizeRequestSupported(withoutRemovedStatuses(oldPod)) {
			allErrs = append(allErrs, field.Forbidden(specPath, "resources cannot be changed: the node of this pod does not support in-place resize"))
		}
	}

	allErrs = append(allErrs, validateQOSUnchanged(newPod, oldPod, changes.Added, specPath)...)

	isSet := func(r *core.ResourceRequirements) bool {
		return r != nil && (len(r.Requests) > 0 || len(r.Limits) > 0)
	}
	path := specPath.Child("resources")
	if !isSet(newPod.Spec.Resources) && !isSet(oldPod.Spec.Resources) && !apiequality.Semantic.DeepEqual(newPod.Spec.Resources, oldPod.Spec.Resources) {
		return append(allErrs, field.Forbidden(path, "an empty resources field (no requests or limits) cannot be added to or removed from a pod"))
	}
	if isSet(newPod.Spec.Resources) || isSet(oldPod.Spec.Resources) {
		if !opts.InPlacePodLevelResourcesVerticalScalingEnabled {
			return append(allErrs, field.Forbidden(path,
				"a pod with pod-level resources cannot be resized or have containers added or removed: the InPlacePodLevelResourcesVerticalScaling feature gate is disabled"))
		}
		if newPod.Spec.Resources != nil {
			oldResources := oldPod.Spec.Resources
			if oldResources == nil {
				oldResources = &core.ResourceRequirements{}
			}
			if errs := validateOnlyResizableChanges(newPod.Spec.Resources, oldResources, path); len(errs) > 0 {
				return append(allErrs, errs...)
			}
		}
		allErrs = append(allErrs, validatePodLevelResourcesResize(newPod, oldPod, newPod.Spec.DeepCopy(), specPath, opts)...)
	}
	return allErrs
}

// resourcesChanged returns true if the update changes the pod-level resources or the resources of
// an existing regular or init container.
func resourcesChanged(newPod, oldPod *core.Pod, changes ContainerChanges) bool {
	if !apiequality.Semantic.DeepEqual(newPod.Spec.Resources, oldPod.Spec.Resources) {
		return true
	}
	for _, i := range changes.Existing {
		if !apiequality.Semantic.DeepEqual(changes.New[i].Resources, changes.Old[i].Resources) {
			return true
		}
	}
	return !slices.EqualFunc(newPod.Spec.InitContainers, oldPod.Spec.InitContainers, func(a, b core.Container) bool {
		return apiequality.Semantic.DeepEqual(a.Resources, b.Resources)
	})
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

// changedFields returns the names of the fields that differ between a and b, which must be pointers
// to structs of the same type.
func changedFields(a, b any) []string {
	var names []string
	aValue := reflect.ValueOf(a).Elem()
	bValue := reflect.ValueOf(b).Elem()
	for i := range aValue.NumField() {
		if !apiequality.Semantic.DeepEqual(aValue.Field(i).Interface(), bValue.Field(i).Interface()) {
			names = append(names, aValue.Type().Field(i).Name)
		}
	}
	return names
}

// jsonName returns the JSON name that the v1 type uses for the named Go field.
func jsonName(v1Type any, name string) string {
	if f, found := reflect.TypeOf(v1Type).FieldByName(name); found {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != "" {
			return tag
		}
	}
	return strings.ToLower(name[:1]) + name[1:]
}

// dedupeErrors drops duplicate errors, which occur because the validation rules overlap.
func dedupeErrors(errs field.ErrorList) field.ErrorList {
	var result field.ErrorList
	seen := sets.New[string]()
	for _, err := range errs {
		if key := err.Error(); !seen.Has(key) {
			seen.Insert(key)
			result = append(result, err)
		}
	}
	return result
}

// dropPreexistingErrors drops the errors that the old pod already has, so that containers can still
// be removed from a pod that is invalid under the current rules.
func dropPreexistingErrors(errs field.ErrorList, newPod, oldPod *core.Pod, opts PodValidationOptions) field.ErrorList {
	if len(errs) == 0 {
		return errs
	}
	// Compare errors by container name, because a removal can shift the indices.
	key := func(err *field.Error, spec *core.PodSpec) string {
		named := *err
		if index, rest, ok := splitContainerPath(err.Field); ok && index < len(spec.Containers) {
			named.Field = fmt.Sprintf("spec.containers[%q]%s", spec.Containers[index].Name, rest)
		}
		return named.Error()
	}
	old := sets.New[string]()
	for _, err := range validatePodMetadataAndSpec(oldPod, opts) {
		old.Insert(key(err, &oldPod.Spec))
	}
	return slices.DeleteFunc(errs, func(err *field.Error) bool { return old.Has(key(err, &newPod.Spec)) })
}

// explainAddedReferences adds a hint to the errors for added containers that reference a volume or
// a resource claim that the pod does not have.
func explainAddedReferences(errs field.ErrorList, added []int) field.ErrorList {
	for _, err := range errs {
		index, rest, ok := splitContainerPath(err.Field)
		if !ok || err.Type != field.ErrorTypeNotFound || !slices.Contains(added, index) {
			continue
		}
		switch {
		case strings.HasPrefix(rest, ".resources.claims"):
			err.Detail = "an added container can only reference resource claims in spec.resourceClaims, which cannot be changed on an existing pod"
		case err.Detail == "" && utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes):
			err.Detail = "an added container can only use volumes in spec.volumes; add a valid volume with this name in the same update"
		case err.Detail == "":
			err.Detail = "an added container can only use volumes in spec.volumes, which cannot be changed on an existing pod"
		}
	}
	return errs
}

// missingTargets returns the ephemeral containers in oldSpec whose target does not exist in spec,
// as a map from container name to targetContainerName.
func missingTargets(oldSpec, spec *core.PodSpec) map[string]string {
	if len(oldSpec.EphemeralContainers) == 0 {
		return nil
	}
	names := sets.New[string]()
	for i := range spec.Containers {
		names.Insert(spec.Containers[i].Name)
	}
	for i := range spec.InitContainers {
		names.Insert(spec.InitContainers[i].Name)
	}
	missing := make(map[string]string)
	for i := range oldSpec.EphemeralContainers {
		if ec := &oldSpec.EphemeralContainers[i]; ec.TargetContainerName != "" && !names.Has(ec.TargetContainerName) {
			missing[ec.Name] = ec.TargetContainerName
		}
	}
	return missing
}

// dropMissingTargetErrors drops the NotFound errors for targetContainerName that are expected
// because the target was removed. missing is the result of missingTargets.
func dropMissingTargetErrors(errs field.ErrorList, pod *core.Pod, missing map[string]string) field.ErrorList {
	if len(missing) == 0 {
		return errs
	}
	tolerated := sets.New[string]()
	for i := range pod.Spec.EphemeralContainers {
		ec := &pod.Spec.EphemeralContainers[i]
		if target, found := missing[ec.Name]; found && target == ec.TargetContainerName {
			tolerated.Insert(field.NewPath("spec", "ephemeralContainers").Index(i).Child("targetContainerName").String())
		}
	}
	return slices.DeleteFunc(errs, func(err *field.Error) bool {
		return err.Type == field.ErrorTypeNotFound && tolerated.Has(err.Field)
	})
}

// validateExistingPodMetadataAndSpec wraps validatePodMetadataAndSpec for pod updates. It tolerates
// an ephemeral container whose target was removed. Ephemeral containers cannot be removed, so the
// missing target would otherwise invalidate every later update.
func validateExistingPodMetadataAndSpec(newPod, oldPod *core.Pod, opts PodValidationOptions) field.ErrorList {
	return dropMissingTargetErrors(validatePodMetadataAndSpec(newPod, opts), newPod, missingTargets(&oldPod.Spec, &oldPod.Spec))
}

// statusesForTransition returns a copy of oldStatuses with the state cleared for each container
// whose state transition cannot be validated against the spec:
//   - A removed container can restart under its own restart policy until the kubelet allocates the
//     removal, and the spec no longer has that policy.
//   - An added container that reuses the name of a removed container starts with a new state.
func statusesForTransition(newStatuses, oldStatuses []core.ContainerStatus, containers []core.Container) []core.ContainerStatus {
	// Removed containers are exempt even if the feature gate is disabled. They may have been removed
	// while it was enabled, and validating them could reject every status update for the pod.
	enabled := utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers)
	result := slices.Clone(oldStatuses)
	for i := range result {
		if !podshelper.HasContainer(containers, result[i].Name) || enabled && slices.ContainsFunc(newStatuses, func(s core.ContainerStatus) bool {
			return s.Name == result[i].Name && s.RestartCount == 0 && s.ContainerID != result[i].ContainerID
		}) {
			// Clear the entry instead of deleting it, because error messages include the index.
			result[i].State = core.ContainerState{}
		}
	}
	return result
}

// validateAddedEphemeralContainers validates that a new ephemeral container does not reuse the name
// of a removed container that still has a status. The removed container may still be running and
// would be mistaken for the ephemeral container.
func validateAddedEphemeralContainers(newPod, oldPod *core.Pod, path *field.Path) field.ErrorList {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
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
	return allErrs
}

// nameInUseError returns the error for an added container whose name is in the pod's status.
func nameInUseError(path *field.Path, name, statusField string, pod *core.Pod) *field.Error {
	if slices.ContainsFunc(pod.Status.ContainerStatuses, func(s core.ContainerStatus) bool {
		return s.Name == name && podshelper.StateOf(pod, &s) == podcontainers.Removing
	}) {
		return field.Forbidden(path, fmt.Sprintf("%q is in use: a removed container with this name is still terminating; use another name "+
			"(a removal cannot be reverted, even before the kubelet allocates it)", name))
	}
	return field.Forbidden(path, fmt.Sprintf("%q is in use: a container with this name still has an entry in status.%s; use another name (the kubelet retains the statuses of recently removed containers)", name, statusField))
}

// restartAllMayBeInProgress returns true if a removed container's RestartAllContainers rule may be
// restarting all containers of the pod. The rule itself is no longer in the spec. The function
// returns false if the feature gate is disabled.
func restartAllMayBeInProgress(newPod, oldPod *core.Pod, opts PodValidationOptions) bool {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) || !opts.AllowContainerRestartPolicyRules || !opts.AllowRestartAllContainers {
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

// validateContainerStateTransitions validates that regular and init containers leave the terminated
// state only if they are allowed to restart. Contrary to the upstream comment at the call site, the
// kubelet can report containers that are not in the spec: removed containers.
func validateContainerStateTransitions(newPod, oldPod *core.Pod, statusPath *field.Path, opts PodValidationOptions) field.ErrorList {
	if restartAllMayBeInProgress(newPod, oldPod, opts) {
		return nil
	}
	oldStatuses := statusesForTransition(newPod.Status.ContainerStatuses, oldPod.Status.ContainerStatuses, oldPod.Spec.Containers)
	allErrs := ValidateContainerStateTransition(newPod.Status.ContainerStatuses, oldStatuses, statusPath.Child("containerStatuses"), oldPod.Spec, opts)
	return append(allErrs, ValidateInitContainerStateTransition(newPod.Status.InitContainerStatuses, oldPod.Status.InitContainerStatuses, statusPath.Child("initContainerStatuses"), oldPod.Spec, opts)...)
}
