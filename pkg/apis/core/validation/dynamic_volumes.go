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

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/apis/core"
	podshelper "k8s.io/kubernetes/pkg/apis/core/pods"
	"k8s.io/kubernetes/pkg/features"
)

const dynamicVolumeTypes = "configMap, secret, projected, emptyDir and image"

// validateDynamicVolumes validates the changes to the volumes in an update to pods/dynamic. See
// KEP-6395.
func validateDynamicVolumes(newPod, oldPod *core.Pod, path *field.Path, opts, addedOpts PodValidationOptions) field.ErrorList {
	sameName := func(a, b core.Volume) bool { return a.Name == b.Name }
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) && !slices.EqualFunc(newPod.Spec.Volumes, oldPod.Spec.Volumes, sameName) {
		return field.ErrorList{field.Forbidden(path, "volumes cannot be added, removed or reordered: the DynamicNodeLocalEphemeralVolumes "+
			"feature gate is disabled, so containers can only mount volumes that the pod already has")}
	}

	var allErrs field.ErrorList
	changes := podshelper.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes)
	for _, i := range changes.Added {
		allErrs = append(allErrs, validateAddedVolume(&changes.New[i], oldPod, path.Index(i), addedOpts)...)
	}
	allErrs = append(allErrs, validateRemovedVolumes(changes.Removed, newPod, path)...)
	for _, i := range changes.Existing {
		allErrs = append(allErrs, validateExistingVolume(&changes.New[i], changes.Old[i], path.Index(i), opts)...)
	}
	return allErrs
}

func validateAddedVolume(volume *core.Volume, oldPod *core.Pod, path *field.Path, opts PodValidationOptions) field.ErrorList {
	if !podshelper.IsNodeLocalEphemeral(volume) {
		return field.ErrorList{field.Forbidden(path, "only "+dynamicVolumeTypes+" volumes can be added to a running pod; create a new pod instead")}
	}
	allErrs := validateVolumeSource(&volume.VolumeSource, path, volume.Name, &oldPod.ObjectMeta, opts)
	inUse := func(reason string) field.ErrorList {
		return append(allErrs, field.Forbidden(path.Child("name"), fmt.Sprintf("%q is in use: %s; use another name", volume.Name, reason)))
	}
	if podshelper.HasVolumeStatus(oldPod, volume.Name) {
		return inUse("a removed volume with this name is still listed in status.volumeStatuses")
	}
	for _, status := range oldPod.Status.ContainerStatuses {
		if status.State.Terminated == nil && slices.ContainsFunc(status.VolumeMounts, func(m core.VolumeMountStatus) bool { return m.Name == volume.Name }) {
			return inUse(fmt.Sprintf("container %q has not terminated and mounts a removed volume with this name", status.Name))
		}
	}
	return allErrs
}

func validateRemovedVolumes(removed []*core.Volume, newPod *core.Pod, path *field.Path) (allErrs field.ErrorList) {
	if len(removed) == 0 {
		return nil
	}
	users := map[string][]string{}
	podshelper.VisitContainersWithPath(&newPod.Spec, nil, func(c *core.Container, _ *field.Path) bool {
		for name := range podshelper.MountedVolumes(c) {
			users[name] = append(users[name], c.Name)
		}
		return true
	})
	permanent := permanentlyMountedVolumes(&newPod.Spec)
	for _, volume := range removed {
		fix := "remove them in the same update"
		if permanent.Has(volume.Name) {
			fix = "init and ephemeral containers cannot be removed, so delete the pod instead"
		}
		if !podshelper.IsNodeLocalEphemeral(volume) {
			allErrs = append(allErrs, field.Forbidden(path.Key(volume.Name), "only "+dynamicVolumeTypes+" volumes can be removed from a running pod; delete the pod instead"))
		} else if names := users[volume.Name]; len(names) > 0 {
			allErrs = append(allErrs, field.Forbidden(path.Key(volume.Name), fmt.Sprintf("the volume cannot be removed while these containers mount it: %s; %s", strings.Join(names, ", "), fix)))
		}
	}
	return allErrs
}

// permanentlyMountedVolumes returns the names of the volumes that init and ephemeral containers
// mount. Those containers cannot be removed.
func permanentlyMountedVolumes(spec *core.PodSpec) sets.Set[string] {
	var containers []*core.Container
	for i := range spec.InitContainers {
		containers = append(containers, &spec.InitContainers[i])
	}
	for i := range spec.EphemeralContainers {
		containers = append(containers, (*core.Container)(&spec.EphemeralContainers[i].EphemeralContainerCommon))
	}
	return podshelper.MountedVolumes(containers...)
}

// validateExistingVolume validates that a volume changes only as pods/resize allows.
func validateExistingVolume(newVolume, oldVolume *core.Volume, path *field.Path, opts PodValidationOptions) field.ErrorList {
	if opts.InPlacePodVerticalScalingMemoryBackedVolumesEnabled && isResizableVolume(newVolume) && isResizableVolume(oldVolume) {
		newVolume = newVolume.DeepCopy()
		newVolume.EmptyDir.SizeLimit = oldVolume.EmptyDir.SizeLimit // +k8s:verify-mutation:reason=clone
	}
	if apiequality.Semantic.DeepEqual(newVolume, oldVolume) {
		return nil
	}
	return field.ErrorList{field.Forbidden(path, fmt.Sprintf("existing volume %q cannot be changed; use a volume with another name", newVolume.Name))}
}

// isResizableVolume returns true for a memory-backed emptyDir that has a size limit.
func isResizableVolume(volume *core.Volume) bool {
	emptyDir := volume.EmptyDir
	if emptyDir == nil || emptyDir.Medium != core.StorageMediumMemory {
		return false
	}
	return emptyDir.SizeLimit != nil && !emptyDir.SizeLimit.IsZero()
}

var supportedVolumeHostPhases = []core.VolumeHostPhase{core.VolumeHostPhasePending, core.VolumeHostPhaseHostMounted, core.VolumeHostPhaseUnmounting}

// validatePodVolumeStatuses validates status.volumeStatuses. The list can have removed volumes, so
// its names need not be in the spec.
func validatePodVolumeStatuses(statuses []core.PodVolumeStatus, path *field.Path) field.ErrorList {
	var allErrs field.ErrorList
	names := sets.New[string]()
	for i, status := range statuses {
		allErrs = append(allErrs, ValidateDNS1123Label(status.Name, path.Index(i).Child("name"))...)
		if names.Has(status.Name) {
			allErrs = append(allErrs, field.Duplicate(path.Index(i).Child("name"), status.Name))
		}
		names.Insert(status.Name)
		if status.HostPhase != "" && !slices.Contains(supportedVolumeHostPhases, status.HostPhase) {
			allErrs = append(allErrs, field.NotSupported(path.Index(i).Child("hostPhase"), status.HostPhase, supportedVolumeHostPhases))
		}
	}
	return LimitDynamicErrors(allErrs, path)
}
