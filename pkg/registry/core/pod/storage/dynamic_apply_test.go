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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
)

func TestListOwnerOwnsPopulatedLists(t *testing.T) {
	entry := map[string]string{"key": "value"}
	for name, tc := range map[string]struct {
		meta    metav1.ObjectMeta
		volumes []api.Volume
		want    string
	}{
		"only containers":  {want: `{"f:spec":{"f:containers":{}}}`},
		"volumes":          {volumes: []api.Volume{{}}, want: `{"f:spec":{"f:containers":{},"f:volumes":{}}}`},
		"annotations":      {meta: metav1.ObjectMeta{Annotations: entry}, want: `{"f:metadata":{"f:annotations":{}},"f:spec":{"f:containers":{}}}`},
		"labels":           {meta: metav1.ObjectMeta{Labels: entry}, want: `{"f:metadata":{"f:labels":{}},"f:spec":{"f:containers":{}}}`},
		"finalizers":       {meta: metav1.ObjectMeta{Finalizers: []string{"a"}}, want: `{"f:metadata":{"f:finalizers":{}},"f:spec":{"f:containers":{}}}`},
		"owner references": {meta: metav1.ObjectMeta{OwnerReferences: []metav1.OwnerReference{{}}}, want: `{"f:metadata":{"f:ownerReferences":{}},"f:spec":{"f:containers":{}}}`},
	} {
		t.Run(name, func(t *testing.T) {
			old := &api.Pod{ObjectMeta: tc.meta, Spec: api.PodSpec{Containers: []api.Container{{}}, Volumes: tc.volumes}}
			old.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "creator"}}
			var owned string
			apply := func(_ context.Context, _, oldObj runtime.Object) (runtime.Object, error) {
				owned = oldObj.(*api.Pod).ManagedFields[1].FieldsV1.GetRawString()
				return oldObj, nil
			}

			obj, err := listOwner{rest.DefaultUpdatedObjectInfo(nil, apply)}.UpdatedObject(t.Context(), old)

			require.NoError(t, err)
			assert.JSONEq(t, tc.want, owned)
			assert.Equal(t, old.ManagedFields, obj.(*api.Pod).ManagedFields)
		})
	}
}
