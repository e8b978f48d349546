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
	"fmt"
	"maps"
	"math"
	"slices"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	apiv1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// These limits keep a pod below etcd's default limit of 1.5 MiB, so that the kubelet can always
// write its status. In the worst case, the status repeats the spec (384 KiB) and has another 2 KiB
// for each container (532 KiB, including ten retained statuses), and 200 bytes for each volume
// (100 KiB, including managed fields).
const (
	// maxDynamicPodSize limits the metadata and spec, in bytes of protobuf. Managed fields count,
	// and so does extraStatusSize.
	maxDynamicPodSize = 384 * 1024
	// maxDynamicContainers limits the regular containers, including terminating ones.
	maxDynamicContainers = 256
	// maxDynamicVolumes limits the volumes, including removed ones that the status still lists.
	maxDynamicVolumes = 512
	// maxDynamicImageLength limits an image reference, which error messages in the status repeat.
	// Every valid reference is shorter.
	maxDynamicImageLength = 1024
)

// maxTotalResources limits the sum of the containers' requests, and the sum of their limits. The
// kernel rejects a much larger CPU quota for the pod cgroup, and a much larger amount of memory
// overflows in the kubelet and the scheduler. Either would affect all containers of the pod.
var maxTotalResources = api.ResourceList{api.ResourceCPU: resource.MustParse("10M"), api.ResourceMemory: resource.MustParse("1Ei")}

// validateDynamicLimits validates that an update does not grow a pod beyond the limits. A pod that
// already exceeds them can shrink.
func validateDynamicLimits(newPod, oldPod *api.Pod) field.ErrorList {
	if err := validateCounts(newPod, oldPod); err != nil {
		return field.ErrorList{err}
	}

	specPath := field.NewPath("spec")
	changes := pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers)
	allErrs := validateValueLengths(newPod.Spec.Containers, oldPod.Spec.Containers, specPath.Child("containers"))
	allErrs = append(allErrs, validateValueLengths(newPod.Spec.InitContainers, oldPod.Spec.InitContainers, specPath.Child("initContainers"))...)
	for _, i := range changes.Added {
		allErrs = append(allErrs, validateRuntimeAnnotationsSize(&changes.New[i], specPath.Child("containers").Index(i))...)
	}
	for _, i := range pods.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Added {
		if image := newPod.Spec.Volumes[i].Image; image != nil && len(image.Reference) > maxDynamicImageLength {
			allErrs = append(allErrs, field.TooLong(specPath.Child("volumes").Index(i).Child("image", "reference"), "", maxDynamicImageLength))
		}
	}
	if resources := newPod.Spec.Resources; resources != nil && !apiequality.Semantic.DeepEqual(resources, oldPod.Spec.Resources) {
		allErrs = append(allErrs, validateQuantitySizes(resources, specPath.Child("resources"))...)
	}
	if len(allErrs) == 0 {
		allErrs = validateTotalResources(newPod, oldPod, specPath.Child("containers"))
	}
	if err := validateBytes(newPod, oldPod); err != nil {
		allErrs = append(allErrs, err)
	}
	return allErrs
}

// ValidateDynamicPodSize returns an error if an update adds too many containers, volumes or bytes.
// It is for admission, which can run before the new pod's status is reset, and ignores that status.
func ValidateDynamicPodSize(newPod, oldPod *api.Pod) *field.Error {
	withoutStatus := &api.Pod{ObjectMeta: newPod.ObjectMeta, Spec: newPod.Spec}
	if err := validateCounts(withoutStatus, oldPod); err != nil {
		return err
	}
	return validateBytes(withoutStatus, oldPod)
}

// validateCounts returns an error if an update adds containers or volumes beyond their limits.
func validateCounts(newPod, oldPod *api.Pod) *field.Error {
	specPath := field.NewPath("spec")
	if count := countContainers(newPod); count > maxDynamicContainers && len(pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers).Added) > 0 {
		return field.Forbidden(specPath.Child("containers"), fmt.Sprintf(
			"the pod would have %d regular containers, including terminating ones, but pods/dynamic allows at most %d; remove containers first, or use another pod",
			count, maxDynamicContainers))
	}
	if count := countVolumes(newPod); count > maxDynamicVolumes && len(pods.DiffVolumes(newPod.Spec.Volumes, oldPod.Spec.Volumes).Added) > 0 {
		return field.Forbidden(specPath.Child("volumes"), fmt.Sprintf(
			"the pod would have %d volumes, including those that are not unmounted yet, but pods/dynamic allows at most %d; remove volumes first, or use another pod",
			count, maxDynamicVolumes))
	}
	return nil
}

