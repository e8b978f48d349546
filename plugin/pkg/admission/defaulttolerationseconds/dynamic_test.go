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

package defaulttolerationseconds

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	admissiontesting "k8s.io/apiserver/pkg/admission/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

// The plugin restores the default tolerations, so that an update that omits them passes validation.
func TestDynamicUpdateKeepsDefaultTolerations(t *testing.T) {
	handler, err := newHandlerForTest()
	if err != nil {
		t.Fatal(err)
	}
	oldPod := &api.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns"},
		Spec:       api.PodSpec{Tolerations: []api.Toleration{handler.notReadyToleration, handler.unreachableToleration}},
	}
	pod := &api.Pod{ObjectMeta: oldPod.ObjectMeta}
	attr := podadmissiontesting.DynamicUpdate(pod, oldPod, nil)
	if err := admissiontesting.WithReinvocationTesting(t, handler).Admit(t.Context(), attr, nil); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(oldPod.Spec.Tolerations, pod.Spec.Tolerations); diff != "" {
		t.Errorf("unexpected tolerations (-want +got):\n%s", diff)
	}
}
