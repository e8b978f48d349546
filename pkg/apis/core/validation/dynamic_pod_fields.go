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
	"reflect"
	"strings"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/utils/ptr"
)

// validateDynamicPodFields validates the changes to the pod fields, which are all fields of the
// spec other than the containers, the volumes and the pod-level resources.
//
// A pod field is immutable unless withMutableFields copies it, so a field that is added to PodSpec
// later is immutable too. The mutable fields can change as ValidatePodUpdate allows.
func validateDynamicPodFields(newPod, oldPod *core.Pod, specPath *field.Path, opts PodValidationOptions) field.ErrorList {
	current := withOnlyPodFields(oldPod)
	requested := withOnlyPodFields(newPod)

	// permitted is the requested pod without its changes to immutable fields.
	permitted := *requested
	permitted.Spec = withMutableFields(current.Spec, &requested.Spec)

	// ValidatePodUpdate would also reject these changes, but with one error that names no field and
	// wrongly claims that containers cannot change.
	var allErrs field.ErrorList
	for _, name := range changedFields(&requested.Spec, &permitted.Spec) {
		allErrs = append(allErrs, field.Forbidden(specPath.Child(JSONName[v1.PodSpec](name)),
			"cannot be changed on an existing pod; create a new pod instead"))
	}

	// Call ValidatePodUpdate instead of repeating its rules, such as that a deadline can only
	// decrease, so that pods/dynamic never allows more than the main resource does.
	for _, err := range ValidatePodUpdate(&permitted, current, opts) {
		// The copies have no containers, so this error says nothing about the request.
		if err.Type == field.ErrorTypeRequired && err.Field == specPath.Child("containers").String() {
			continue
		}
		allErrs = append(allErrs, err)
	}
	return allErrs
}

// withOnlyPodFields returns a shallow copy of the pod without the parts that have their own rules
// in ValidatePodDynamicUpdate. The copy has only the metadata that a valid update requires.
func withOnlyPodFields(pod *core.Pod) *core.Pod {
	spec := pod.Spec
	spec.Containers = nil
	spec.InitContainers = nil
	spec.EphemeralContainers = nil
	spec.Volumes = nil
	spec.Resources = nil
	return &core.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace, ResourceVersion: "1"},
		Spec:       spec,
	}
}

// withMutableFields returns current with the requested values of the pod fields that the main
// resource can change. It does not validate those values.
func withMutableFields(current core.PodSpec, requested *core.PodSpec) core.PodSpec {
	result := current
	result.ActiveDeadlineSeconds = requested.ActiveDeadlineSeconds
	result.Tolerations = requested.Tolerations
	result.SchedulingGates = requested.SchedulingGates

	// The scheduler has not considered a gated pod yet, so its choice of nodes can still be narrowed.
	if len(current.SchedulingGates) > 0 {
		result.NodeSelector = requested.NodeSelector
		result.Affinity = requested.Affinity
	}

	// Older releases accepted a negative grace period, which can be corrected to 1.
	hasNegativeGracePeriod := ptr.Deref(current.TerminationGracePeriodSeconds, 0) < 0
	if hasNegativeGracePeriod && ptr.Deref(requested.TerminationGracePeriodSeconds, 0) == 1 {
		result.TerminationGracePeriodSeconds = requested.TerminationGracePeriodSeconds
	}
	return result
}

// changedFields returns the Go names of the fields that differ between two structs. It uses
// reflection, because a handwritten comparison would ignore a field that is added to T later, and
// updates could then change that field.
func changedFields[T any](a, b *T) []string {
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

// JSONName returns the name by which users know a Go field of an internal type. Internal types have
// no JSON tags, so V1 is the corresponding v1 type.
func JSONName[V1 any](name string) string {
	if f, found := reflect.TypeFor[V1]().FieldByName(name); found {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag != "" {
			return tag
		}
	}
	return strings.ToLower(name[:1]) + name[1:]
}
