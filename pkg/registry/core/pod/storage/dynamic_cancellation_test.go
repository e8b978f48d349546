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
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
)

func TestCanceledUpdateStops(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	admissions := 0
	objInfo := untilCanceled{rest.DefaultUpdatedObjectInfo(&api.Pod{}, func(_ context.Context, newObj, _ runtime.Object) (runtime.Object, error) {
		admissions++
		cancel()
		return newObj, nil
	})}
	// The first attempt is canceled before validation, and the second before admission.
	for range 2 {
		if _, err := objInfo.UpdatedObject(ctx, &api.Pod{}); !apierrors.IsTimeout(err) || admissions != 1 {
			t.Errorf("got error %v after %d admissions, want a timeout after one", err, admissions)
		}
	}
}