// validateBytes returns an error if an update grows the pod's metadata and spec beyond their limit.
func validateBytes(newPod, oldPod *api.Pod) *field.Error {
	specPath := field.NewPath("spec")
	if size, err := limitedSize(newPod); err == nil && size <= maxDynamicPodSize {
		return nil
	}
	// Admission calls this function before PrepareForUpdate has dropped the stale managed fields.
	stored := *newPod
	dropStaleManagedFields(&stored)
	size, err := limitedSize(&stored)
	if err != nil {
		return field.InternalError(specPath, err)
	}
	oldSize, err := limitedSize(oldPod)
	if err != nil {
		return field.InternalError(specPath, err)
	}
	if size <= max(maxDynamicPodSize, oldSize) {
		return nil
	}
	var detail string
	if extra := extraStatusSize(newPod); extra > 0 {
		detail = fmt.Sprintf(" (including %d to report the supplementalGroups, volumeMounts and resource claims of each container)", extra)
	}
	return field.Forbidden(specPath, fmt.Sprintf(
		"the metadata and spec of the pod would have %d bytes%s, but pods/dynamic allows at most %d; remove containers or annotations, or move large values to a ConfigMap",
		size, detail, maxDynamicPodSize))
}

func countContainers(pod *api.Pod) int {
	terminating := sets.New[string]()
	for i := range pod.Status.ContainerStatuses {
		// A discarded container has a status, in addition to the retained ones, until it is deleted.
		status := &pod.Status.ContainerStatuses[i]
		if status.State.Terminated == nil || podcontainers.IsDiscarded(pod.Annotations, status.Name) {
			terminating.Insert(status.Name)
		}
	}
	for i := range pod.Spec.Containers {
		terminating.Delete(pod.Spec.Containers[i].Name)
	}
	return len(pod.Spec.Containers) + terminating.Len()
}

func countVolumes(pod *api.Pod) int {
	unmounting := sets.New[string]()
	for _, status := range pod.Status.VolumeStatuses {
		unmounting.Insert(status.Name)
	}
	for i := range pod.Spec.Volumes {
		unmounting.Delete(pod.Spec.Volumes[i].Name)
	}
	return len(pod.Spec.Volumes) + unmounting.Len()
}

// validateValueLengths validates the added and changed values that a status repeats several times.
func validateValueLengths(containers, oldContainers []api.Container, path *field.Path) (allErrs field.ErrorList) {
	changes := pods.DiffContainers(containers, oldContainers)
	for _, i := range changes.AddedOrChanged(func(c, old *api.Container) bool { return c.Image != old.Image }) {
		if len(containers[i].Image) > maxDynamicImageLength {
			allErrs = append(allErrs, field.TooLong(path.Index(i).Child("image"), "", maxDynamicImageLength))
		}
	}
	for _, i := range changes.AddedOrChanged(pods.IsContainerResize) {
		allErrs = append(allErrs, validateQuantitySizes(&containers[i].Resources, path.Index(i).Child("resources"))...)
	}
	return allErrs
}

func validateQuantitySizes(resources *api.ResourceRequirements, path *field.Path) (allErrs field.ErrorList) {
	validate := func(list api.ResourceList, path *field.Path) {
		for _, name := range slices.Sorted(maps.Keys(list)) {
			// An exact comparison or sum would expand an exponent into all of its digits.
			if quantity := list[name]; math.Abs(quantity.AsApproximateFloat64()) > math.MaxUint64 || quantity.CmpInt64(math.MaxInt64) > 0 {
				allErrs = append(allErrs, field.Invalid(path.Key(string(name)), field.OmitValueType{}, "must be less than 2^63"))
			}
		}
	}
	validate(resources.Limits, path.Child("limits"))
	validate(resources.Requests, path.Child("requests"))
	return allErrs
}

func validateTotalResources(newPod, oldPod *api.Pod, path *field.Path) (allErrs field.ErrorList) {
	totals := func(pod *api.Pod, name api.ResourceName) (sums [2]resource.Quantity) {
		for _, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
			sums[0].Add(c.Resources.Requests[name])
			sums[1].Add(c.Resources.Limits[name])
		}
		return sums
	}
	for _, name := range slices.Sorted(maps.Keys(maxTotalResources)) {
		maximum := maxTotalResources[name]
		sums := totals(newPod, name)
		oldSums := totals(oldPod, name)
		for i, kind := range []string{"requests", "limits"} {
			if sums[i].Cmp(maximum) > 0 && sums[i].Cmp(oldSums[i]) > 0 {
				allErrs = append(allErrs, field.Forbidden(path, fmt.Sprintf(
					"the %s %s would add up to %s, but pods/dynamic allows at most %s; reduce or omit the %[2]s", name, kind, &sums[i], &maximum)))
			}
		}
	}
	return allErrs
}

// limitedSize returns the size that maxDynamicPodSize limits.
func limitedSize(pod *api.Pod) (int, error) {
	external := v1.Pod{ObjectMeta: pod.ObjectMeta}
	// The generation and the resource version grow even if an update shrinks the pod.
	external.Generation = 0
	external.ResourceVersion = ""
	err := apiv1.Convert_core_PodSpec_To_v1_PodSpec(&pod.Spec, &external.Spec, nil)
	return external.Size() + extraStatusSize(pod), err
}
