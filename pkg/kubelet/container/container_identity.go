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

package container

import (
	"reflect"

	v1 "k8s.io/api/core/v1"
	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/component-helpers/podcontainers"
)

// NextContainerGenerations returns the generations of the added containers, by name, after pod
// replaces the allocated spec. generations is the previous result.
//
// A container's generation is the pod generation in which the kubelet allocated it, or 0 if the pod
// was created with it. The value only distinguishes containers that have the same name. Unlike a
// hash of the spec, it does not change if an upgrade defaults new fields.
func NextContainerGenerations(allocated *v1.PodSpec, generations map[string]int64, pod *v1.Pod) map[string]int64 {
	if allocated == nil {
		return nil
	}
	next := map[string]int64{}
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		if !IsSameContainer(podcontainers.Find(allocated.Containers, c.Name), c) {
			next[c.Name] = pod.Generation
		} else if generation, ok := generations[c.Name]; ok {
			next[c.Name] = generation
		}
	}
	return next
}

// IsSameContainer returns true if a and b differ only in fields that can change in a running
// container. It returns false if either is nil.
//
// An upgraded API server can default new fields in existing containers. A scalar field that is set
// in only one of the containers is therefore ignored, unless it is in neverDefaulted.
func IsSameContainer(a, b *v1.Container) bool {
	if a == nil || b == nil {
		return false
	}
	a1 := immutableContainerSpec(a)
	b1 := immutableContainerSpec(b)
	// DeepEqual is much faster, and most containers are equal.
	return reflect.DeepEqual(a1, b1) || equalButForDefaults(reflect.ValueOf(a1), reflect.ValueOf(b1))
}

// neverDefaulted holds the names of scalar fields that will never have a default.
var neverDefaulted = sets.New("WorkingDir", "Value", "SubPath", "SubPathExpr",
	"RunAsUser", "RunAsGroup", "RunAsNonRoot", "ReadOnlyRootFilesystem", "Privileged", "AllowPrivilegeEscalation")

// equalButForDefaults returns true if two values of the same type are equal, except for scalar
// fields that are set in only one of them.
func equalButForDefaults(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Struct:
		// A quantity is a scalar in the API.
		if a.Type() != reflect.TypeFor[resource.Quantity]() {
			return fieldsEqualButForDefaults(a, b)
		}
	case reflect.Slice:
		if a.Type().Elem().Kind() == reflect.Struct {
			return elementsEqualButForDefaults(a, b)
		}
		// A list of scalars, such as the command, gets no default.
		return isSemanticallyEqual(a, b)
	case reflect.Pointer:
		if a.Type().Elem().Kind() != reflect.Struct {
			break
		}
		// A whole struct, such as a probe, gets no default.
		if a.IsNil() || b.IsNil() {
			return isSemanticallyEqual(a, b)
		}
		return equalButForDefaults(a.Elem(), b.Elem())
	case reflect.Bool:
		// A field that defaults to true would be a pointer.
		return a.Bool() == b.Bool()
	}
	// The value is a scalar, or a pointer to one.
	return a.IsZero() || b.IsZero() || isSemanticallyEqual(a, b)
}

func fieldsEqualButForDefaults(a, b reflect.Value) bool {
	for i := range a.NumField() {
		if !equalButForDefaults(a.Field(i), b.Field(i)) {
			return false
		}
		if neverDefaulted.Has(a.Type().Field(i).Name) && !isSemanticallyEqual(a.Field(i), b.Field(i)) {
			return false
		}
	}
	return true
}

func elementsEqualButForDefaults(a, b reflect.Value) bool {
	if a.Len() != b.Len() {
		return false
	}
	for i := range a.Len() {
		if !equalButForDefaults(a.Index(i), b.Index(i)) {
			return false
		}
	}
	return true
}

func isSemanticallyEqual(a, b reflect.Value) bool {
	return apiequality.Semantic.DeepEqual(a.Interface(), b.Interface())
}

// immutableContainerSpec returns the container without its mutable fields. It also clears the pull
// policy, which does not affect a running container.
func immutableContainerSpec(container *v1.Container) v1.Container {
	c := *container
	c.Image = ""
	c.ImagePullPolicy = ""
	c.Resources = v1.ResourceRequirements{Claims: container.Resources.Claims}
	c.ResizePolicy = nil
	return c
}

// ContainersDiff is the difference between the regular containers of two versions of a pod.
type ContainersDiff struct {
	// A container that is replaced by another one with the same name is in both lists.
	Added, Removed []*v1.Container
}

// DiffContainers returns the regular containers that newPod adds to and removes from oldPod.
func DiffContainers(oldPod, newPod *v1.Pod) ContainersDiff {
	changes := podcontainers.Diff(newPod.Spec.Containers, oldPod.Spec.Containers)
	diff := ContainersDiff{Removed: changes.Removed}
	for i := range changes.New {
		if IsSameContainer(changes.Old[i], &changes.New[i]) {
			continue
		}
		if changes.Old[i] != nil {
			diff.Removed = append(diff.Removed, changes.Old[i])
		}
		diff.Added = append(diff.Added, &changes.New[i])
	}
	return diff
}
