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
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// validateTemporaryContainers validates that only added containers are temporary, and that their
// variable has one meaning. The kubelet and the controllers read the variable from env in the spec,
// so envFrom cannot make a container temporary.
func validateTemporaryContainers(newPod, oldPod *api.Pod) (errs field.ErrorList) {
	path := field.NewPath("spec", "containers")
	changes := pods.DiffContainers(newPod.Spec.Containers, oldPod.Spec.Containers)
	for _, i := range changes.Added {
		errs = append(errs, validateTemporaryVariable(changes.New[i].Env, path.Index(i).Child("env"))...)
	}

	// The condition puts the variable into effect. Until it is set, every container is an original
	// one. Afterward, the spec does not tell, but the env of an existing container is immutable.
	if !pods.IsDynamicallyUpdated(oldPod) && pods.IsDynamicallyUpdated(newPod) {
		for _, i := range changes.Existing {
			// One error is enough, because its fix covers all containers.
			if forbidden := forbidTemporaryVariable(oldPod, changes.Old[i], path.Index(i).Child("env")); forbidden != nil {
				return append(errs, forbidden...)
			}
		}
	}
	return errs
}

// validateTemporaryVariable rejects the forms of the variable that the kubelet would silently
// ignore, or that a policy could read differently than the kubelet.
func validateTemporaryVariable(env []api.EnvVar, path *field.Path) (errs field.ErrorList) {
	const name = podcontainers.TemporaryEnvName
	fix := fmt.Sprintf("set value to %q or %q, or omit the variable", podcontainers.TemporaryAttached, podcontainers.TemporaryLogged)
	first := slices.IndexFunc(env, isTemporaryVariable)
	for i, variable := range env {
		if !isTemporaryVariable(variable) {
			continue
		}
		switch {
		case i != first:
			errs = append(errs, field.Invalid(path.Index(i).Child("name"), name, fmt.Sprintf("is already set in env[%d]; set it only once", first)))
		case variable.ValueFrom != nil:
			errs = append(errs, field.Forbidden(path.Index(i).Child("valueFrom"), name+" must have a literal value; "+fix))
		case variable.Value != podcontainers.TemporaryAttached && variable.Value != podcontainers.TemporaryLogged:
			errs = append(errs, field.Invalid(path.Index(i).Child("value"), variable.Value, "is not a value of "+name+"; "+fix))
		}
	}
	return errs
}

// forbidTemporaryVariable rejects the variable in a container that the pod was created with. A
// restored or copied pod has such a container if the original pod had a temporary one.
func forbidTemporaryVariable(pod *api.Pod, original *api.Container, path *field.Path) field.ErrorList {
	i := slices.IndexFunc(original.Env, isTemporaryVariable)
	if i < 0 {
		return nil
	}
	return field.ErrorList{field.Forbidden(path.Index(i).Child("name"), fmt.Sprintf(
		"the pod was created with container %q, but only an added container can have %s; run %q first, or create the pod without the variable",
		original.Name, podcontainers.TemporaryEnvName, removalCommand(pod)))}
}

// removalCommand returns the command that removes all containers with the variable. A removal sets
// the condition too, so removing only some of them would be rejected.
func removalCommand(pod *api.Pod) string {
	words := []string{"kubectl", "dynamic", "remove", "-n", pod.Namespace, pod.Name}
	for i := range pod.Spec.Containers {
		if container := &pod.Spec.Containers[i]; slices.ContainsFunc(container.Env, isTemporaryVariable) {
			words = append(words, container.Name)
		}
	}
	return strings.Join(words, " ")
}

func isTemporaryVariable(variable api.EnvVar) bool {
	return variable.Name == podcontainers.TemporaryEnvName
}
