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
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clientset "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/component-helpers/podcontainers"
	rbachelper "k8s.io/kubernetes/pkg/apis/rbac/v1"
	"k8s.io/kubernetes/test/integration/authutil"
	"k8s.io/kubernetes/test/integration/framework"
)

// PUT, every patch type and server-side apply can all add and remove containers.
func TestDynamicUpdates(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-updates", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pods := client.CoreV1().Pods(ns.Name)

	patch := func(kind types.PatchType, format string) func(*testing.T, *v1.Pod) (*v1.Pod, error) {
		return func(t *testing.T, pod *v1.Pod) (*v1.Pod, error) {
			// CONTAINERS in a patch expands to the pod's containers as defaulted by the server.
			containers, err := json.Marshal(pod.Spec.Containers)
			if err != nil {
				t.Fatal(err)
			}
			options := metav1.PatchOptions{}
			if kind == types.ApplyYAMLPatchType {
				options.FieldManager = "manager"
			}
			data := strings.NewReplacer("NAME", pod.Name, "CONTAINERS", string(containers)).Replace(format)
			return pods.Patch(t.Context(), pod.Name, kind, []byte(data), options, "dynamic")
		}
	}
	tests := map[string]struct {
		update func(*testing.T, *v1.Pod) (*v1.Pod, error)
		want   []string
	}{
		"PUT": {
			update: func(t *testing.T, pod *v1.Pod) (*v1.Pod, error) {
				pod.Spec.Containers = []v1.Container{{Name: "c", Image: "image"}, pod.Spec.Containers[1]}
				return pods.UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{})
			},
			want: []string{"c", "b"},
		},
		"strategic merge patch": {
			update: patch(types.StrategicMergePatchType, `{"spec":{"containers":[{"name":"a","$patch":"delete"},{"name":"c","image":"image"}]}}`),
			want:   []string{"c", "b"},
		},
		"JSON merge patch": {
			update: patch(types.MergePatchType, `{"spec":{"containers":[{"name":"c","image":"image"}]}}`),
			want:   []string{"c"},
		},
		"JSON patch": {
			update: patch(types.JSONPatchType, `[{"op":"remove","path":"/spec/containers/0"},{"op":"add","path":"/spec/containers/-","value":{"name":"c","image":"image"}}]`),
			want:   []string{"b", "c"},
		},
		"server-side apply": {
			update: patch(types.ApplyYAMLPatchType, `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"NAME"},"spec":{"containers":[{"name":"c","image":"image"}]}}`),
			want:   []string{"a", "b", "c"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			got, err := test.update(t, pod.DeepCopy())
			if err != nil {
				t.Fatal(err)
			}
			stored, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for source, got := range map[string]*v1.Pod{"response": got, "storage": stored} {
				if diff := cmp.Diff(test.want, containerNames(got)); diff != "" {
					t.Errorf("unexpected containers in %s (-want +got):\n%s", source, diff)
				}
				if got.Generation != pod.Generation+1 {
					t.Errorf("generation in %s: got %d, want %d", source, got.Generation, pod.Generation+1)
				}
				if !podcontainers.IsDynamicallyUpdated(got) {
					t.Fatalf("the pod in %s lacks the condition %s", source, v1.DynamicallyUpdated)
				}
				got.Status.Conditions = got.Status.Conditions[1:]
				if diff := cmp.Diff(pod.Status, got.Status); diff != "" {
					t.Errorf("unexpected status change in %s (-want +got):\n%s", source, diff)
				}
			}
			for _, container := range stored.Spec.Containers {
				if container.TerminationMessagePath == "" || container.ImagePullPolicy == "" {
					t.Errorf("container %s was not defaulted", container.Name)
				}
			}
		})
	}

	t.Run("a dry run stores nothing", func(t *testing.T) {
		pod := createRunningPod(t, client, ns.Name, dynamicNode)
		got, err := patchPod(t, client, pod, addContainerW, dryRun, "dynamic")
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([]string{"a", "b", "w"}, containerNames(got)); diff != "" {
			t.Errorf("unexpected containers in the response (-want +got):\n%s", diff)
		}
		stored, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(pod, stored); diff != "" {
			t.Errorf("the dry run was stored (-want +got):\n%s", diff)
		}
	})
}

