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

package limitranger

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	api "k8s.io/kubernetes/pkg/apis/core"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
)

func TestDynamicUpdate(t *testing.T) {
	type containers = []api.Container
	with := func(name, cpu string) api.Container {
		c := api.Container{Name: name}
		if cpu != "" {
			c.Resources = getResourceRequirements(getComputeResourceList(cpu, ""), getComputeResourceList(cpu, ""))
		}
		return c
	}
	cpu := func(quantity string) api.ResourceList { return getComputeResourceList(quantity, "") }
	none := api.ResourceList{}
	maxOne := createLimitRange(api.LimitTypeContainer, none, cpu("1"), none, none, none)
	minOne := createLimitRange(api.LimitTypeContainer, cpu("1"), none, none, none, none)
	podMaxTwo := createLimitRange(api.LimitTypePod, none, cpu("2"), none, none, none)
	podMinTwo := createLimitRange(api.LimitTypePod, cpu("2"), none, none, none, none)
	podRatioTwo := createLimitRange(api.LimitTypePod, none, none, none, none, cpu("2"))
	requests := func(name, request, limit string) api.Container {
		return api.Container{Name: name, Resources: getResourceRequirements(cpu(request), cpu(limit))}
	}
	defaults := createLimitRange(api.LimitTypeContainer, none, none, cpu("500m"), cpu("500m"), none)

	tests := map[string]struct {
		limit     corev1.LimitRange
		old, new  containers
		want      containers
		wantError string
	}{
		"added container within the limit": {limit: maxOne, old: containers{with("main", "1")}, new: containers{with("main", "1"), with("w", "1")}},
		"added container above the limit": {limit: maxOne, old: containers{with("main", "1")}, new: containers{with("main", "1"), with("w", "2")},
			wantError: "maximum cpu usage per Container is 1, but limit is 2"},
		"same-size replacement above the limit": {limit: maxOne, old: containers{with("main", "1"), with("x", "2")}, new: containers{with("main", "1"), with("w", "2")},
			wantError: "maximum cpu usage per Container is 1, but limit is 2"},
		"resized container above the limit": {limit: maxOne, old: containers{with("main", "1")}, new: containers{with("main", "2")},
			wantError: "maximum cpu usage per Container is 1, but limit is 2"},
		"existing container above the limit is ignored":        {limit: maxOne, old: containers{with("main", "2")}, new: containers{with("w", "1"), with("main", "2")}},
		"removal while another container is below the minimum": {limit: minOne, old: containers{with("main", "500m"), with("x", "1")}, new: containers{with("main", "500m")}},
		"added container takes the pod above the limit": {limit: podMaxTwo, old: containers{with("main", "1")}, new: containers{with("main", "1"), with("w", "1500m")},
			wantError: "maximum cpu usage per Pod is 2, but limit is 2500m"},
		"removal takes the pod below the minimum":            {limit: podMinTwo, old: containers{with("main", "1"), with("x", "1")}, new: containers{with("main", "1")}},
		"removal leaves the pod above the maximum":           {limit: podMaxTwo, old: containers{with("main", "3"), with("x", "1")}, new: containers{with("main", "3")}},
		"removal from a pod without limits":                  {limit: podMaxTwo, old: containers{with("main", ""), with("x", "")}, new: containers{with("main", "")}},
		"pod above the maximum shrinks":                      {limit: podMaxTwo, old: containers{with("main", "4")}, new: containers{with("main", "3")}},
		"smaller replacement in a pod above the maximum":     {limit: podMaxTwo, old: containers{with("main", "3"), with("x", "1")}, new: containers{with("main", "3"), with("w", "500m")}},
		"replacement without limits in a pod without limits": {limit: podMaxTwo, old: containers{with("main", ""), with("x", "")}, new: containers{with("main", ""), with("w", "")}},
		"larger replacement in a pod above the maximum": {limit: podMaxTwo, old: containers{with("main", "3"), with("x", "1")}, new: containers{with("main", "3"), with("w", "1500m")},
			wantError: "maximum cpu usage per Pod is 2, but limit is 4500m"},
		"added container without limit in a pod without limits": {limit: podMaxTwo, old: containers{with("main", "")}, new: containers{with("main", ""), with("w", "")},
			wantError: "maximum cpu usage per Pod is 2.  No limit is specified"},
		"container above the maximum shrinks": {limit: maxOne, old: containers{with("main", "3")}, new: containers{with("main", "2")}},
		"container shrinks below the minimum, as with pods/resize": {limit: minOne, old: containers{with("main", "2")}, new: containers{with("main", "500m")},
			wantError: "minimum cpu usage per Container is 1, but request is 500m"},
		"unchanged pod below the minimum": {limit: podMinTwo, old: containers{with("main", "1")}, new: containers{with("main", "1")}},
		"lower request takes the pod above the ratio, as with pods/resize": {limit: podRatioTwo, old: containers{requests("main", "1", "2")}, new: containers{requests("main", "100m", "2")},
			wantError: "cpu max limit to request ratio per Pod is 2, but provided ratio is 20"},
		"replacement with a lower request takes the pod above the ratio": {
			limit: podRatioTwo, old: containers{with("main", "1"), requests("x", "1", "2")}, new: containers{with("main", "1"), requests("w", "100m", "2")},
			wantError: "cpu max limit to request ratio per Pod is 2, but provided ratio is 2.7"},
		"removal takes the pod above the ratio": {limit: podRatioTwo, old: containers{requests("main", "100m", "1"), with("x", "1")}, new: containers{requests("main", "100m", "1")}},
		"same-size replacement in a pod above the ratio": {
			limit: podRatioTwo, old: containers{requests("main", "100m", "1"), requests("x", "100m", "1")}, new: containers{requests("main", "100m", "1"), requests("w", "100m", "1")}},
		"only the added container gets defaults": {limit: defaults, old: containers{with("main", "")}, new: containers{with("w", ""), with("main", "")},
			want: containers{with("w", "500m"), with("main", "")}},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			handler, factory, err := newHandlerForTest(newMockClientForTest([]corev1.LimitRange{tc.limit}))
			if err != nil {
				t.Fatal(err)
			}
			factory.Start(t.Context().Done())

			oldPod := &api.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "test"}, Spec: api.PodSpec{Containers: tc.old}}
			pod := &api.Pod{ObjectMeta: *oldPod.ObjectMeta.DeepCopy(), Spec: api.PodSpec{Containers: tc.new}}
			want := pod.DeepCopy()
			if tc.want != nil {
				want.Spec.Containers = tc.want
			}
			attr := podadmissiontesting.DynamicUpdate(pod, oldPod, nil)
			if err := handler.Admit(t.Context(), attr, nil); err != nil {
				t.Fatalf("unexpected error: %v", err)
			}
			if diff := cmp.Diff(want, pod, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("unexpected pod (-want +got):\n%s", diff)
			}
			podadmissiontesting.ExpectError(t, handler.Validate(t.Context(), attr, nil), tc.wantError)
		})
	}
}

