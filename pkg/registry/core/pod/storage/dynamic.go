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

	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/util/dryrun"
	api "k8s.io/kubernetes/pkg/apis/core"
	registrypod "k8s.io/kubernetes/pkg/registry/core/pod"
)

// DynamicREST implements the pods/dynamic subresource, which adds regular containers to and removes
// them from a running pod. See KEP-5972, "Dynamic Subresource".
type DynamicREST struct {
	store  *genericregistry.Store
	writes writeQueue
	// etcdLimit is nil if the limit is disabled.
	etcdLimit *etcdLimit
}

var _ rest.Patcher = &DynamicREST{}
var _ rest.ResetFieldsFilterStrategy = &DynamicREST{}
var _ rest.TableConvertor = &DynamicREST{}

// newDynamicREST returns a DynamicREST that uses a copy of the pod store with its own strategy.
func newDynamicREST(store genericregistry.Store) *DynamicREST {
	store.UpdateStrategy = registrypod.DynamicStrategy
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
	if r.etcdLimit != nil {
		r.etcdLimit.usage.close()
	}
}

// Get retrieves the object from the storage. It is required to support Patch.
func (r *DynamicREST) Get(ctx context.Context, name string, options *metav1.GetOptions) (runtime.Object, error) {
	return r.store.Get(ctx, name, options)
}

// Update adds and removes regular containers, and applies any change that the main resource or
// pods/resize allows. It returns NotFound if the pod does not exist, Conflict if the resource
// version is stale, Invalid if the update fails validation, and TooManyRequests if it raises the
// number of containers while etcd is near its quota.
func (r *DynamicREST) Update(ctx context.Context, name string, objInfo rest.UpdatedObjectInfo, createValidation rest.ValidateObjectFunc, updateValidation rest.ValidateObjectUpdateFunc, forceAllowCreate bool, options *metav1.UpdateOptions) (runtime.Object, bool, error) {
	state := &registrypod.AdmissionState{}
	// forceAllowCreate is true only for server-side apply, which keeps the client's container order,
	// like a PUT.
	if info, ok := genericapirequest.RequestInfoFrom(ctx); ok && info.Verb == "patch" && !forceAllowCreate {
		state.Reorder = keepFirstContainer
		objInfo = rest.WrapUpdatedObjectInfo(objInfo, func(_ context.Context, newObj, oldObj runtime.Object) (runtime.Object, error) {
			keepFirstContainer(newObj.(*api.Pod), oldObj.(*api.Pod))
			return newObj, nil
		})
	}
	if forceAllowCreate {
		objInfo = listOwner{objInfo}
	}
	if forceAllowCreate && options.FieldManager == "kubectl" {
		objInfo = rest.WrapUpdatedObjectInfo(objInfo, skipLastAppliedSync)
	}
	if r.etcdLimit != nil {
		updateValidation = r.etcdLimit.before(updateValidation)
	}
	ctx = registrypod.WithAdmissionState(ctx, state)
	update := func(ctx context.Context, objInfo rest.UpdatedObjectInfo) (runtime.Object, bool, error) {
		// We are explicitly setting forceAllowCreate to false in the call to the underlying storage
		// because subresources should never allow create on update.
		return updateAndChargeOnce(ctx, r.store, name, objInfo, createValidation, updateValidation, false, options)
	}
	// A dry run cannot cause a conflict, so it must not delay the writes.
	if dryrun.IsDryRun(options.DryRun) {
		return update(ctx, untilCanceled{objInfo})
	}
	return updateInQueue(ctx, r.writes.newSlot(ctx, name, specWrite), untilCanceled{objInfo}, update)
}

// GetResetFieldsFilter implements rest.ResetFieldsFilterStrategy.
func (r *DynamicREST) GetResetFieldsFilter() map[fieldpath.APIVersion]fieldpath.Filter {
	return registrypod.DynamicStrategy.GetResetFieldsFilter()
}

// ConvertToTable implements rest.TableConvertor.
func (r *DynamicREST) ConvertToTable(ctx context.Context, object runtime.Object, tableOptions runtime.Object) (*metav1.Table, error) {
	return r.store.ConvertToTable(ctx, object, tableOptions)
}
