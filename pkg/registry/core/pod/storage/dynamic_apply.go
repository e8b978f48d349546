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

package storage

import (
	"context"
	"slices"

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
)

// skipLastAppliedSync reverts a side effect of server-side apply. For the field manager "kubectl",
// the API server overwrites an existing last-applied-configuration annotation with the applied
// configuration, regardless of the value in the request. If the annotation listed added containers,
// the next "kubectl apply" of the pod's manifest would try to remove them and be rejected.
func skipLastAppliedSync(_ context.Context, newObj, oldObj runtime.Object) (runtime.Object, error) {
	const key = api.LastAppliedConfigAnnotation
	annotations := newObj.(*api.Pod).Annotations
	old := oldObj.(*api.Pod).Annotations
	if annotations[key] != "" && old[key] != "" {
		annotations[key] = old[key]
	}
	return newObj, nil
}

// listOwner makes server-side apply remove only the entries that the field manager has applied.
// Entries that admission has added, such as the token volume, have no field manager, and apply
// deletes a list or a map as a whole along with its last owned entry. listOwner prevents that by
// owning the lists and maps for the duration of the request.
type listOwner struct {
	rest.UpdatedObjectInfo
}

const listOwnerName = "kube-apiserver-dynamic-lists"

// UpdatedObject implements rest.UpdatedObjectInfo.
func (o listOwner) UpdatedObject(ctx context.Context, oldObj runtime.Object) (runtime.Object, error) {
	old := *oldObj.(*api.Pod)
	// If a pod has no field managers, apply assigns every field to a default one.
	if len(old.ManagedFields) == 0 {
		return o.UpdatedObjectInfo.UpdatedObject(ctx, oldObj)
	}
	lists, err := populatedLists(&old).ToJSON()
	if err != nil {
		return nil, err
	}
	old.ManagedFields = append(slices.Clone(old.ManagedFields), metav1.ManagedFieldsEntry{
		Manager:    listOwnerName,
		Operation:  metav1.ManagedFieldsOperationApply,
		APIVersion: "v1",
		FieldsType: "FieldsV1",
		FieldsV1:   metav1.NewFieldsV1(string(lists)),
	})
	newObj, err := o.UpdatedObjectInfo.UpdatedObject(ctx, &old)
	if err != nil {
		return nil, err
	}
	pod := newObj.(*api.Pod)
	pod.ManagedFields = slices.DeleteFunc(pod.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == listOwnerName && e.Subresource == ""
	})
	return pod, nil
}

// populatedLists returns the pod's lists and maps that apply could delete as a whole. The result
// omits the empty ones, because adding the first entry would conflict with their owner.
func populatedLists(pod *api.Pod) *fieldpath.Set {
	lists := fieldpath.NewSet()
	for _, list := range []struct {
		parent, name string
		entries      int
	}{
		{"metadata", "annotations", len(pod.Annotations)},
		{"metadata", "finalizers", len(pod.Finalizers)},
		{"metadata", "labels", len(pod.Labels)},
		{"metadata", "ownerReferences", len(pod.OwnerReferences)},
		{"spec", "containers", len(pod.Spec.Containers)},
		{"spec", "volumes", len(pod.Spec.Volumes)},
	} {
		if list.entries > 0 {
			lists.Insert(fieldpath.MakePathOrDie(list.parent, list.name))
		}
	}
	return lists
}