// If an added container would get an unsupported default, the error must name the LimitRange,
// because the user never specified that resource.
func TestDynamicUpdateWithDefaultsForOtherResources(t *testing.T) {
	storage := getLocalStorageResourceList("1Gi")
	limit := createLimitRange(api.LimitTypeContainer, api.ResourceList{}, api.ResourceList{}, storage, storage, api.ResourceList{})
	handler, factory, err := newHandlerForTest(newMockClientForTest([]corev1.LimitRange{limit}))
	if err != nil {
		t.Fatal(err)
	}
	factory.Start(t.Context().Done())

	main := api.Container{Name: "main"}
	w := api.Container{Name: "w"}
	withStorage := api.Container{Name: "w", Resources: getResourceRequirements(storage, storage)}
	const want = `container "w" would get the default for ephemeral-storage of LimitRange "abc", but containers added to a running pod can only request cpu and memory`
	for name, tc := range map[string]struct {
		old, new  []api.Container
		wantError string
	}{
		"added":                          {old: []api.Container{main}, new: []api.Container{main, w}, wantError: want},
		"removed":                        {old: []api.Container{main, w}, new: []api.Container{main}},
		"added with an explicit request": {old: []api.Container{main}, new: []api.Container{main, withStorage}}, // API validation rejects this later.
	} {
		t.Run(name, func(t *testing.T) {
			meta := metav1.ObjectMeta{Name: "p", Namespace: "test"}
			attr := podadmissiontesting.DynamicUpdate(&api.Pod{ObjectMeta: meta, Spec: api.PodSpec{Containers: tc.new}}, &api.Pod{ObjectMeta: meta, Spec: api.PodSpec{Containers: tc.old}}, nil)
			podadmissiontesting.ExpectError(t, handler.Admit(t.Context(), attr, nil), tc.wantError)
		})
	}
}
