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
	"net/http"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func newPod(containers ...string) *v1.Pod {
	pod := &v1.Pod{Namespace: "ns", Name: "p", UID: "uid", ResourceVersion: "1"}
	for _, name := range containers {
		pod.Spec.Containers = append(pod.Spec.Containers, newContainer(name, "image"))
	}
	return pod
}

func newContainer(name, image string) v1.Container {
	return v1.Container{Name: name, Image: image}
}

// describe returns the containers of the pod as "name=image".
func describe(pod *v1.Pod) []string {
	var containers []string
	for _, c := range pod.Spec.Containers {
		containers = append(containers, c.Name+"="+c.Image)
	}
	return containers
}

func TestApply(t *testing.T) {
	pod := newPod("main")
	clientset := fake.NewClientset(pod)
	steps := []struct {
		name         string
		fieldManager string
		containers   []v1.Container
		want         []string
		wantConflict bool
	}{
		{name: "manager a adds a container", fieldManager: "a", containers: []v1.Container{newContainer("x", "1")}, want: []string{"main=image", "x=1"}},
		{name: "manager a reapplies the container", fieldManager: "a", containers: []v1.Container{newContainer("x", "1")}, want: []string{"main=image", "x=1"}},
		{name: "manager b adds a container", fieldManager: "b", containers: []v1.Container{newContainer("y", "1")}, want: []string{"main=image", "x=1", "y=1"}},
		{name: "manager b uses a conflicting name", fieldManager: "b", containers: []v1.Container{newContainer("x", "2")}, want: []string{"main=image", "x=1", "y=1"}, wantConflict: true},
		{name: "manager a replaces its container", fieldManager: "a", containers: []v1.Container{newContainer("z", "1")}, want: []string{"main=image", "y=1", "z=1"}},
		{name: "manager b removes its container", fieldManager: "b", want: []string{"main=image", "z=1"}},
	}
	for _, step := range steps {
		client := Client{Pods: clientset.CoreV1(), FieldManager: step.fieldManager}
		// Always pass the original pod, to simulate a stale informer cache.
		_, err := client.Apply(t.Context(), pod, step.containers...)
		if step.wantConflict && !apierrors.IsConflict(err) {
			t.Fatalf("%s: got error %v, want a conflict", step.name, err)
		}
		if !step.wantConflict && err != nil {
			t.Fatalf("%s: unexpected error %v", step.name, err)
		}
		got, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "p", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if containers := describe(got); !slices.Equal(containers, step.want) {
			t.Errorf("%s: got containers %v, want %v", step.name, containers, step.want)
		}
	}
}

