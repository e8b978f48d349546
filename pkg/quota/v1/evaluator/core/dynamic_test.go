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

package core

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	"k8s.io/apiserver/pkg/util/feature"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
	api "k8s.io/kubernetes/pkg/apis/core"
	"k8s.io/kubernetes/pkg/features"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
)

func unallocated(name string) api.ContainerStatus {
	return api.ContainerStatus{Name: name, State: api.ContainerState{Waiting: &api.ContainerStateWaiting{Reason: corev1.ContainerReasonUnallocated}}}
}

func TestPodEvaluatorHandlesDynamic(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	with := func(name, cpu string) api.Container {
		return api.Container{Name: name, Resources: api.ResourceRequirements{Requests: api.ResourceList{api.ResourceCPU: resource.MustParse(cpu)}}}
	}
	pod := func(deadline *int64, containers ...api.Container) *api.Pod {
		return &api.Pod{Spec: api.PodSpec{ActiveDeadlineSeconds: deadline, Containers: containers}}
	}
	type test struct {
		old, new *api.Pod
		want     bool
	}
	tests := map[string]test{
		"added":                     {old: pod(nil, with("a", "1")), new: pod(nil, with("a", "1"), with("b", "1")), want: true},
		"replaced":                  {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(nil, with("a", "1"), with("c", "1")), want: true},
		"resized":                   {old: pod(nil, with("a", "1")), new: pod(nil, with("a", "2")), want: true},
		"scope changes":             {old: pod(nil, with("a", "1")), new: pod(ptr.To[int64](60), with("a", "1")), want: true},
		"removed and scope changes": {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(ptr.To[int64](60), with("a", "1")), want: true},
		"removed":                   {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(nil, with("b", "1"))},
		"reordered":                 {old: pod(nil, with("a", "1"), with("b", "2")), new: pod(nil, with("b", "2"), with("a", "1"))},
	}
	// Container a is allocated. Adding b and c is Infeasible.
	infeasible := func(generation int64, containers ...api.Container) *api.Pod {
		pod := pod(nil, containers...)
		pod.Generation = generation
		pod.Status = api.PodStatus{
			Phase:      api.PodRunning,
			Conditions: []api.PodCondition{{Type: api.PodResizePending, Status: api.ConditionTrue, Reason: corev1.PodReasonInfeasible, ObservedGeneration: 2}},
			ContainerStatuses: []api.ContainerStatus{
				{Name: "a", AllocatedResources: with("a", "1").Resources.Requests, Resources: ptr.To(with("a", "1").Resources)}, unallocated("b"), unallocated("c"),
			},
		}
		return pod
	}
	tests["removed some infeasible containers"] = test{old: infeasible(2, with("a", "1"), with("b", "1"), with("c", "1")), new: infeasible(3, with("a", "1"), with("c", "1")), want: true}
	tests["removed all infeasible containers"] = test{old: infeasible(2, with("a", "1"), with("b", "1"), with("c", "1")), new: infeasible(3, with("a", "1"))}
	evaluator := NewPodEvaluator(nil, clock.RealClock{})
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			attr := podadmissiontesting.DynamicUpdate(tc.new, tc.old, nil)
			if got := evaluator.Handles(attr); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}

func TestConstraintsOfDynamicUpdates(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	pod := func(containers ...api.Container) *api.Pod { return &api.Pod{Spec: api.PodSpec{Containers: containers}} }
	with := func(name string, resources ...api.ResourceName) api.Container {
		container := api.Container{Name: name, Resources: api.ResourceRequirements{Requests: api.ResourceList{}}}
		for _, name := range resources {
			container.Resources.Requests[name] = resource.MustParse("1")
		}
		return container
	}
	evaluator := NewPodEvaluator(nil, clock.RealClock{})
	for name, tc := range map[string]struct {
		added api.Container
		want  string
	}{
		"the added container has all requests": {added: with("b", api.ResourceCPU, api.ResourceMemory)},
		"the added container lacks a request":  {added: with("b", api.ResourceMemory), want: "must specify requests.cpu for: b"},
	} {
		t.Run(name, func(t *testing.T) {
			// The quota was created after container a, which has no CPU request.
			old := with("a", api.ResourceMemory)
			attr := podadmissiontesting.DynamicUpdate(pod(old, tc.added), pod(old), nil)
			err := evaluator.Constraints([]corev1.ResourceName{corev1.ResourceRequestsCPU}, evaluator.(resourcequota.UpdateConstrainer).ConstrainedPart(attr))
			if tc.want == "" && err != nil || tc.want != "" && (err == nil || err.Error() != tc.want) {
				t.Errorf("got error %v, want %q", err, tc.want)
			}
		})
	}
}

