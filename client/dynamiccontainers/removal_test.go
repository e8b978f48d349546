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
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// TestRejectedRemoval simulates Kubernetes 1.38, which rejects the removal of a container that has
// no status or that an ephemeral container targets.
func TestRejectedRemoval(t *testing.T) {
	methods := map[string]func(context.Context, Client, *v1.Pod) (*v1.Pod, error){
		"Apply":  func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Apply(ctx, pod) },
		"Remove": func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Remove(ctx, pod, "w") },
		"Replace": func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) {
			return c.Replace(ctx, pod, []string{"w"})
		},
	}
	for name, tc := range map[string]struct {
		change func(*v1.Pod)
		// statusAfter is the time from the first rejection until w has a status.
		statusAfter  time.Duration
		alwaysReject bool
		wantError    string // A substring of the error message.
		wantDuration time.Duration
	}{
		"status appears later":                     {statusAfter: 3 * time.Second, wantDuration: 3 * time.Second},
		"status appears right after the rejection": {},
		"status never appears":                     {statusAfter: time.Hour, wantError: `"w" has no status yet, and Kubernetes 1.38`, wantDuration: statusTimeout},
		"rejected for another reason":              {alwaysReject: true, wantError: "rejected"},
		"pod is not running": {
			change: func(pod *v1.Pod) { pod.Status.Phase = v1.PodPending }, statusAfter: time.Hour, wantError: "rejected",
		},
		"targeted by an ephemeral container": {
			change:       func(pod *v1.Pod) { pod.Spec.EphemeralContainers = []v1.EphemeralContainer{{TargetContainerName: "w"}} },
			alwaysReject: true, wantError: `targets container "w", and Kubernetes 1.38`,
		},
	} {
		for method, remove := range methods {
			t.Run(name+"/"+method, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					pod := newPod("main")
					pod.Status.Phase = v1.PodRunning
					if tc.change != nil {
						tc.change(pod)
					}
					clientset := fake.NewClientset(pod)
					client := Client{Pods: clientset.CoreV1(), FieldManager: "test"}
					pod, err := client.Apply(t.Context(), pod, newContainer("w", "image"))
					if err != nil {
						t.Fatal(err)
					}
					start := time.Now()
					rejected := false
					current := func() *v1.Pod {
						pod := pod.DeepCopy()
						if rejected && time.Since(start) >= tc.statusAfter {
							pod.ResourceVersion = "2"
							pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "w"}}
						}
						return pod
					}
					clientset.PrependReactor("get", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, current(), nil })
					clientset.PrependWatchReactor("pods", func(clienttesting.Action) (bool, watch.Interface, error) {
						watcher := watch.NewRaceFreeFake()
						time.AfterFunc(tc.statusAfter, func() { watcher.Modify(current()) })
						return true, watcher, nil
					})
					clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
						reject := tc.alwaysReject || FindStatus(current(), "w") == nil
						rejected = true
						return reject, nil, apierrors.NewInvalid(v1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", field.ErrorList{field.Forbidden(field.NewPath("spec"), "rejected")})
					})

					updated, err := remove(t.Context(), client, &v1.Pod{Namespace: "ns", Name: "p", UID: "uid"})
					if took := time.Since(start); took != tc.wantDuration {
						t.Errorf("took %v, want %v", took, tc.wantDuration)
					}
					if tc.wantError != "" {
						if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), tc.wantError) {
							t.Errorf("got error %v, want an Invalid error with %q", err, tc.wantError)
						}
						return
					}
					if err != nil {
						t.Fatal(err)
					}
					if diff := cmp.Diff([]string{"main=image"}, describe(updated)); diff != "" {
						t.Errorf("unexpected containers (-want +got):\n%s", diff)
					}
				})
			})
		}
	}
}