// A rejected update returns a reason and a message that explain the rejection, and does not change
// the pod.
func TestDynamicUpdatesRejected(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-rejected", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pods := client.CoreV1().Pods(ns.Name)

	tests := map[string]struct {
		node       string
		prepare    func(t *testing.T, pod *v1.Pod)
		update     func(pod *v1.Pod)
		wantReason metav1.StatusReason
		wantError  string
	}{
		"change to an existing container": {
			node:       dynamicNode,
			update:     func(pod *v1.Pod) { pod.Spec.Containers[0].Env = []v1.EnvVar{{Name: "A", Value: "1"}} },
			wantReason: metav1.StatusReasonInvalid,
			wantError:  "spec.containers[0].env",
		},
		"removal of all containers": {
			node:       dynamicNode,
			update:     func(pod *v1.Pod) { pod.Spec.Containers = nil },
			wantReason: metav1.StatusReasonInvalid,
			wantError:  "spec.containers: Required value",
		},
		"privileged container": {
			node: dynamicNode,
			update: func(pod *v1.Pod) {
				privileged := true
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{
					Name: "c", Image: "image", TerminationMessagePolicy: v1.TerminationMessageReadFile, ImagePullPolicy: v1.PullAlways,
					SecurityContext: &v1.SecurityContext{Privileged: &privileged},
				})
			},
			wantReason: metav1.StatusReasonInvalid,
			wantError:  "spec.containers[2].securityContext.privileged",
		},
		"pod that is not running": {
			node: dynamicNode,
			prepare: func(t *testing.T, pod *v1.Pod) {
				pod.Status.Phase = v1.PodPending
				if _, err := pods.UpdateStatus(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
			},
			update:     func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] },
			wantReason: metav1.StatusReasonInvalid,
			wantError:  "wait until it is Running",
		},
		"node that does not declare the feature": {
			node:       staticNode,
			update:     func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] },
			wantReason: metav1.StatusReasonForbidden,
			wantError:  "requires features DynamicContainers which are not available on node",
		},
		"stale resource version": {
			node: dynamicNode,
			prepare: func(t *testing.T, pod *v1.Pod) {
				pod.Labels = map[string]string{"newer": ""}
				if _, err := pods.Update(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
					t.Fatal(err)
				}
			},
			update:     func(pod *v1.Pod) { pod.Spec.Containers = pod.Spec.Containers[:1] },
			wantReason: metav1.StatusReasonConflict,
			wantError:  "the object has been modified",
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, test.node)
			if test.prepare != nil {
				test.prepare(t, pod.DeepCopy())
			}
			before, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			updated := pod.DeepCopy()
			if test.wantReason != metav1.StatusReasonConflict {
				updated = before.DeepCopy()
			}
			test.update(updated)

			_, err = pods.UpdateDynamic(t.Context(), pod.Name, updated, metav1.UpdateOptions{})

			if got := apierrors.ReasonForError(err); got != test.wantReason || !strings.Contains(err.Error(), test.wantError) {
				t.Errorf("got error %v with reason %q, want %q and a message with %q", err, got, test.wantReason, test.wantError)
			}
			after, err := pods.Get(t.Context(), pod.Name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(before, after); diff != "" {
				t.Errorf("the rejected update changed the pod (-before +after):\n%s", diff)
			}
		})
	}

	t.Run("pods/dynamic cannot create a pod", func(t *testing.T) {
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "absent"}, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "a", Image: "image"}}}}
		if _, err := pods.UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{}); !apierrors.IsNotFound(err) {
			t.Errorf("got error %v, want not found", err)
		}
	})
	t.Run("only an added container can be temporary", func(t *testing.T) {
		pod := createRunningPodWith(t, client, ns.Name, dynamicNode, func(pod *v1.Pod) {
			pod.Spec.Containers[1].Env = []v1.EnvVar{{Name: "DYNAMIC_CONTAINER_TEMPORARY", Value: "logged"}}
		})
		patch := func(patch string) error {
			_, err := patchPod(t, client, pod, patch, metav1.PatchOptions{}, "dynamic")
			return err
		}
		const addTemporary = `{"spec":{"containers":[{"name":"w","image":"image","env":[{"name":"DYNAMIC_CONTAINER_TEMPORARY","value":%q}]}]}}`
		expectError(t, patch(addContainerW), `the pod was created with container "b"`)
		expectError(t, patch(removeContainerB), "")
		expectError(t, patch(fmt.Sprintf(addTemporary, "true")), `spec.containers[1].env[0].value: Invalid value: "true"`)
		expectError(t, patch(fmt.Sprintf(addTemporary, "attached")), "")
	})
	t.Run("the main resource and pods/resize cannot add a container", func(t *testing.T) {
		pod := createRunningPod(t, client, ns.Name, dynamicNode)
		for _, subresources := range [][]string{nil, {"resize"}} {
			if _, err := patchPod(t, client, pod, addContainerW, metav1.PatchOptions{}, subresources...); !apierrors.IsInvalid(err) {
				t.Errorf("patch pods/%s: got error %v, want invalid", strings.Join(subresources, ""), err)
			}
		}
	})
}

