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
	"context"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func TestNameIsBeingDiscarded(t *testing.T) {
	const timeout = time.Minute
	w := newContainer("w", "image")
	methods := map[string]func(context.Context, Client, *v1.Pod) (*v1.Pod, error){
		"Add":   func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Add(ctx, pod, w) },
		"Apply": func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Apply(ctx, pod, w) },
	}
	for name, tc := range map[string]struct {
		change func(*v1.Pod)
		// goneAfter is the time from the first rejection until w has no status.
		goneAfter    time.Duration
		wantError    bool
		wantDuration time.Duration
	}{
		"discarded later":                     {goneAfter: 3 * time.Second, wantDuration: 3 * time.Second},
		"discarded right after the rejection": {},
		"timeout":                             {goneAfter: time.Hour, wantError: true, wantDuration: timeout},
		"retained":                            {change: func(pod *v1.Pod) { clear(pod.Annotations) }, goneAfter: time.Hour, wantError: true},
		"Kubernetes 1.38":                     {change: func(pod *v1.Pod) { pod.Status.Conditions = nil }, goneAfter: time.Hour, wantError: true},
	} {
		for method, add := range methods {
			t.Run(name+"/"+method, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					pod := newPod("main")
					pod.Annotations = map[string]string{DiscardAnnotationPrefix + "w": "true"}
					pod.Status.Conditions = []v1.PodCondition{{Type: dynamicallyUpdated}}
					if tc.change != nil {
						tc.change(pod)
					}
					start := time.Now()
					rejected := false
					current := func() *v1.Pod {
						pod := pod.DeepCopy()
						if !rejected || time.Since(start) < tc.goneAfter {
							pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "w"}}
						}
						return pod
					}
					clientset := fake.NewClientset(pod)
					clientset.PrependReactor("get", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, current(), nil })
					clientset.PrependWatchReactor("pods", func(clienttesting.Action) (bool, watch.Interface, error) {
						watcher := watch.NewRaceFreeFake()
						time.AfterFunc(tc.goneAfter, func() { watcher.Modify(current()) })
						return true, watcher, nil
					})
					clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
						if FindStatus(current(), "w") == nil {
							return true, pod, nil
						}
						rejected = true
						inUse := field.Forbidden(field.NewPath("spec", "containers").Index(1).Child("name"), "in use")
						return true, nil, apierrors.NewInvalid(v1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", field.ErrorList{inUse})
					})
					ctx, cancel := context.WithTimeout(t.Context(), timeout)
					defer cancel()

					_, err := add(ctx, Client{Pods: clientset.CoreV1(), FieldManager: "test"}, pod)

					if took := time.Since(start); took != tc.wantDuration {
						t.Errorf("took %v, want %v", took, tc.wantDuration)
					}
					if (err != nil) != tc.wantError || IsRejected(err) != tc.wantError {
						t.Errorf("got the error %v, want a rejection: %t", err, tc.wantError)
					}
				})
			})
		}
	}
}
