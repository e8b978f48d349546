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

package alwayspullimages

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	admissiontesting "k8s.io/apiserver/pkg/admission/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestDynamicUpdate(t *testing.T) {
	type containers = []api.Container
	container := func(name, image string, policy api.PullPolicy) api.Container {
		return api.Container{Name: name, Image: image, ImagePullPolicy: policy}
	}
	always := api.PullAlways
	ifNotPresent := api.PullIfNotPresent
	never := api.PullNever

	tests := map[string]struct {
		old, new       containers
		want           []api.PullPolicy
		wantForbidden  bool
		skipAdmit      bool
		initImage      string
		initPullPolicy api.PullPolicy
	}{
		"added container is set to always pull": {
			old:  containers{container("main", "a", always)},
			new:  containers{container("main", "a", always), container("w", "b", ifNotPresent)},
			want: []api.PullPolicy{always, always},
		},
		"added container with an image that the pod already uses is set to always pull": {
			old:  containers{container("main", "a", always)},
			new:  containers{container("w", "a", never), container("main", "a", always)},
			want: []api.PullPolicy{always, always},
		},
		"containers that predate the plugin are unchanged": {
			old:  containers{container("main", "a", ifNotPresent), container("x", "a", ifNotPresent)},
			new:  containers{container("main", "a", ifNotPresent), container("w", "a", ifNotPresent)},
			want: []api.PullPolicy{ifNotPresent, always},
		},
		"Always is restored on existing containers": {
			old:  containers{container("main", "a", always), container("w", "b", always)},
			new:  containers{container("w", "b", ifNotPresent), container("main", "c", never)},
			want: []api.PullPolicy{always, always},
		},
		"container added by a later plugin without Always is denied": {
			old:           containers{container("main", "a", always)},
			new:           containers{container("main", "a", always), container("w", "a", ifNotPresent)},
			want:          []api.PullPolicy{always, ifNotPresent},
			skipAdmit:     true,
			wantForbidden: true,
		},
		"image change on a container without Always is denied": {
			old:           containers{container("main", "a", ifNotPresent), container("x", "b", ifNotPresent)},
			new:           containers{container("main", "b", ifNotPresent), container("x", "b", ifNotPresent)},
			want:          []api.PullPolicy{ifNotPresent, ifNotPresent},
			wantForbidden: true,
		},
		"image change on an init container without Always is denied": {
			old:            containers{container("main", "a", always)},
			new:            containers{container("main", "a", always)},
			want:           []api.PullPolicy{always},
			initImage:      "b",
			initPullPolicy: ifNotPresent,
			wantForbidden:  true,
		},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			oldPod := &api.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns"}, Spec: api.PodSpec{Containers: tc.old}}
			pod := &api.Pod{ObjectMeta: oldPod.ObjectMeta, Spec: api.PodSpec{Containers: tc.new}}
			if tc.initImage != "" {
				oldPod.Spec.InitContainers = containers{container("init", "a", tc.initPullPolicy)}
				pod.Spec.InitContainers = containers{container("init", tc.initImage, tc.initPullPolicy)}
			}
			attr := podadmissiontesting.DynamicUpdate(pod, oldPod, nil)
			handler := &AlwaysPullImages{}
			if !tc.skipAdmit {
				if err := admissiontesting.WithReinvocationTesting(t, handler).Admit(t.Context(), attr, nil); err != nil {
					t.Fatalf("unexpected error: %v", err)
				}
			}
			var got []api.PullPolicy
			for _, c := range pod.Spec.Containers {
				got = append(got, c.ImagePullPolicy)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("unexpected pull policies (-want +got):\n%s", diff)
			}
			if err := handler.Validate(t.Context(), attr, nil); (err != nil) != tc.wantForbidden {
				t.Errorf("wantForbidden: %v, got error: %v", tc.wantForbidden, err)
			}
		})
	}
}
