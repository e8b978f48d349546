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
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/test/integration/authutil"
	"k8s.io/kubernetes/test/integration/framework"
)

// podEndpoints maps a name to the subresource arguments of the endpoints that must behave alike.
var podEndpoints = map[string][]string{"pods": nil, "pods/dynamic": {"dynamic"}}

func TestDynamicWritesMetadata(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-metadata", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pods := client.CoreV1().Pods(ns.Name)

	const metadata = `"finalizers":["example.com/f"],"annotations":{"` + v1.LastAppliedConfigAnnotation + `":"{}"},` +
		`"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"owner","uid":"uid"}]`
	want := metav1.ObjectMeta{
		Finalizers:      []string{"example.com/f"},
		Annotations:     map[string]string{v1.LastAppliedConfigAnnotation: "{}"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: "owner", UID: "uid"}},
	}
	expectMetadata := func(t *testing.T, want metav1.ObjectMeta, pod *v1.Pod, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		got := metav1.ObjectMeta{Finalizers: pod.Finalizers, Annotations: pod.Annotations, OwnerReferences: pod.OwnerReferences}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("unexpected metadata (-want +got):\n%s", diff)
		}
	}
	for endpoint, subresources := range podEndpoints {
		t.Run(endpoint+"/server-side apply adds and removes metadata", func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			apply := func(fields string) (*v1.Pod, error) {
				config := fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q%s}}`, pod.Name, fields)
				return pods.Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType, []byte(config), metav1.PatchOptions{FieldManager: "manager"}, subresources...)
			}
			got, err := apply("," + metadata)
			expectMetadata(t, want, got, err)
			got, err = apply("")
			expectMetadata(t, metav1.ObjectMeta{}, got, err)
		})

		t.Run(endpoint+"/a finalizer delays deletion until it is removed", func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			got, err := patchPod(t, client, pod, `{"metadata":{`+metadata+`}}`, metav1.PatchOptions{}, subresources...)
			expectMetadata(t, want, got, err)
			if err := pods.Delete(t.Context(), pod.Name, *metav1.NewDeleteOptions(0)); err != nil {
				t.Fatal(err)
			}
			if _, err := patchPod(t, client, pod, `{"metadata":{"finalizers":["example.com/late"]}}`, metav1.PatchOptions{}, subresources...); !apierrors.IsInvalid(err) {
				t.Errorf("adding a finalizer to a terminating pod: got error %v, want Invalid", err)
			}
			if _, err := patchPod(t, client, pod, `{"metadata":{"finalizers":null}}`, metav1.PatchOptions{}, subresources...); err != nil {
				t.Fatal(err)
			}
			if _, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				t.Errorf("after removing the last finalizer: got error %v, want NotFound", err)
			}
		})
	}
}

// The API server drops a stale discard annotation after the field manager has run.
func TestDiscardAnnotationsDoNotAccumulate(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-discard", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)
	statuses := pod.Status.ContainerStatuses
	patch := func(format, name string) {
		t.Helper()
		var err error
		if pod, err = patchPod(t, client, pod, fmt.Sprintf(format, name), metav1.PatchOptions{}, "dynamic"); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"first", "second"} {
		patch(`{"spec":{"containers":[{"name":%q,"image":"image"}]}}`, name)
		patch(`{"metadata":{"annotations":{"discard.dynamic-containers/%[1]s":"true"}},"spec":{"containers":[{"name":%[1]q,"$patch":"delete"}]}}`, name)
		pod.Status.ContainerStatuses = statuses
		pod.Status.ObservedGeneration = pod.Generation
		var err error
		if pod, err = client.CoreV1().Pods(ns.Name).UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(map[string]string{"discard.dynamic-containers/second": "true"}, pod.Annotations); diff != "" {
		t.Errorf("unexpected annotations (-want +got):\n%s", diff)
	}
	for _, entry := range pod.ManagedFields {
		if fields := entry.FieldsV1.GetRawString(); strings.Contains(fields, "discard") {
			t.Errorf("field manager %s owns %s", entry.Manager, fields)
		}
	}
}

func TestDynamicOwnerReferencesPermissionEnforcement(t *testing.T) {
	client, config := startDynamicServer(t, true, "--authorization-mode=RBAC", "--enable-admission-plugins=OwnerReferencesPermissionEnforcement")
	ns := framework.CreateNamespaceOrDie(client, "dynamic-owners", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)

	allow := func(verb, resource string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{APIGroups: []string{""}, Resources: []string{resource}, Verbs: []string{verb}}
	}
	const (
		setOwner         = `{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"owner","uid":"uid"}]}}`
		setBlockingOwner = `{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"owner","uid":"uid","blockOwnerDeletion":true}]}}`
	)
	for name, tc := range map[string]struct {
		// rules are granted in addition to the patch verb on pods/dynamic.
		rules   []rbacv1.PolicyRule
		patch   string
		wantErr string
	}{
		"adding a container needs no other permission":       {patch: addContainerW},
		"setting an owner without permission to delete pods": {patch: setOwner, wantErr: "cannot set an ownerRef"},
		"setting an owner with permission to delete pods":    {rules: []rbacv1.PolicyRule{allow("delete", "pods")}, patch: setOwner},
		"setting an owner with the delete verb on the subresource": {
			rules: []rbacv1.PolicyRule{allow("delete", "pods/dynamic")}, patch: setOwner, wantErr: "cannot set an ownerRef",
		},
		"blocking an owner without permission on its finalizers": {
			rules: []rbacv1.PolicyRule{allow("delete", "pods")}, patch: setBlockingOwner, wantErr: "cannot set blockOwnerDeletion",
		},
		"blocking an owner with permission on its finalizers": {
			rules: []rbacv1.PolicyRule{allow("delete", "pods"), allow("update", "configmaps/finalizers")}, patch: setBlockingOwner,
		},
	} {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			user := authutil.ServiceAccountClient(ns.Name, pod.Name)(t, client, config, append(tc.rules, allow("patch", "pods/dynamic")))
			_, err := patchPod(t, user, pod, tc.patch, metav1.PatchOptions{}, "dynamic")
			switch {
			case tc.wantErr == "" && err != nil:
				t.Errorf("unexpected error: %v", err)
			case tc.wantErr != "" && (!apierrors.IsForbidden(err) || !strings.Contains(err.Error(), tc.wantErr)):
				t.Errorf("got error %v, want Forbidden with %q", err, tc.wantErr)
			}
		})
	}
}

// Neither validation nor admission rejects an update that the main resource allows, even on a node
// that does not declare the feature.
func TestDynamicUpdatesStaticAndWindowsPods(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-static-windows", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)

	for name, change := range map[string]func(*v1.Pod){
		"static pod":  func(pod *v1.Pod) { pod.Annotations = map[string]string{v1.MirrorPodAnnotationKey: "hash"} },
		"windows pod": func(pod *v1.Pod) { pod.Spec.OS = &v1.PodOS{Name: v1.Windows} },
	} {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPodWith(t, client, ns.Name, staticNode, change)
			const patch = `{"metadata":{"labels":{"l":"1"}},"spec":{"containers":[{"name":"a","image":"other"}]}}`
			got, err := patchPod(t, client, pod, patch, metav1.PatchOptions{}, "dynamic")
			if err != nil {
				t.Fatal(err)
			}
			if got.Labels["l"] != "1" || got.Spec.Containers[0].Image != "other" {
				t.Errorf("got labels %v and image %q, want both updated", got.Labels, got.Spec.Containers[0].Image)
			}
			if _, err := patchPod(t, client, pod, addContainerW, metav1.PatchOptions{}, "dynamic"); !apierrors.IsInvalid(err) {
				t.Errorf("adding a container: got error %v, want Invalid", err)
			}
		})
	}
}
