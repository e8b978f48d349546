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
	"cmp"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
)

// Admission falls back to the rules of Kubernetes 1.37 for an evaluator without this interface. The
// assertion is in a test, so that the quota controller does not depend on the admission plugin.
var _ resourcequota.UpdateEvaluator = &podEvaluator{}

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
	withSidecar := func(cpu string) *api.Pod {
		p := pod(nil, with("a", "1"))
		p.Spec.InitContainers = []api.Container{with("sidecar", cpu)}
		p.Spec.InitContainers[0].RestartPolicy = new(api.ContainerRestartPolicyAlways)
		return p
	}
	withPodLevel := func(cpu string) *api.Pod {
		p := pod(nil, with("a", "1"))
		p.Spec.Resources = new(with("", cpu).Resources)
		return p
	}
	type test struct {
		old, new *api.Pod
		want     bool
	}
	tests := map[string]test{
		"added":                     {old: pod(nil, with("a", "1")), new: pod(nil, with("a", "1"), with("b", "1")), want: true},
		"replaced":                  {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(nil, with("a", "1"), with("c", "1")), want: true},
		"resized":                   {old: pod(nil, with("a", "1")), new: pod(nil, with("a", "2")), want: true},
		"sidecar resized":           {old: withSidecar("1"), new: withSidecar("2"), want: true},
		"pod resized":               {old: withPodLevel("1"), new: withPodLevel("2"), want: true},
		"scope changes":             {old: pod(nil, with("a", "1")), new: pod(ptr.To[int64](60), with("a", "1")), want: true},
		"removed and scope changes": {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(ptr.To[int64](60), with("a", "1")), want: true},
		"removed":                   {old: pod(nil, with("a", "1"), with("b", "1")), new: pod(nil, with("b", "1"))},
		"reordered":                 {old: pod(nil, with("a", "1"), with("b", "2")), new: pod(nil, with("b", "2"), with("a", "1"))},
	}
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
		added    api.Container
		deadline *int64
		want     string
	}{
		"the pod enters a scope":               {added: with("b", api.ResourceCPU), deadline: new(int64(60)), want: "must specify requests.cpu for: a"},
		"the added container has all requests": {added: with("b", api.ResourceCPU, api.ResourceMemory)},
		"the added container lacks a request":  {added: with("b", api.ResourceMemory), want: "must specify requests.cpu for: b"},
	} {
		t.Run(name, func(t *testing.T) {
			// The quota was created after container a, which has no CPU request.
			old := with("a", api.ResourceMemory)
			updated := pod(old, tc.added)
			updated.Spec.ActiveDeadlineSeconds = tc.deadline
			attr := podadmissiontesting.DynamicUpdate(updated, pod(old), nil)
			err := evaluator.(resourcequota.UpdateEvaluator).RequestConstraints([]corev1.ResourceName{corev1.ResourceRequestsCPU}, attr)
			if tc.want == "" && err != nil || tc.want != "" && (err == nil || err.Error() != tc.want) {
				t.Errorf("got error %v, want %q", err, tc.want)
			}
		})
	}
}

