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

package dynamiccontainers

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestApplyPreservesControlCharacters(t *testing.T) {
	pod := newPod("main")
	for _, arg := range []string{"a\u0085b", "\x7f\ufffe"} {
		updated, err := Client{Pods: fake.NewClientset(pod).CoreV1(), FieldManager: "a"}.Apply(t.Context(), pod, v1.Container{Name: "x", Args: []string{arg}})
		if err != nil {
			t.Fatal(err)
		}
		if got := updated.Spec.Containers[1].Args[0]; got != arg {
			t.Errorf("got %q, want %q", got, arg)
		}
	}
}

func TestServerErrors(t *testing.T) {
	pods := v1.Resource("pods")
	other := newPod("a")
	other.UID = "other"
	for name, tc := range map[string]struct {
		current *v1.Pod
		err     error
		want    func(error) bool
	}{
		"subresource not served":              {current: newPod("a"), err: apierrors.NewNotFound(pods, "p"), want: func(err error) bool { return errors.Is(err, ErrNotServed) }},
		"pod deleted":                         {err: apierrors.NewNotFound(pods, "p"), want: apierrors.IsNotFound},
		"pod deleted, reported as a conflict": {err: apierrors.NewConflict(pods, "p", errors.New("uid mismatch")), want: apierrors.IsNotFound},
		"pod recreated with the same name":    {current: other, err: apierrors.NewInvalid(v1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", nil), want: apierrors.IsNotFound},
		"invalid update":                      {current: newPod("a"), err: apierrors.NewInvalid(v1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", nil), want: apierrors.IsInvalid},
		"forbidden":                           {current: newPod("a"), err: apierrors.NewForbidden(pods, "p", errors.New("no")), want: apierrors.IsForbidden},
		"field manager conflict":              {current: newPod("a"), err: apierrors.NewConflict(pods, "p", errors.New("conflict with b")), want: apierrors.IsConflict},
	} {
		t.Run(name, func(t *testing.T) {
			clientset := fake.NewClientset()
			if tc.current != nil {
				clientset = fake.NewClientset(tc.current)
			}
			clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, tc.err })
			client := Client{Pods: clientset.CoreV1()}
			if _, err := client.Remove(t.Context(), newPod("a"), "a"); !tc.want(err) {
				t.Errorf("Remove: unexpected error %v", err)
			}
			if _, err := client.Apply(t.Context(), newPod("a")); !tc.want(err) {
				t.Errorf("Apply: unexpected error %v", err)
			}
			if _, err := client.Add(t.Context(), newPod("a"), newContainer("w", "image")); !tc.want(err) {
				t.Errorf("Add: unexpected error %v", err)
			}
		})
	}
}
