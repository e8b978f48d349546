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
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
)

// pods/dynamic reuses the validation of a whole pod, so that every current and future rule for pods
// applies. That validation knows nothing about added and removed containers. The functions in this
// file adapt its errors, based on their type and their field.

// containerField is the location of an error in a regular container.
type containerField struct {
	// index is the position of the container in the spec that was validated.
	index int
	// subpath is the rest of the field path, such as ".ports[0].name". It can be empty.
	subpath string
}

// containerFieldOf returns the location of the error. ok is false unless the error is in a regular
// container, as "spec.containers[1].image" is.
//
// This is the only function that parses a field path. field.Error has its path only as a string,
// and the rules for a container cannot be called for one container at a time: they are spread over
// ValidatePodSpec, and many depend on other fields of the pod.
func containerFieldOf(err *field.Error) (location containerField, ok bool) {
	rest, ok := strings.CutPrefix(err.Field, "spec.containers[")
	if !ok {
		return containerField{}, false
	}
	number, subpath, ok := strings.Cut(rest, "]")
	if !ok {
		return containerField{}, false
	}
	index, parseErr := strconv.Atoi(number)
	if parseErr != nil {
		return containerField{}, false
	}
	return containerField{index: index, subpath: subpath}, true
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

// maxDynamicErrors limits the errors in a response. Joining them into a message takes quadratic
// time.
const maxDynamicErrors = 100

// LimitDynamicErrors replaces the errors after the first maxDynamicErrors with one error at path.
// Every validation of dynamic pods whose errors can grow with the request must call it.
func LimitDynamicErrors(errs field.ErrorList, path *field.Path) field.ErrorList {
	if omitted := len(errs) - maxDynamicErrors; omitted > 0 {
		return append(errs[:maxDynamicErrors], field.Forbidden(path, fmt.Sprintf("%d more errors are not shown", omitted)))
	}
	return errs
}

// dropPreexistingErrors drops the errors in newPod that oldPod already has. A stored pod can have
// errors if it was created under other rules, such as before privileged containers were disallowed.
func dropPreexistingErrors(errs field.ErrorList, newPod, oldPod *core.Pod, opts PodValidationOptions) field.ErrorList {
	if len(errs) == 0 {
		return errs
	}
	preexisting := sets.New[string]()
	for _, err := range validatePodMetadataAndSpec(oldPod, opts) {
		preexisting.Insert(errorIdentity(err, oldPod.Spec.Containers))
	}
	return slices.DeleteFunc(errs, func(err *field.Error) bool {
		return preexisting.Has(errorIdentity(err, newPod.Spec.Containers))
	})
}

// errorIdentity returns a key that is equal for the same error in two versions of a pod. The key
// has the name of a container instead of its index, because a removal shifts the indices.
func errorIdentity(err *field.Error, containers []core.Container) string {
	location, ok := containerFieldOf(err)
	if !ok || location.index >= len(containers) {
		return err.Error()
	}
	named := *err
	named.Field = fmt.Sprintf("spec.containers[%q]%s", containers[location.index].Name, location.subpath)
	return named.Error()
}

// missingTargets returns the ephemeral containers whose target does not exist in spec, as a map
// from container name to targetContainerName. Pass the ephemeral containers of the stored pod: each
// had a valid target when it was added, so a missing target is a removed container.
func missingTargets(ephemeralContainers []core.EphemeralContainer, spec *core.PodSpec) map[string]string {
	if len(ephemeralContainers) == 0 {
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
	for i := range ephemeralContainers {
		if ec := &ephemeralContainers[i]; ec.TargetContainerName != "" && !names.Has(ec.TargetContainerName) {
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