// TestRemoveNothing validates that an empty list of names does not remove any containers.
func TestRemoveNothing(t *testing.T) {
	clientset := fake.NewClientset(newPod("a", "b"))
	pod, err := Client{Pods: clientset.CoreV1()}.Remove(t.Context(), newPod("a", "b"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := describe(pod), []string{"a=image", "b=image"}; !slices.Equal(got, want) {
		t.Errorf("got containers %v, want %v", got, want)
	}
}

func TestReplace(t *testing.T) {
	for name, tc := range map[string]struct {
		removed []string
		added   []v1.Container
		// concurrentSpec is the container list that another client writes before the first patch.
		concurrentSpec []string
		want           []string
		wantError      func(error) bool
	}{
		"add":                              {added: []v1.Container{newContainer("x", "1")}, want: []string{"a=image", "b=image", "c=image", "x=1"}},
		"remove":                           {removed: []string{"a", "c"}, want: []string{"b=image"}},
		"remove a nonexistent container":   {removed: []string{"x"}, want: []string{"a=image", "b=image", "c=image"}},
		"replace":                          {removed: []string{"a", "c"}, added: []v1.Container{newContainer("x", "1"), newContainer("y", "1")}, want: []string{"x=1", "y=1", "b=image"}},
		"replace the last container":       {removed: []string{"c"}, added: []v1.Container{newContainer("x", "1")}, want: []string{"a=image", "b=image", "x=1"}},
		"move a container and add another": {removed: []string{"a", "c"}, added: []v1.Container{newContainer("c", "1"), newContainer("x", "1")}, want: []string{"c=image", "x=1", "b=image"}},
		"unrelated container removed concurrently": {removed: []string{"b"}, added: []v1.Container{newContainer("x", "1")}, concurrentSpec: []string{"b", "c"}, want: []string{"x=1", "c=image"}},
		"replaced container removed concurrently":  {removed: []string{"c"}, added: []v1.Container{newContainer("x", "1")}, concurrentSpec: []string{"a", "b"}, want: []string{"a=image", "b=image"}, wantError: apierrors.IsNotFound},
		"unrelated container added concurrently":   {added: []v1.Container{newContainer("x", "1")}, concurrentSpec: []string{"y", "a"}, want: []string{"y=image", "a=image", "x=1"}},
		"add a duplicate name":                     {added: []v1.Container{newContainer("a", "1")}, want: []string{"a=image", "b=image", "c=image"}, wantError: apierrors.IsAlreadyExists},
		"same name added concurrently":             {removed: []string{"a"}, added: []v1.Container{newContainer("x", "1")}, concurrentSpec: []string{"a", "x"}, want: []string{"a=image", "x=image"}, wantError: apierrors.IsAlreadyExists},
	} {
		t.Run(name, func(t *testing.T) {
			clientset := fake.NewClientset(newPod("a", "b", "c"))
			first := true
			clientset.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				if action.GetSubresource() != "dynamic" {
					t.Errorf("patched subresource %q", action.GetSubresource())
				}
				if first && tc.concurrentSpec != nil {
					if err := clientset.Tracker().Update(v1.SchemeGroupVersion.WithResource("pods"), newPod(tc.concurrentSpec...), "ns"); err != nil {
						t.Error(err)
					}
				}
				first = false
				return rejectInvalidPatch(clientset, action)
			})
			client := Client{Pods: clientset.CoreV1()}
			_, err := client.Replace(t.Context(), newPod("a", "b", "c"), tc.removed, tc.added...)
			if tc.wantError == nil && err != nil {
				t.Errorf("got error %v, want none", err)
			}
			if tc.wantError != nil && !tc.wantError(err) {
				t.Errorf("unexpected error %v", err)
			}
			got, err := clientset.CoreV1().Pods("ns").Get(t.Context(), "p", metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if containers := describe(got); !slices.Equal(containers, tc.want) {
				t.Errorf("got containers %v, want %v", containers, tc.want)
			}
		})
	}
}

// rejectInvalidPatch simulates the API server by rejecting a patch that does not apply or that
// results in duplicate container names.
func rejectInvalidPatch(clientset *fake.Clientset, action clienttesting.Action) (bool, runtime.Object, error) {
	dryRun := fake.NewClientset()
	pod, err := clientset.Tracker().Get(action.GetResource(), "ns", "p")
	if err != nil {
		return true, nil, err
	}
	if err := dryRun.Tracker().Add(pod); err != nil {
		return true, nil, err
	}
	_, result, err := clienttesting.ObjectReaction(dryRun.Tracker())(action)
	if err != nil {
		return true, nil, apierrors.NewGenericServerResponse(http.StatusUnprocessableEntity, "", schema.GroupResource{}, "", err.Error(), 0, false)
	}
	names := sets.New[string]()
	for i, container := range result.(*v1.Pod).Spec.Containers {
		if names.Has(container.Name) {
			path := field.NewPath("spec", "containers").Index(i).Child("name")
			return true, nil, apierrors.NewInvalid(v1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", field.ErrorList{field.Duplicate(path, container.Name)})
		}
		names.Insert(container.Name)
	}
	return false, nil, nil
}