// An Infeasible condition for an older generation does not exempt the current spec from quota.
func TestPodUsageOfInfeasiblePods(t *testing.T) {
	container := func(name, cpu string) corev1.Container {
		return corev1.Container{Name: name, Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu)}}}
	}
	for name, tc := range map[string]struct {
		enabled            bool
		observedGeneration int64
		isDeleted          bool
		want               string
	}{
		"current generation is infeasible":               {true, 2, false, "1"},
		"older generation was infeasible":                {true, 1, false, "100"},
		"deleted after an infeasible update":             {true, 1, true, "1"},
		"older generation was infeasible, gate disabled": {false, 1, false, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			featuregatetesting.SetFeatureGateDuringTest(t, feature.DefaultFeatureGate, features.DynamicContainers, tc.enabled)
			a := container("a", "1")
			pod := &corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Generation: 2},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{container("a", "100")}},
				Status: corev1.PodStatus{
					Phase:             corev1.PodRunning,
					ContainerStatuses: []corev1.ContainerStatus{{Name: "a", AllocatedResources: a.Resources.Requests, Resources: &a.Resources}},
					Conditions: []corev1.PodCondition{{
						Type: corev1.PodResizePending, Status: corev1.ConditionTrue, Reason: corev1.PodReasonInfeasible, ObservedGeneration: tc.observedGeneration,
					}},
				},
			}
			if tc.isDeleted {
				pod.DeletionTimestamp = ptr.To(metav1.Now())
			}
			usage, err := PodUsageFunc(pod, clock.RealClock{})
			if err != nil {
				t.Fatal(err)
			}
			if got := usage[corev1.ResourceRequestsCPU]; got.Cmp(resource.MustParse(tc.want)) != 0 {
				t.Errorf("requests.cpu: got %s, want %s", got.String(), tc.want)
			}
		})
	}
}

// An exhausted quota denies a replacement while the removed container is running, and the error
// explains the fix.
func TestExceededQuotaOnReplacement(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	requests := api.ResourceList{api.ResourceCPU: resource.MustParse("1")}
	pod := func(names ...string) *api.Pod {
		pod := &api.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns", ResourceVersion: "1"}, Status: api.PodStatus{Phase: api.PodRunning}}
		for _, name := range names {
			pod.Spec.Containers = append(pod.Spec.Containers, api.Container{Name: name, Resources: api.ResourceRequirements{Requests: requests}})
		}
		for _, name := range []string{"a", "b"} {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, api.ContainerStatus{
				Name: name, State: api.ContainerState{Running: &api.ContainerStateRunning{}},
				AllocatedResources: requests, Resources: &api.ResourceRequirements{Requests: requests},
			})
		}
		return pod
	}
	used := corev1.ResourceList{corev1.ResourceRequestsCPU: resource.MustParse("2")}
	full := corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "quota"}, Status: corev1.ResourceQuotaStatus{Hard: used, Used: used}}

	// Adding both c and d is Infeasible, so neither is charged.
	infeasible := pod("a", "b", "c", "d")
	infeasible.Generation = 2
	infeasible.Status.Conditions = []api.PodCondition{{Type: api.PodResizePending, Status: api.ConditionTrue, Reason: corev1.PodReasonInfeasible, ObservedGeneration: 2}}
	infeasible.Status.ContainerStatuses = append(infeasible.Status.ContainerStatuses, unallocated("c"), unallocated("d"))
	feasible := pod("a", "b", "d")
	feasible.Generation = 3
	feasible.Status = infeasible.Status

	const exceeded = "exceeded quota: quota, requested: requests.cpu=1, used: requests.cpu=2, limited: requests.cpu=2"
	for name, tc := range map[string]struct {
		old, new *api.Pod
		want     string
	}{
		"added":                                  {old: pod("a", "b"), new: pod("a", "b", "c"), want: `pods "p" is forbidden: ` + exceeded},
		"replaced":                               {old: pod("a", "b"), new: pod("a", "c")},
		"replaced by more":                       {old: pod("a", "b"), new: pod("a", "c", "d"), want: `pods "p" is forbidden: ` + exceeded},
		"added while a container is terminating": {old: pod("a"), new: pod("a", "c")},
		"removed":                                {old: pod("a", "b"), new: pod("a")},
		"remainder of an infeasible update":      {old: infeasible, new: feasible, want: `pods "p" is forbidden: ` + exceeded},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := resourcequota.CheckRequest([]corev1.ResourceQuota{full}, podadmissiontesting.DynamicUpdate(tc.new, tc.old, nil), NewPodEvaluator(nil, clock.RealClock{}), nil)
			got := ""
			if err != nil {
				got = err.Error()
			}
			if got != tc.want {
				t.Errorf("got:  %s\nwant: %s", got, tc.want)
			}
		})
	}
}

func TestPodUsageWithUnreleasedMemory(t *testing.T) {
	memory := func(value string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(value)}
	}
	for name, tc := range map[string]struct{ allocated, request, limit, wantRequest, wantLimit string }{
		"released":                {"16Mi", "16Mi", "32Mi", "16Mi", "32Mi"},
		"unreleased":              {"16Mi", "76Mi", "96Mi", "76Mi", "96Mi"},
		"no limit with cgroup v1": {"16Mi", "76Mi", "9223372036854771712", "76Mi", "32Mi"},
		"pod without removals":    {"76Mi", "76Mi", "96Mi", "16Mi", "32Mi"},
	} {
		t.Run(name, func(t *testing.T) {
			usage, err := PodUsageFunc(&corev1.Pod{
				Spec:   corev1.PodSpec{Containers: []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: memory("16Mi"), Limits: memory("32Mi")}}}},
				Status: corev1.PodStatus{AllocatedResources: memory(tc.allocated), Resources: &corev1.ResourceRequirements{Requests: memory(tc.request), Limits: memory(tc.limit)}},
			}, clock.RealClock{})
			request := usage[corev1.ResourceRequestsMemory]
			limit := usage[corev1.ResourceLimitsMemory]
			if err != nil || request.String() != tc.wantRequest || limit.String() != tc.wantLimit {
				t.Errorf("got request %s, limit %s and error %v, want %s and %s", &request, &limit, err, tc.wantRequest, tc.wantLimit)
			}
		})
	}
}
