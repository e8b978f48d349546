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

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestHeldCommands(t *testing.T) {
	held := []string{"/dev/kubelet-hold", "true"}
	for name, tc := range map[string]struct {
		declared string
		// added holds the commands of the added containers.
		added      [][]string
		wantFields []string
	}{
		"the node declares the feature": {declared: "HeldCommands", added: [][]string{held}},
		"the node lacks the feature":    {added: [][]string{held, {"true"}, held[:1]}, wantFields: []string{"spec.containers[1].command[0]", "spec.containers[3].command[0]"}},
		"no added command is held":      {added: [][]string{nil, {"wrapper", held[0]}}},
	} {
		t.Run(name, func(t *testing.T) {
			plugin, err := NewPlugin()
			require.NoError(t, err)
			plugin.nodeDeclaredFeatureGateEnabled = true
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Status: corev1.NodeStatus{DeclaredFeatures: []string{"DynamicContainers", tc.declared}}}
			factory := informers.NewSharedInformerFactory(fake.NewClientset(node), 0)
			plugin.SetExternalKubeInformerFactory(factory)
			factory.Start(t.Context().Done())
			factory.WaitForCacheSync(t.Context().Done())
			// The word in an existing container must not block updates after a rollback of the node.
			old := &core.Pod{Spec: core.PodSpec{NodeName: node.Name, Containers: []core.Container{{Name: "main", Command: held}}}}
			pod := old.DeepCopy()
			pod.Generation = 2
			for i, command := range tc.added {
				pod.Spec.Containers = append(pod.Spec.Containers, core.Container{Name: "abc"[i : i+1], Command: command})
			}

			err = plugin.Validate(t.Context(), podadmissiontesting.DynamicUpdate(pod, old, nil), nil)
			if tc.wantFields == nil {
				require.NoError(t, err)
				return
			}
			var status *errors.StatusError
			require.ErrorAs(t, err, &status)
			require.ErrorContains(t, err, "install kubelet-hold")
			assert.True(t, errors.IsForbidden(err))
			var fields []string
			for _, cause := range status.Status().Details.Causes {
				assert.Equal(t, metav1.CauseType("HeldCommandsUnavailable"), cause.Type)
				fields = append(fields, cause.Field)
			}
			assert.Equal(t, tc.wantFields, fields)
		})
	}
}
