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

package pods

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/dynamiccontainers"
	"k8s.io/kubernetes/test/integration/framework"
)

// Concurrent writers do not overwrite each other's changes. Half of the writers use Apply and half
// use Replace, while the pod's status is updated continuously.
func TestDynamicContainersClientWithManyWriters(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-client", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)

	const writers, rounds = 10, 5
	var wg sync.WaitGroup
	want := containerNames(pod)
	for w := range writers {
		want = append(want, fmt.Sprintf("w%d-%d", w, rounds-1))
		wg.Go(func() {
			writer := dynamiccontainers.Client{Pods: client.CoreV1(), FieldManager: fmt.Sprintf("writer-%d", w)}
			var previous []string
			for round := range rounds {
				container := v1.Container{Name: fmt.Sprintf("w%d-%d", w, round), Image: "image"}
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
	stop := make(chan struct{})
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			patch := fmt.Sprintf(`{"status":{"message":"%d"}}`, i)
			if _, err := patchPod(t, client, pod, patch, metav1.PatchOptions{}, "status"); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	wg.Wait()
	close(stop)
	<-reported

	got, err := client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	names := containerNames(got)
	slices.Sort(names)
	slices.Sort(want)
	if !slices.Equal(names, want) {
		t.Errorf("got containers %v, want %v", names, want)
	}
}

// A field manager leaves no managedFields entry after it removes its containers, so the pod does
// not grow with the number of past managers.
func TestDynamicContainersClientCleansUpManagedFields(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-client-managers", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)

	for i := range 3 {
		writer := dynamiccontainers.Client{Pods: client.CoreV1(), FieldManager: fmt.Sprintf("step-%d", i)}
		for _, containers := range [][]v1.Container{{{Name: fmt.Sprintf("w%d", i), Image: "image"}}, nil, nil} {
			got, err := writer.Apply(t.Context(), pod, containers...)
			if err != nil {
				t.Fatal(err)
			}
			if want := len(pod.Spec.Containers) + len(containers); len(got.Spec.Containers) != want {
				t.Errorf("got containers %v, want %d", containerNames(got), want)
			}
			if hasFields := slices.ContainsFunc(got.ManagedFields, func(f metav1.ManagedFieldsEntry) bool { return f.Manager == writer.FieldManager }); hasFields != (len(containers) > 0) {
				t.Errorf("manager %s has %d containers, but presence of its managedFields entry is %v", writer.FieldManager, len(containers), hasFields)
			}
		}
	}
}

func TestDynamicContainersClientErrors(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-client-errors", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	replaced, missing := pod.DeepCopy(), pod.DeepCopy()
	replaced.UID = "other"
	missing.Name = "missing"

	writer := dynamiccontainers.Client{Pods: client.CoreV1(), FieldManager: "writer"}
	w := v1.Container{Name: "w", Image: "image"}
	changes := map[string]func(*v1.Pod) (*v1.Pod, error){
		"Apply":  func(pod *v1.Pod) (*v1.Pod, error) { return writer.Apply(t.Context(), pod, w) },
		"Add":    func(pod *v1.Pod) (*v1.Pod, error) { return writer.Add(t.Context(), pod, w) },
		"Remove": func(pod *v1.Pod) (*v1.Pod, error) { return writer.Remove(t.Context(), pod, "b") },
	}
	for name, change := range changes {
		if _, err := change(replaced); !apierrors.IsNotFound(err) {
			t.Errorf("%s: pod with a different UID: got %v, want NotFound", name, err)
		}
		if _, err := change(missing); !apierrors.IsNotFound(err) {
			t.Errorf("%s: pod does not exist: got %v, want NotFound", name, err)
		}
	}
	got, err := client.CoreV1().Pods(ns.Name).Get(t.Context(), pod.Name, metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"a", "b"}; !slices.Equal(containerNames(got), want) {
		t.Errorf("the pod was changed: got containers %v, want %v", containerNames(got), want)
	}
}

func TestDynamicContainersClientWithFeatureDisabled(t *testing.T) {
	client, _ := startDynamicServer(t, false)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-client-off", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, "")

	writer := dynamiccontainers.Client{Pods: client.CoreV1(), FieldManager: "writer"}
	if _, err := writer.Add(t.Context(), pod, v1.Container{Name: "w", Image: "image"}); !errors.Is(err, dynamiccontainers.ErrNotServed) {
		t.Errorf("Add: got %v, want ErrNotServed", err)
	}
	if _, err := writer.Apply(t.Context(), pod, v1.Container{Name: "w", Image: "image"}); !errors.Is(err, dynamiccontainers.ErrNotServed) {
		t.Errorf("Apply: got %v, want ErrNotServed", err)
	}
}
