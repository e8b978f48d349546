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
)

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
