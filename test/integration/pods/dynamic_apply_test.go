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
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/kubernetes/test/integration/framework"
)

// Field managers that apply different containers do not affect each other's containers.
func TestDynamicApplyByTwoManagers(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-apply", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	pod := createRunningPod(t, client, ns.Name, dynamicNode)

	// apply applies containers, each given as <name>=<image>.
	apply := func(manager string, containers ...string) (*v1.Pod, error) {
		var list []string
		for _, c := range containers {
			name, image, _ := strings.Cut(c, "=")
			list = append(list, fmt.Sprintf(`{"name":%q,"image":%q}`, name, image))
		}
		config := fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q},"spec":{"containers":[%s]}}`, pod.Name, strings.Join(list, ","))
		return client.CoreV1().Pods(ns.Name).Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType, []byte(config),
			metav1.PatchOptions{FieldManager: manager}, "dynamic")
	}
	steps := []struct {
		name       string
		manager    string
		containers []string
		want       []string
	}{
		{"ray adds its container", "ray", []string{"ray=image"}, []string{"a", "b", "ray"}},
		{"slurm adds its container", "slurm", []string{"slurm=image"}, []string{"a", "b", "ray", "slurm"}},
		{"ray changes the image of its container", "ray", []string{"ray=image:2"}, []string{"a", "b", "ray", "slurm"}},
		{"ray swaps its container", "ray", []string{"ray2=image"}, []string{"a", "b", "slurm", "ray2"}},
		{"slurm removes its container", "slurm", nil, []string{"a", "b", "ray2"}},
	}
	for _, step := range steps {
		got, err := apply(step.manager, step.containers...)
		if err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if diff := cmp.Diff(step.want, containerNames(got)); diff != "" {
			t.Fatalf("%s: unexpected containers (-want +got):\n%s", step.name, diff)
		}
		for _, entry := range got.ManagedFields {
			if entry.Manager != step.manager {
				continue
			}
			if entry.Subresource != "dynamic" || entry.Operation != metav1.ManagedFieldsOperationApply {
				t.Errorf("%s: fields are managed by %s of subresource %q, want Apply of dynamic", step.name, entry.Operation, entry.Subresource)
			}
			if strings.Contains(entry.FieldsV1.GetRawString(), "f:status") {
				t.Errorf("%s: manager owns the status", step.name)
			}
		}
	}

	if _, err := apply("slurm", "ray2=other"); !apierrors.IsConflict(err) || !strings.Contains(err.Error(), `conflict with "ray"`) {
		t.Errorf("changing another manager's container: got %v, want a conflict that names the manager", err)
	}
	if _, err := apply("slurm", "ray2=image"); err != nil {
		t.Errorf("applying another manager's container unchanged: %v", err)
	}
	got, err := apply("ray")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"a", "b", "ray2"}, containerNames(got)); diff != "" {
		t.Errorf("a container that another manager also owns was removed (-want +got):\n%s", diff)
	}
}

// Apply removes only its own metadata, also if the other entries have no field manager.
func TestDynamicApplyKeepsUnownedMetadata(t *testing.T) {
	client, _ := startDynamicServer(t, true)
	ns := framework.CreateNamespaceOrDie(client, "dynamic-apply-metadata", t)
	defer framework.DeleteNamespaceOrDie(client, ns, t)
	// metadata returns an entry with the given name for each list and map.
	metadata := func(name string) string {
		return strings.ReplaceAll(`,"annotations":{"NAME":"x"},"labels":{"NAME":"x"},"finalizers":["example.com/NAME"],`+
			`"ownerReferences":[{"apiVersion":"v1","kind":"ConfigMap","name":"NAME","uid":"NAME"}]`, "NAME", name)
	}
	const task = `{"name":"task","image":"image"}`

	for name, unowned := range map[string]int{"without other entries": 0, "with unowned entries": 1} {
		t.Run(name, func(t *testing.T) {
			pod := createRunningPod(t, client, ns.Name, dynamicNode)
			if unowned > 0 {
				_, err := patchPod(t, client, pod, fmt.Sprintf(`{"metadata":{"name":%q%s}}`, pod.Name, metadata("unowned")), metav1.PatchOptions{})
				require.NoError(t, err)
				// Dropping the manager leaves the entries as admission would.
				_, err = patchPod(t, client, pod, `{"metadata":{"managedFields":[{"manager":"creator","operation":"Update",`+
					`"apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{"f:spec":{"f:dnsPolicy":{}}}}]}}`, metav1.PatchOptions{})
				require.NoError(t, err)
			}
			// No step forces, so a conflict is an error.
			for i, step := range []struct {
				manager, metadata, containers string
				wantOwned                     int
			}{
				{"one", metadata("one"), task, 1},
				{"one", "", "", 0},
				{"one", metadata("one"), "", 1},
				{"two", metadata("two"), "", 2},
				{"one", metadata("other"), "", 2},
				{"one", "", "", 1},
				{"two", `,"annotations":{},"labels":{},"finalizers":[],"ownerReferences":[]`, "", 0},
				{"two", "", "", 0},
			} {
				config := fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q%s},"spec":{"containers":[%s]}}`, pod.Name, step.metadata, step.containers)
				got, err := client.CoreV1().Pods(ns.Name).Patch(t.Context(), pod.Name, types.ApplyYAMLPatchType, []byte(config),
					metav1.PatchOptions{FieldManager: step.manager}, "dynamic")
				require.NoError(t, err, "step %d", i)
				want := unowned + step.wantOwned
				assert.Len(t, got.Annotations, want, "annotations after step %d", i)
				assert.Len(t, got.Labels, want, "labels after step %d", i)
				assert.Len(t, got.Finalizers, want, "finalizers after step %d", i)
				assert.Len(t, got.OwnerReferences, want, "owner references after step %d", i)
			}
			_, err := patchPod(t, client, pod, `{"metadata":{"finalizers":null}}`, metav1.PatchOptions{})
			require.NoError(t, err)
		})
	}
}
