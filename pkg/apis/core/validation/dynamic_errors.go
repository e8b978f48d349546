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
