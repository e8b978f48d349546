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
	"errors"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	genericregistry "k8s.io/apiserver/pkg/registry/generic/registry"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/klog/v2"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/apis/core/pods"
)

// updateAndChargeOnce is store.Update for a subresource that changes a pod's resources. Updates of
// a dynamically updated pod race with its kubelet all the time. For such a pod, quota therefore
// charges a retried update only once, and does not charge an update that is rejected.
func updateAndChargeOnce(ctx context.Context, store *genericregistry.Store, name string, objInfo rest.UpdatedObjectInfo, createValidation rest.ValidateObjectFunc, updateValidation rest.ValidateObjectUpdateFunc, forceAllowCreate bool, options *metav1.UpdateOptions) (runtime.Object, bool, error) {
	var charges resourcequota.Charges
	admit := func(ctx context.Context, obj, old runtime.Object) error {
		if updateValidation == nil {
			return nil
		}
		if pods.IsDynamicallyUpdated(obj.(*api.Pod)) {
			ctx = charges.Track(ctx)
		}
		return updateValidation(ctx, obj, old)
	}
	obj, created, err := store.Update(ctx, name, objInfo, createValidation, admit, forceAllowCreate, options)
	if isRejection(err) {
		charges.Refund(klog.FromContext(ctx))
	}
	return obj, created, err
}

// isRejection returns true for every 4xx, because a webhook chooses the code of its denial. After
// any other error, such as a timeout, the update may have been stored.
func isRejection(err error) bool {
	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		return false
	}
	code := status.Status().Code
	return code >= http.StatusBadRequest && code < http.StatusInternalServerError
}
