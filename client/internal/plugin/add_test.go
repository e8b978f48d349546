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

package plugin

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"
)

func TestAddWarnsAboutReadinessOnlyIfAccepted(t *testing.T) {
	for name, rejected := range map[string]bool{"accepted": false, "rejected": true} {
		t.Run(name, func(t *testing.T) {
			pod := newPod("main")
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			node := newFakeNode(t, pod)
			node.PrependReactor("*", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
				return rejected && action.GetSubresource() == "dynamic", nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("exceeded quota"))
			})
			streams, _, _, errOut := genericiooptions.NewTestIOStreams()
			o := &AddOptions{updateOptions: node.options(streams), Container: &corev1.Container{Name: "new", Image: "new:1"}}
			if err := o.Run(t.Context()); (err != nil) != rejected {
				t.Fatalf("got error %v", err)
			}
			if warned := strings.Contains(errOut.String(), "will not be ready"); warned == rejected {
				t.Errorf("got stderr %q", errOut)
			}
		})
	}
}
