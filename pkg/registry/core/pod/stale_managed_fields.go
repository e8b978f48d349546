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
	"iter"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// The field manager runs before admission and PrepareForUpdate, and forgets a path only if a
// request deletes that field. The path of a field that the API server has deleted would therefore
// stay forever, and a pod would grow with each container that it ever had. Examples are the
// readiness exemption of a removed container, and a container's field of a disabled feature.

// collections are the paths that a field manager still owns after it has applied an empty list or
// map, such as "spec: {}", to remove its containers.
var collections = fieldpath.NewSet(
	fieldpath.MakePathOrDie("metadata", "annotations"),
	fieldpath.MakePathOrDie("metadata", "labels"),
	fieldpath.MakePathOrDie("spec"),
	fieldpath.MakePathOrDie("spec", "containers"),
	fieldpath.MakePathOrDie("spec", "volumes"),
)

// dropStaleManagedFields drops the paths of all annotations, containers and volumes that the pod
// does not have, and the entries that then own no value. It replaces the pod's list of entries,
// which the stored pod may share.
func dropStaleManagedFields(pod *api.Pod) {
	containers := containerNames(pod)
	volumes := sets.New[string]()
	for i := range pod.Spec.Volumes {
		volumes.Insert(pod.Spec.Volumes[i].Name)
	}
	annotations := sets.KeySet(pod.Annotations)

	var entries []metav1.ManagedFieldsEntry
	for _, entry := range pod.ManagedFields {
		// The field manager deals with an entry that cannot be decoded.
		owned := fieldpath.NewSet()
		if entry.FieldsV1 == nil || owned.FromJSON(entry.FieldsV1.GetRawReader()) != nil {
			entries = append(entries, entry)
			continue
		}
		stale := fieldpath.NewSet(slices.Concat(
			stalePaths(owned, fieldpath.MakePathOrDie("metadata", "annotations"), annotations),
			stalePaths(owned, fieldpath.MakePathOrDie("spec", "containers"), containers),
			stalePaths(owned, fieldpath.MakePathOrDie("spec", "volumes"), volumes))...)
		owned = owned.RecursiveDifference(stale)
		if owned.Difference(collections).Empty() {
			continue
		}
		if !stale.Empty() {
			if encoded, err := owned.ToJSON(); err == nil {
				entry.FieldsV1 = metav1.NewFieldsV1(string(encoded))
			}
		}
		entries = append(entries, entry)
	}
	pod.ManagedFields = entries
}

// stalePaths returns the owned paths of the items of a map or a list whose names do not exist. If
// no item exists, the result includes the path of the collection itself.
func stalePaths(owned *fieldpath.Set, collection fieldpath.Path, existing sets.Set[string]) (stale []fieldpath.Path) {
	if existing.Len() == 0 && owned.Has(collection) {
		return []fieldpath.Path{collection}
	}
	items := owned
	for _, element := range collection {
		items = items.WithPrefix(element)
	}
	// A field manager can own an item, fields of that item, or both.
	for _, elements := range []iter.Seq[fieldpath.PathElement]{items.Members.All(), items.Children.All()} {
		for element := range elements {
			if name, ok := itemName(element); ok && !existing.Has(name) {
				stale = append(stale, append(collection.Copy(), element))
			}
		}
	}
	return stale
}

// itemName returns the key of a map's item, or the name of a list's item.
func itemName(element fieldpath.PathElement) (name string, ok bool) {
	if element.FieldName != nil {
		return *element.FieldName, true
	}
	if element.Key != nil {
		for _, key := range *element.Key {
			if key.Name == "name" && key.Value.IsString() {
				return key.Value.AsString(), true
			}
		}
	}
	return "", false
}
