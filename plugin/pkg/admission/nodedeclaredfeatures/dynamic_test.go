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

package nodedeclaredfeatures

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestDynamicAdmission(t *testing.T) {
	declares := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "declares"}, Status: corev1.NodeStatus{DeclaredFeatures: []string{"DynamicContainers"}}}
	old := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "old"}}

	tests := map[string]struct {
		node     string
		old, new []string
		// wantErr is a substring of the expected error, or empty if the update is admitted.
		wantErr string
	}{
		"a container is added on a node that declares the feature":   {"declares", []string{"a"}, []string{"a", "b"}, ""},
		"a container is removed on a node that declares the feature": {"declares", []string{"a", "b"}, []string{"b"}, ""},
		"a container is added on a node that lacks the feature":      {"old", []string{"a"}, []string{"a", "b"}, `requires features DynamicContainers which are not available on node "old"`},
		"a container is removed on a node that lacks the feature":    {"old", []string{"a", "b"}, []string{"b"}, `requires features DynamicContainers which are not available on node "old"`},
		"a container is replaced on a node that lacks the feature":   {"old", []string{"a"}, []string{"b"}, `requires features DynamicContainers which are not available on node "old"`},
		"containers are reordered on a node that lacks the feature":  {"old", []string{"a", "b"}, []string{"b", "a"}, ""},
		"a container is removed on a node that no longer exists":     {"gone", []string{"a", "b"}, []string{"b"}, `node "gone" not found`},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			plugin, err := NewPlugin()
			if err != nil {
				t.Fatal(err)
			}
			plugin.nodeDeclaredFeatureGateEnabled = true
			factory := informers.NewSharedInformerFactory(fake.NewClientset(declares, old), 0)
			plugin.SetExternalKubeInformerFactory(factory)
			stop := make(chan struct{})
			defer close(stop)
			factory.Start(stop)
			factory.WaitForCacheSync(stop)

			pod := func(generation int64, names []string) *core.Pod {
				pod := &core.Pod{ObjectMeta: metav1.ObjectMeta{Name: "pod", Namespace: "ns", Generation: generation}, Spec: core.PodSpec{NodeName: tc.node}}
				for _, name := range names {
					pod.Spec.Containers = append(pod.Spec.Containers, core.Container{Name: name})
				}
				return pod
			}
			err = plugin.Validate(t.Context(), podadmissiontesting.DynamicUpdate(pod(2, tc.new), pod(1, tc.old), nil), nil)
			podadmissiontesting.ExpectError(t, err, tc.wantErr)
		})
	}
}

type warningCounter int

func (c *warningCounter) AddWarning(_, _ string) { *c++ }

func TestWarningAboutOptionalFeatures(t *testing.T) {
	for name, tc := range map[string]struct {
		declared  []string
		exempt    string
		temporary string
		want      warningCounter
	}{
		"the node supports exemptions":           {declared: []string{"DynamicContainersReadinessExemption"}, exempt: "added"},
		"the node ignores exemptions":            {exempt: "added", want: 1},
		"the added container is not exempt":      {exempt: "main"},
		"the node supports temporary containers": {declared: []string{"TemporaryContainers"}, temporary: "attached"},
		"the node logs an attached container":    {temporary: "attached", want: 1},
		"the node ignores a logged container":    {temporary: "logged", want: 1},
		"the node lacks both features":           {exempt: "added", temporary: "attached", want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			plugin, err := NewPlugin()
			if err != nil {
				t.Fatal(err)
			}
			plugin.nodeDeclaredFeatureGateEnabled = true
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: corev1.NodeStatus{DeclaredFeatures: append([]string{"DynamicContainers"}, tc.declared...)}}
			factory := informers.NewSharedInformerFactory(fake.NewClientset(node), 0)
			plugin.SetExternalKubeInformerFactory(factory)
			factory.Start(t.Context().Done())
			factory.WaitForCacheSync(t.Context().Done())
			old := &core.Pod{Spec: core.PodSpec{NodeName: node.Name, Containers: []core.Container{{Name: "main"}}}}
			pod := old.DeepCopy()
			pod.Generation = 2
			pod.Annotations = map[string]string{"readiness-exempt.dynamic-containers/" + tc.exempt: "true"}
			added := core.Container{Name: "added", Env: []core.EnvVar{{Name: "OTHER", Value: "attached"}}}
			if tc.temporary != "" {
				added.Env = append(added.Env, core.EnvVar{Name: "DYNAMIC_CONTAINER_TEMPORARY", Value: tc.temporary})
			}
			pod.Spec.Containers = append(pod.Spec.Containers, added)

			var got warningCounter
			err = plugin.Validate(warning.WithWarningRecorder(t.Context(), &got), podadmissiontesting.DynamicUpdate(pod, old, nil), nil)
			if err != nil || got != tc.want {
				t.Errorf("got error %v and %d warnings, want no error and %d warnings", err, got, tc.want)
			}
		})
	}
}
