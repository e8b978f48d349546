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

package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// TestConcurrentWriters validates that writers do not overwrite each other's changes. Half of the
// writers use Apply and half use Replace, while the pod's status is updated continuously.
func TestConcurrentWriters(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))

	// The API server recomputes a patch after each conflict, and the same request can lose every time.
	// With the race detector on a busy machine, ten writers make that request time out.
	const writers, rounds = 4, 5
	var wg, background sync.WaitGroup
	want := framework.ContainerNames(pod)
	for w := range writers {
		want = append(want, fmt.Sprintf("w%d-%d", w, rounds-1))
		wg.Go(func() {
			writer := dynamiccontainers.Client{Pods: f.Client.CoreV1(), FieldManager: fmt.Sprintf("writer-%d", w)}
			var previous []string
			for round := range rounds {
				// Only the API is under test, so do not load the node with running containers.
				container := v1.Container{Name: fmt.Sprintf("w%d-%d", w, round), Image: framework.MissingImage, ImagePullPolicy: v1.PullNever}
				var err error
				if w%2 == 0 {
					_, err = writer.Apply(t.Context(), pod, container)
				} else {
					_, err = writer.Replace(t.Context(), pod, previous, container)
				}
				if err != nil {
					t.Errorf("writer %d, round %d: %v", w, round, err)
				}
				previous = []string{container.Name}
			}
		})
	}
	ctx, stop := context.WithCancel(t.Context())
	background.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			patch := fmt.Appendf(nil, `{"status":{"message":"%d"}}`, i)
			if _, err := f.Pods.Patch(t.Context(), pod.Name, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status"); err != nil {
				t.Error(err)
				return
			}
		}
	})
	wg.Wait()
	stop()
	background.Wait()
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(framework.ContainerNames(f.Get(pod))))); diff != "" {
		t.Errorf("unexpected containers (-want +got):\n%s", diff)
	}
}

// TestManagedFieldsAreCleanedUp validates that a field manager leaves no managedFields entry after
// it removes its containers, so the pod does not grow with the number of past managers.
func TestManagedFieldsAreCleanedUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for i := range 3 {
		writer := dynamiccontainers.Client{Pods: f.Client.CoreV1(), FieldManager: fmt.Sprintf("step-%d", i)}
		for _, containers := range [][]v1.Container{{framework.Sleeper(fmt.Sprintf("w%d", i))}, nil, nil} {
			got, err := writer.Apply(t.Context(), pod, containers...)
			f.Must(err)
			if want := 1 + len(containers); len(got.Spec.Containers) != want {
				t.Errorf("got containers %v, want %d", framework.ContainerNames(got), want)
			}
			hasEntry := slices.ContainsFunc(got.ManagedFields, func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == writer.FieldManager })
			if hasEntry != (len(containers) > 0) {
				t.Errorf("manager %s has %d containers, but presence of its managedFields entry is %v", writer.FieldManager, len(containers), hasEntry)
			}
		}
	}
}

// TestRemoveRightAfterAdd removes containers before the kubelet can report a status for them.
func TestRemoveRightAfterAdd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	client := dynamiccontainers.Client{Pods: f.Client.CoreV1(), FieldManager: "test"}
	for _, name := range []string{"a", "b", "c"} {
		_, err := client.Add(t.Context(), pod, framework.Sleeper(name))
		f.Must(err)
		removed, err := client.Remove(t.Context(), pod, name)
		f.Must(err)
		ctx, cancel := context.WithTimeout(t.Context(), framework.Timeout)
		_, err = client.Wait(ctx, removed, name, dynamiccontainers.Removed)
		cancel()
		f.Must(err)
	}
	f.expectContainers(pod, "main")
}

func TestUpdateOfDeletedPod(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("a", "b"))
	replaced := pod.DeepCopy()
	missing := pod.DeepCopy()
	replaced.UID = "other"
	missing.Name = "missing"

	writer := dynamiccontainers.Client{Pods: f.Client.CoreV1(), FieldManager: "writer"}
	for name, update := range map[string]func(*v1.Pod) (*v1.Pod, error){
		"Apply":  func(pod *v1.Pod) (*v1.Pod, error) { return writer.Apply(t.Context(), pod, framework.Sleeper("w")) },
		"Add":    func(pod *v1.Pod) (*v1.Pod, error) { return writer.Add(t.Context(), pod, framework.Sleeper("w")) },
		"Remove": func(pod *v1.Pod) (*v1.Pod, error) { return writer.Remove(t.Context(), pod, "b") },
	} {
		if _, err := update(replaced); !apierrors.IsNotFound(err) {
			t.Errorf("%s: pod with a different UID: got %v, want NotFound", name, err)
		}
		if _, err := update(missing); !apierrors.IsNotFound(err) {
			t.Errorf("%s: pod does not exist: got %v, want NotFound", name, err)
		}
	}
	f.expectContainers(pod, "a", "b")
}
