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

package podadmission

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/admission"
	api "k8s.io/kubernetes/pkg/apis/core"
)

func attributes(resource schema.GroupResource, subresource string, operation admission.Operation, obj, old runtime.Object) admission.Attributes {
	return admission.NewAttributesRecord(obj, old, api.Kind("Pod").WithVersion("version"), "ns", "p",
		resource.WithVersion("version"), subresource, operation, nil, false, nil)
}

func TestIsDynamicUpdate(t *testing.T) {
	pods := api.Resource("pods")
	for name, tc := range map[string]struct {
		resource    schema.GroupResource
		subresource string
		operation   admission.Operation
		want        bool
	}{
		"update of pods/dynamic":                   {pods, "dynamic", admission.Update, true},
		"creation through pods/dynamic":            {pods, "dynamic", admission.Create, false},
		"update of the pod":                        {pods, "", admission.Update, false},
		"update of pods/resize":                    {pods, "resize", admission.Update, false},
		"update of another resource's subresource": {api.Resource("nodes"), "dynamic", admission.Update, false},
		"update of pods/dynamic in another group":  {schema.GroupResource{Group: "example.com", Resource: "pods"}, "dynamic", admission.Update, false},
	} {
		t.Run(name, func(t *testing.T) {
			if got := IsDynamicUpdate(attributes(tc.resource, tc.subresource, tc.operation, nil, nil)); got != tc.want {
				t.Errorf("got %t, want %t", got, tc.want)
			}
		})
	}
}

func TestWritesSpec(t *testing.T) {
	for subresource, want := range map[string]bool{"": true, "dynamic": true, "resize": false, "ephemeralcontainers": false, "status": false} {
		if got := WritesSpec(subresource); got != want {
			t.Errorf("subresource %q: got %t, want %t", subresource, got, want)
		}
	}
}

func TestPodsOf(t *testing.T) {
	pod := &api.Pod{}
	oldPod := &api.Pod{}
	other := &api.Node{}
	for name, tc := range map[string]struct {
		obj, old runtime.Object
		wantErr  string
	}{
		"two pods":                    {pod, oldPod, ""},
		"the new object is not a pod": {other, oldPod, "expected a pod but got a *core.Node"},
		"the old object is not a pod": {pod, other, "expected an old pod but got a *core.Node"},
		"there is no old object":      {pod, nil, "expected an old pod but got a <nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			gotPod, gotOldPod, err := PodsOf(attributes(api.Resource("pods"), "dynamic", admission.Update, tc.obj, tc.old))
			if tc.wantErr != "" {
				if err == nil || err.Error() != tc.wantErr {
					t.Fatalf("got error %v, want %q", err, tc.wantErr)
				}
				return
			}
			if err != nil || gotPod != pod || gotOldPod != oldPod {
				t.Errorf("got %p, %p and error %v, want the pods %p and %p", gotPod, gotOldPod, err, pod, oldPod)
			}
		})
	}
}
