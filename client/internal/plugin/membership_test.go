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

package plugin

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestDeploymentMembership(t *testing.T) {
	controlledBy := func(name, kind, owner string) metav1.ObjectMeta {
		return metav1.ObjectMeta{
			Name: name, UID: types.UID(name), Labels: map[string]string{appsv1.DefaultDeploymentUniqueLabelKey: "hash"},
			OwnerReferences: []metav1.OwnerReference{{Kind: kind, Name: owner, UID: types.UID(owner), Controller: new(true)}},
		}
	}
	for name, tc := range map[string]struct {
		// deployment controls the pod's ReplicaSet. If it is "", the ReplicaSet is created later.
		replicaSet, deployment string
		isForbidden, want      bool
		wantError              string
	}{
		"created":                     {replicaSet: "web-hash", deployment: "web", want: true},
		"created later":               {replicaSet: "web-hash", want: true},
		"adopted":                     {replicaSet: "legacy", deployment: "web", want: true},
		"other Deployment":            {replicaSet: "other-hash", deployment: "other"},
		"adopted by other Deployment": {replicaSet: "web-hash", deployment: "other"},
		"created, no permission":      {replicaSet: "web-hash", deployment: "web", isForbidden: true, want: true},
		"adopted, no permission":      {replicaSet: "legacy", deployment: "web", isForbidden: true, wantError: "pod p of ReplicaSet legacy"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &corev1.Pod{ObjectMeta: controlledBy("p", "ReplicaSet", tc.replicaSet)}
			objects := []runtime.Object{pod}
			if tc.deployment != "" {
				objects = append(objects, &appsv1.ReplicaSet{ObjectMeta: controlledBy(tc.replicaSet, "Deployment", tc.deployment)})
			}
			client := fake.NewClientset(objects...)
			client.PrependReactor("list", "replicasets", func(clienttesting.Action) (bool, runtime.Object, error) {
				return tc.isForbidden, nil, apierrors.NewForbidden(appsv1.Resource("replicasets"), "", errors.New("denied"))
			})

			belongs, err := membership(t.Context(), client, &appsv1.Deployment{Name: "web", UID: "web"}, labels.Everything())

			if !matchesError(err, tc.wantError) {
				t.Fatalf("got error %v, want %q", err, tc.wantError)
			}
			if err == nil && belongs(pod) != tc.want {
				t.Errorf("got %t, want %t", !tc.want, tc.want)
			}
		})
	}
}
