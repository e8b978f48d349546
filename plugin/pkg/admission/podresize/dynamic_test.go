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

package podresize

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestDynamicAdmission(t *testing.T) {
	node := func(name, os string) *corev1.Node {
		return &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelOSStable: os}},
			Status: corev1.NodeStatus{Allocatable: corev1.ResourceList{
				corev1.ResourceCPU: resource.MustParse("4"), corev1.ResourceMemory: resource.MustParse("8Gi"),
			}},
		}
	}
	container := func(name, image, cpu string) core.Container {
		c := core.Container{Name: name, Image: image}
		if cpu != "" {
			c.Resources.Requests = core.ResourceList{core.ResourceCPU: resource.MustParse(cpu)}
		}
		return c
	}
	type containers = []core.Container

	tests := map[string]struct {
		node     string
		old, new containers
		// wantErr is a substring of the expected error, or empty if the update is admitted.
		wantErr string
	}{
		"a container that fits is added":               {"linux", containers{container("a", "i", "1")}, containers{container("b", "i", "3"), container("a", "i", "1")}, ""},
		"a container that never fits is added":         {"linux", containers{container("a", "i", "1")}, containers{container("b", "i", "4"), container("a", "i", "1")}, "node didn't have enough allocatable resources: cpu, requested: 5, allocatable: 4"},
		"a container is added on a windows node":       {"windows", containers{container("a", "i", "")}, containers{container("a", "i", ""), container("b", "i", "")}, "only supported on linux nodes"},
		"a container is removed on a windows node":     {"windows", containers{container("a", "i", ""), container("b", "i", "")}, containers{container("a", "i", "")}, "only supported on linux nodes"},
		"a container is removed on a missing node":     {"missing", containers{container("a", "i", ""), container("b", "i", "")}, containers{container("a", "i", "")}, ""},
		"an image changes on a windows node":           {"windows", containers{container("a", "i", "")}, containers{container("a", "j", "")}, ""},
		"a container is added on a missing node":       {"missing", containers{container("a", "i", "")}, containers{container("a", "i", ""), container("b", "i", "")}, `node "missing" not found`},
		"a container grows beyond the node's capacity": {"linux", containers{container("a", "i", "1")}, containers{container("a", "i", "5")}, "node didn't have enough allocatable resources"},
		"a container is removed from an oversized pod": {"linux", containers{container("a", "i", "5"), container("b", "i", "3")}, containers{container("a", "i", "5")}, ""},
		"an oversized pod shrinks":                     {"linux", containers{container("a", "i", "6")}, containers{container("a", "i", "5")}, ""},
		"an image changes in an oversized pod":         {"linux", containers{container("a", "i", "6")}, containers{container("a", "j", "6")}, ""},
		"containers are reordered in an oversized pod": {"linux", containers{container("a", "i", "6"), container("b", "i", "1")}, containers{container("b", "i", "1"), container("a", "i", "6")}, ""},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			plugin, err := NewPlugin()
			if err != nil {
				t.Fatal(err)
			}
			plugin.inPlacePodVerticalScalingEnabled = true
			client := fake.NewClientset(node("linux", "linux"), node("windows", "windows"))
			factory := informers.NewSharedInformerFactory(client, 0)
			plugin.SetExternalKubeInformerFactory(factory)
			stop := make(chan struct{})
			defer close(stop)
			factory.Start(stop)
			factory.WaitForCacheSync(stop)

			pod := func(generation int64, ctrs containers) *core.Pod {
				return &core.Pod{
					ObjectMeta: metav1.ObjectMeta{Name: "pod", Namespace: "ns", Generation: generation},
					Spec:       core.PodSpec{NodeName: tc.node, Containers: ctrs},
				}
			}
			err = plugin.Validate(t.Context(), podadmissiontesting.DynamicUpdate(pod(2, tc.new), pod(1, tc.old), nil), nil)
			podadmissiontesting.ExpectError(t, err, tc.wantErr)
		})
	}
}