// With the feature gate disabled, pods/dynamic is not served and is absent from discovery.
func TestDynamicDisabled(t *testing.T) {
	for name, enabled := range map[string]bool{"disabled": false, "enabled": true} {
		t.Run(name, func(t *testing.T) {
			client, _ := startDynamicServer(t, enabled)
			ns := framework.CreateNamespaceOrDie(client, "dynamic-disabled", t)
			defer framework.DeleteNamespaceOrDie(client, ns, t)
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			_, err := client.CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{})
			if enabled && err != nil || !enabled && !apierrors.IsNotFound(err) {
				t.Errorf("update pods/dynamic with the feature gate %s: %v", name, err)
			}

			resources, err := client.Discovery().ServerResourcesForGroupVersion("v1")
			if err != nil {
				t.Fatal(err)
			}
			var verbs []string
			for _, r := range resources.APIResources {
				if r.Name == "pods/dynamic" {
					verbs = r.Verbs
				}
			}
			var want []string
			if enabled {
				want = []string{"get", "patch", "update"}
			}
			if diff := cmp.Diff(want, verbs); diff != "" {
				t.Errorf("unexpected verbs of pods/dynamic in discovery (-want +got):\n%s", diff)
			}
		})
	}
}

// The default view, edit and admin roles do not grant access to pods/dynamic. Permissions on pods
// do not imply it either.
func TestDynamicRBAC(t *testing.T) {
	client, config := startDynamicServer(t, true, "--authorization-mode=RBAC")
	ns := framework.CreateNamespaceOrDie(client, "dynamic-rbac", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)

	aggregatedRules := func(role string) []rbacv1.PolicyRule {
		t.Helper()
		// The aggregation controller is not running, so read the rules from the source role.
		var rules []rbacv1.PolicyRule
		roles, err := client.RbacV1().ClusterRoles().List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range roles.Items {
			if r.Name == "system:aggregate-to-"+role {
				rules = append(rules, r.Rules...)
			}
		}
		if len(rules) == 0 {
			t.Fatalf("no rules are aggregated to %s", role)
		}
		return rules
	}
	rule := func(resource string) []rbacv1.PolicyRule {
		return []rbacv1.PolicyRule{rbachelper.NewRule("get", "update", "patch").Groups("").Resources(resource).RuleOrDie()}
	}
	tests := map[string]struct {
		rules []rbacv1.PolicyRule
		allow bool
	}{
		"view":              {rules: aggregatedRules("view")},
		"edit":              {rules: append(aggregatedRules("edit"), aggregatedRules("view")...)},
		"admin":             {rules: append(append(aggregatedRules("admin"), aggregatedRules("edit")...), aggregatedRules("view")...)},
		"only-pods":         {rules: rule("pods")},
		"only-pods-resize":  {rules: rule("pods/resize")},
		"only-pods-dynamic": {rules: rule("pods/dynamic"), allow: true},
		"wildcard-resource": {rules: rule("*/dynamic"), allow: true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			grantInNamespace(t, client, ns.Name, name, test.rules)
			user := rest.CopyConfig(config)
			user.Impersonate.UserName = name
			_, err := clientset.NewForConfigOrDie(user).CoreV1().Pods(ns.Name).UpdateDynamic(t.Context(), pod.Name, pod, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}})
			if test.allow && err != nil {
				t.Errorf("update pods/dynamic: %v", err)
			}
			if !test.allow && !apierrors.IsForbidden(err) {
				t.Errorf("update pods/dynamic: got error %v, want forbidden", err)
			}
		})
	}
}

// grantInNamespace grants the rules to a user and waits until the authorizer has observed them.
func grantInNamespace(t *testing.T, client clientset.Interface, namespace, user string, rules []rbacv1.PolicyRule) {
	t.Helper()
	role, err := client.RbacV1().Roles(namespace).Create(t.Context(), &rbacv1.Role{ObjectMeta: metav1.ObjectMeta{Name: user}, Rules: rules}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	binding := &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: user},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, APIGroup: rbacv1.GroupName, Name: user}},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: role.Name},
	}
	if _, err := client.RbacV1().RoleBindings(namespace).Create(t.Context(), binding, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	last := rules[len(rules)-1]
	authutil.WaitForNamedAuthorizationUpdate(t, t.Context(), client.AuthorizationV1(), user, namespace,
		last.Verbs[0], "", schema.GroupResource{Group: last.APIGroups[0], Resource: last.Resources[0]}, true)
}
