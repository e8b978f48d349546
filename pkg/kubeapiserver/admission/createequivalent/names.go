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

package createequivalent

import (
	"slices"

	apiequality "k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// This package runs before validation, so a list can have any length. Look up names in an index,
// and never in a loop over a list.

func containerName(c *api.Container) string { return c.Name }
func volumeName(v *api.Volume) string       { return v.Name }

func allContainers(pod *api.Pod) []api.Container {
	return slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
}

// validateUniqueNames returns an error for the first repeated name in a list that this package
// indexes. Afterward, only a mutator can give a name several versions.
func validateUniqueNames(pod *api.Pod) *field.Error {
	spec := field.NewPath("spec")
	for _, err := range []*field.Error{
		firstDuplicate(pod.Spec.InitContainers, containerName, spec.Child("initContainers")),
		firstDuplicate(pod.Spec.Containers, containerName, spec.Child("containers")),
		firstDuplicate(pod.Spec.Volumes, volumeName, spec.Child("volumes")),
		firstDuplicate(pod.Spec.ResourceClaims, claimName, spec.Child("resourceClaims")),
	} {
		if err != nil {
			return err
		}
	}
	return nil
}

func claimName(c *api.PodResourceClaim) string { return c.Name }

func firstDuplicate[T any](items []T, nameOf func(*T) string, path *field.Path) *field.Error {
	names := sets.New[string]()
	for i := range items {
		name := nameOf(&items[i])
		if names.Has(name) {
			return field.Duplicate(path.Index(i).Child("name"), name)
		}
		names.Insert(name)
	}
	return nil
}

// byName returns pointers to the versions of each name, in their order.
func byName[T any](items []T, nameOf func(*T) string) map[string][]*T {
	index := make(map[string][]*T, len(items))
	for i := range items {
		name := nameOf(&items[i])
		index[name] = append(index[name], &items[i])
	}
	return index
}

// contains returns true if one of the versions equals item.
func contains[T any](versions []*T, item *T) bool {
	return slices.ContainsFunc(versions, func(version *T) bool { return apiequality.Semantic.DeepEqual(item, version) })
}

// upsert replaces the first item with the name of each update, or appends the update.
func upsert[T any](items []T, updates []*T, nameOf func(*T) string) []T {
	index := byName(items, nameOf)
	var missing []T
	for _, update := range updates {
		if versions := index[nameOf(update)]; len(versions) > 0 {
			*versions[0] = *update
		} else {
			missing = append(missing, *update)
		}
	}
	return append(items, missing...)
}
