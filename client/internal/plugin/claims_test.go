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

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	clienttesting "k8s.io/client-go/testing"
)

func TestAddValidatesClaims(t *testing.T) {
	for flag, want := range map[string]struct{ err, warning string }{
		"named":                    {},
		"named/first":              {},
		"generated/first":          {},
		"named/second":             {err: `has no request "second"; valid names: ["first"]`},
		"generated/second":         {err: `has no request "second"`},
		"pending/first":            {err: "has no ResourceClaim yet"},
		"missing":                  {err: `has no claim "missing"`},
		"named/first,named/second": {err: "repeat the flag"},
		"named/":                   {err: "expected NAME or NAME/REQUEST"},
		"hidden/second":            {warning: "cannot verify request second"},
	} {
		t.Run(flag, func(t *testing.T) {
			pod := newPod("main")
			pod.Spec.ResourceClaims = []corev1.PodResourceClaim{
				{Name: "named", ResourceClaimName: new("gpus")}, {Name: "hidden", ResourceClaimName: new("hidden")}, {Name: "generated", ResourceClaimTemplateName: new("template")},
				{Name: "pending", ResourceClaimTemplateName: new("template")},
			}
			pod.Status.ResourceClaimStatuses = []corev1.PodResourceClaimStatus{{Name: "generated", ResourceClaimName: new("gpus")}}
			node := newFakeNode(t, pod)
			node.PrependReactor("get", "resourceclaims", func(action clienttesting.Action) (bool, runtime.Object, error) {
				if action.(clienttesting.GetAction).GetName() != "gpus" {
					return true, nil, apierrors.NewForbidden(resourcev1.Resource("resourceclaims"), "", errors.New("denied"))
				}
				devices := resourcev1.DeviceClaim{Requests: []resourcev1.DeviceRequest{{Name: "first"}}}
				return true, &resourcev1.ResourceClaim{Name: "gpus", Spec: resourcev1.ResourceClaimSpec{Devices: devices}}, nil
			})
			streams, _, _, errOut := genericiooptions.NewTestIOStreams()
			o := &AddOptions{updateOptions: node.options(streams), Container: &corev1.Container{Name: "new", Image: "new:1"}}
			o.Clientset = node
			err := setClaims(o.Container, []string{flag})
			if err == nil {
				err = o.Run(t.Context())
			}
			if added := len(node.containers()) == 2; added != (want.err == "") {
				t.Errorf("got containers %v and error %v, want error %q", node.containers(), err, want.err)
			}
			if err != nil && !strings.Contains(err.Error(), want.err) {
				t.Errorf("got error %v, want %q", err, want.err)
			}
			if (errOut.Len() == 0) != (want.warning == "") || !strings.Contains(errOut.String(), want.warning) {
				t.Errorf("got stderr %q, want %q", errOut, want.warning)
			}
		})
	}
}

func TestClaimFlagReplacesReferencesToTheSameClaim(t *testing.T) {
	container := &corev1.Container{Resources: corev1.ResourceRequirements{Claims: []corev1.ResourceClaim{{Name: "gpus"}, {Name: "nic"}}}}
	// swap applies the flags more than once.
	for range 2 {
		if err := (&containerFlags{Claims: []string{"gpus/a", "gpus/b"}}).applyTo(container, nil); err != nil {
			t.Fatal(err)
		}
	}
	want := []corev1.ResourceClaim{{Name: "nic"}, {Name: "gpus", Request: "a"}, {Name: "gpus", Request: "b"}}
	if diff := cmp.Diff(want, container.Resources.Claims); diff != "" {
		t.Errorf("unexpected claims (-want +got):\n%s", diff)
	}
}
