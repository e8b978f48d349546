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
	"slices"
	"strings"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	corevalidation "k8s.io/kubernetes/pkg/apis/core/validation"
	"k8s.io/kubernetes/pkg/features"
)

// A discard annotation exists only for a removed container. The update that removes the container,
// or a later one, sets it. The first update of pods/dynamic after the status is gone drops it.

// dropStaleDiscardAnnotations drops the discard annotations that have nothing to discard, so that
// they do not accumulate, and so that the next container with that name does not inherit one.
func dropStaleDiscardAnnotations(newPod, oldPod *api.Pod) {
	inOldSpec := containerNames(oldPod)
	inNewSpec := containerNames(newPod)
	inStatus := sets.New[string]()
	for i := range newPod.Status.ContainerStatuses {
		inStatus.Insert(newPod.Status.ContainerStatuses[i].Name)
	}
	maps.DeleteFunc(newPod.Annotations, func(key, _ string) bool {
		name, ok := strings.CutPrefix(key, podcontainers.DiscardAnnotationPrefix)
		if !ok {
			return false
		}
		isInherited := !setsAnnotation(newPod, oldPod, key)
		if inNewSpec.Has(name) {
			// Validation rejects an annotation that this update sets.
			return isInherited
		}
		// The pod can have been created with the annotation, which needs no access to pods/dynamic.
		if inOldSpec.Has(name) && isInherited {
			return true
		}
		return !inStatus.Has(name)
	})
}

// validateDiscardAnnotations validates the discard annotations that an update of pods/dynamic sets.
func validateDiscardAnnotations(newPod, oldPod *api.Pod) (errs field.ErrorList) {
	inSpec := containerNames(newPod)
	for _, key := range changedAnnotations(newPod, oldPod, podcontainers.DiscardAnnotationPrefix) {
		path := field.NewPath("metadata", "annotations").Key(key)
		name := strings.TrimPrefix(key, podcontainers.DiscardAnnotationPrefix)
		if value := newPod.Annotations[key]; value != "true" {
			errs = append(errs, field.NotSupported(path, value, []string{"true"}))
		} else if inSpec.Has(name) {
			errs = append(errs, field.Forbidden(path, fmt.Sprintf("container %q is in the spec; set the annotation in the update that removes the container, or later", name)))
		}
	}
	return errs
}

// forbidDiscardAnnotations rejects the discard annotations that another endpoint than pods/dynamic
// sets. Otherwise, anyone who can annotate a pod could erase logs.
func forbidDiscardAnnotations(newPod, oldPod *api.Pod) (errs field.ErrorList) {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return nil
	}
	for _, key := range changedAnnotations(newPod, oldPod, podcontainers.DiscardAnnotationPrefix) {
		errs = append(errs, field.Forbidden(field.NewPath("metadata", "annotations").Key(key), "may only be set through the pods/dynamic subresource"))
	}
	return corevalidation.LimitDynamicErrors(errs, field.NewPath("metadata", "annotations"))
}

// discardAnnotationsFilter keeps the discard annotations out of the managed fields. Otherwise,
// the next apply of a field manager would delete its annotation before the kubelet has seen it.
type discardAnnotationsFilter struct {
	next fieldpath.Filter
}

// Filter implements fieldpath.Filter.
func (f discardAnnotationsFilter) Filter(set *fieldpath.Set) *fieldpath.Set {
	discards := fieldpath.NewSet()
	annotations := set.WithPrefix(fieldpath.FieldNameElement("metadata")).WithPrefix(fieldpath.FieldNameElement("annotations"))
	for element := range annotations.Members.All() {
		if element.FieldName != nil && strings.HasPrefix(*element.FieldName, podcontainers.DiscardAnnotationPrefix) {
			discards.Insert(fieldpath.MakePathOrDie("metadata", "annotations", *element.FieldName))
		}
	}
	return f.next.Filter(set.Difference(discards))
}

// changedAnnotations returns the sorted keys with the prefix that the update sets.
func changedAnnotations(newPod, oldPod *api.Pod, prefix string) (keys []string) {
	for key := range newPod.Annotations {
		if strings.HasPrefix(key, prefix) && setsAnnotation(newPod, oldPod, key) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// setsAnnotation returns true if the update adds or changes an annotation of the new pod.
func setsAnnotation(newPod, oldPod *api.Pod, key string) bool {
	old, found := oldPod.Annotations[key]
	return !found || newPod.Annotations[key] != old
}

func containerNames(pod *api.Pod) sets.Set[string] {
	names := sets.New[string]()
	for i := range pod.Spec.Containers {
		names.Insert(pod.Spec.Containers[i].Name)
	}
	return names
}