// An exhausted quota denies exactly the updates that grow the spec.
func TestExceededQuotaOnReplacement(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	requests := api.ResourceList{api.ResourceCPU: resource.MustParse("1")}
	pod := func(names ...string) *api.Pod {
		pod := &api.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", Namespace: "ns", ResourceVersion: "1"}, Status: api.PodStatus{Phase: api.PodRunning}}
		pod.Status.Conditions = []api.PodCondition{{Type: api.DynamicallyUpdated}}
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

	// Adding both c and d is Infeasible, but both are charged.
	infeasible := pod("a", "b", "c", "d")
	infeasible.Generation = 2
	infeasible.Status.Conditions = append(infeasible.Status.Conditions, api.PodCondition{Type: api.PodResizePending, Reason: corev1.PodReasonInfeasible, ObservedGeneration: 2})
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
		"added while a container is terminating": {old: pod("a"), new: pod("a", "c"), want: `pods "p" is forbidden: ` + exceeded},
		"removed":                                {old: pod("a", "b"), new: pod("a")},
		"remainder of an infeasible update":      {old: infeasible, new: feasible},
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

func TestPeakResources(t *testing.T) {
	list := func(cpu, memory string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceCPU: resource.MustParse(cpu), corev1.ResourceMemory: resource.MustParse(memory)}
	}
	resources := func(cpu, memory string) *corev1.ResourceRequirements {
		return &corev1.ResourceRequirements{Requests: list(cpu, memory), Limits: list(cpu, memory)}
	}
	const settled = "requests 255m 32Mi, limits 255m 32Mi"
	for name, tc := range map[string]struct {
		change func(*corev1.Pod)
		// wantUpstream is the result without the condition DynamicallyUpdated, if it is not settled.
		want, wantUpstream string
	}{
		"settled": {change: func(*corev1.Pod) {}, want: settled},
		"infeasible spec": {
			change: func(pod *corev1.Pod) {
				pod.Spec.Containers[0].Resources = *resources("100", "16Mi")
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodResizePending, Reason: corev1.PodReasonInfeasible}}
			},
			want: "requests 100 32Mi, limits 100 32Mi",
		},
		"pod-level resources that are not allocated": {
			change: func(pod *corev1.Pod) { pod.Spec.Resources = resources("100m", "12Mi") },
			want:   settled, wantUpstream: "requests 100m 12Mi, limits 100m 12Mi",
		},
		"usage keeps the limit up": {
			change: func(pod *corev1.Pod) { pod.Status.Resources.Limits = list("255m", "96Mi") },
			want:   "requests 255m 32Mi, limits 255m 96Mi",
		},
		"limits as cgroup v1 and systemd report them": {
			change: func(pod *corev1.Pod) { pod.Status.Resources.Limits = list("260m", "9223372036854771712") },
			want:   settled,
		},
		"old limits of a pod that has none as a whole": {
			change: func(pod *corev1.Pod) {
				pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "init", Resources: &corev1.ResourceRequirements{}}}
				pod.Status.Resources.Limits = list("1", "96Mi")
			},
			want: settled,
		},
		"the first Running status lacks the values of the pod cgroup": {
			change: func(pod *corev1.Pod) {
				pod.Status.Phase = corev1.PodRunning
				pod.Status.ContainerStatuses[0].State.Running = &corev1.ContainerStateRunning{}
				pod.Spec.Containers[0].Resources = *resources("100m", "32Mi")
				pod.Status.Resources = resources("100m", "32Mi")
				pod.Status.AllocatedResources = list("100m", "32Mi")
			},
			want: settled,
		},
		"resources of a claim": {
			change: func(pod *corev1.Pod) {
				pod.Status.NodeAllocatableResourceClaimStatuses = []corev1.NodeAllocatableResourceClaimStatus{{
					Mapping: []corev1.NodeAllocatableMappedResources{{Name: corev1.ResourceMemory, Quantity: new(resource.MustParse("32Mi"))}},
				}}
				pod.Status.Resources.Limits = list("255m", "64Mi")
				pod.Status.AllocatedResources = list("255m", "64Mi")
			},
			want: settled,
		},
	} {
		t.Run(name, func(t *testing.T) {
			for isDynamicallyUpdated, want := range map[bool]string{true: tc.want, false: cmp.Or(tc.wantUpstream, settled)} {
				// Only the condition decides.
				featurestesting.SetDynamicContainersDuringTest(t, !isDynamicallyUpdated)
				pod := &corev1.Pod{
					Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "a", Resources: *resources("255m", "32Mi")}}},
					Status: corev1.PodStatus{
						ContainerStatuses:  []corev1.ContainerStatus{{Name: "a", AllocatedResources: list("255m", "32Mi"), Resources: resources("255m", "32Mi")}},
						AllocatedResources: list("255m", "32Mi"),
						Resources:          resources("255m", "32Mi"),
					},
				}
				tc.change(pod)
				if isDynamicallyUpdated {
					pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{Type: corev1.DynamicallyUpdated})
				}
				usage, err := PodUsageFunc(pod, clock.RealClock{})
				used := func(name corev1.ResourceName) *resource.Quantity { return usage.Name(name, resource.DecimalSI) }
				got := fmt.Sprintf("requests %v %v, limits %v %v", used("requests.cpu"), used("requests.memory"), used("limits.cpu"), used("limits.memory"))
				if err != nil || got != want {
					t.Errorf("dynamicallyUpdated=%t: got %s and error %v, want %s", isDynamicallyUpdated, got, err, want)
				}
			}
		})
	}
}
