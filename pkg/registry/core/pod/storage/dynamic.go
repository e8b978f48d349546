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
	"k8s.io/apimachinery/pkg/types"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// DynamicREST implements the REST endpoint for adding main containers to and
// removing them from a running pod.
type DynamicREST struct {
	store *genericregistry.Store
	turns writeTurns
}

var _ rest.Patcher = &DynamicREST{}
var _ rest.ResetFieldsStrategy = &DynamicREST{}
var _ rest.TableConvertor = &DynamicREST{}

// newDynamicREST returns the endpoint for the pods in the given store, which is
// shared and not changed.
func newDynamicREST(store genericregistry.Store) *DynamicREST {
	store.UpdateStrategy = registrypod.DynamicStrategy
	store.ResetFieldsStrategy = registrypod.DynamicStrategy
	return &DynamicREST{store: &store}
}

// New creates a new pod resource
func (r *DynamicREST) New() runtime.Object {
	return &api.Pod{}
}

// Destroy cleans up resources on shutdown.
func (r *DynamicREST) Destroy() {
	// Given that underlying store is shared with REST,
	// we don't destroy it here explicitly.
}

// Get retrieves the object from the storage. It is required to support Patch.
func (r *DynamicREST) Get(ctx context.Context, name string, options *metav1.GetOptions) (runtime.Object, error) {
	return r.store.Get(ctx, name, options)
}

// Update adds and removes main containers, and changes what the main resource
// and pods/resize can change.
func (r *DynamicREST) Update(ctx context.Context, name string, objInfo rest.UpdatedObjectInfo, createValidation rest.ValidateObjectFunc, updateValidation rest.ValidateObjectUpdateFunc, forceAllowCreate bool, options *metav1.UpdateOptions) (runtime.Object, bool, error) {
	// forceAllowCreate is only true for server-side apply, of which the order counts as that of an update does.
	if info, ok := genericapirequest.RequestInfoFrom(ctx); ok && info.Verb == "patch" && !forceAllowCreate {
		objInfo = rest.WrapUpdatedObjectInfo(objInfo, keepFirstContainer)
	}
	endTurn := r.turns.take(ctx, types.NamespacedName{Namespace: genericapirequest.NamespaceValue(ctx), Name: name})
	defer endTurn()
	// We are explicitly setting forceAllowCreate to false in the call to the underlying storage because
	// subresources should never allow create on update.
	return r.store.Update(ctx, name, objInfo, createValidation, updateValidation, false, options)
}

// keepFirstContainer moves containers that a patch has added before the first one of the pod behind all others. That
// is where a strategic merge patch adds them, which rarely says anything about the order. But clients like kubectl
// take the first container of a pod for the main one. If the patch removes that one, or another container of the
// pod takes its place, the order stays as it is.
func keepFirstContainer(_ context.Context, newObj, oldObj runtime.Object) (runtime.Object, error) {
	spec, old := &newObj.(*api.Pod).Spec, oldObj.(*api.Pod).Spec.Containers
	i := slices.IndexFunc(spec.Containers, func(c api.Container) bool { return pods.HasContainer(old, c.Name) })
	if i > 0 && spec.Containers[i].Name == old[0].Name {
		spec.Containers = slices.Concat(spec.Containers[i:], spec.Containers[:i])
	}
	return newObj, nil
}

// GetResetFields implements rest.ResetFieldsStrategy
func (r *DynamicREST) GetResetFields() map[fieldpath.APIVersion]*fieldpath.Set {
	return r.store.GetResetFields()
}

// ConvertToTable converts the pod for clients that ask for a table.
func (r *DynamicREST) ConvertToTable(ctx context.Context, object runtime.Object, tableOptions runtime.Object) (*metav1.Table, error) {
	return r.store.ConvertToTable(ctx, object, tableOptions)
}
