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

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/rest"
)

// untilCanceled ends the work on an update whose request is canceled or has timed out. The handler
// has then responded, but does not wait for the update.
type untilCanceled struct {
	rest.UpdatedObjectInfo
}

// UpdatedObject implements rest.UpdatedObjectInfo.
func (u untilCanceled) UpdatedObject(ctx context.Context, oldObj runtime.Object) (newObj runtime.Object, err error) {
	if ctx.Err() == nil {
		newObj, err = u.UpdatedObjectInfo.UpdatedObject(ctx, oldObj)
	}
	if ctx.Err() != nil {
		return nil, apierrors.NewTimeoutError(ctx.Err().Error(), 0)
	}
	return newObj, err
}
