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
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apiserver/pkg/admission/plugin/resourcequota"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	podadmissiontesting "k8s.io/kubernetes/pkg/kubeapiserver/admission/podadmission/testing"
	"k8s.io/utils/clock"
)

// A pod-level value replaces only the same value of an added container.
func TestConstraintsWithPodLevelResources(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	var (
		cpu      = api.ResourceList{api.ResourceCPU: resource.MustParse("1")}
		memory   = api.ResourceList{api.ResourceMemory: resource.MustParse("1Mi")}
		noMemory = api.ResourceList{api.ResourceMemory: resource.MustParse("0")}
		// The quota was created after these containers, which have none of its values.
		a, b = api.Container{Name: "a"}, api.Container{Name: "b"}
		c    = api.Container{Name: "c"}
	)
	with := func(container api.Container, requests, limits api.ResourceList) api.Container {
		container.Resources = api.ResourceRequirements{Requests: requests, Limits: limits}
		return container
	}
	amounts := func(amount string) corev1.ResourceList {
		return corev1.ResourceList{corev1.ResourceRequestsCPU: resource.MustParse(amount), corev1.ResourceLimitsMemory: resource.MustParse(amount)}
	}
	quota := corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "quota"}, Status: corev1.ResourceQuotaStatus{Hard: amounts("1Gi"), Used: amounts("0")}}

	for name, tc := range map[string]struct {
		podRequests, podLimits api.ResourceList
		containers             []api.Container
		deadline               *int64
		wantMissing            string
	}{
		"a CPU request":                  {podRequests: cpu, containers: []api.Container{a, b, c}, wantMissing: "limits.memory for: c"},
		"a CPU request, and a new scope": {podRequests: cpu, containers: []api.Container{a, b, c}, deadline: new(int64(60)), wantMissing: "limits.memory for: c"},
		"a CPU request, and a swap":      {podRequests: cpu, containers: []api.Container{a, c}, wantMissing: "limits.memory for: c"},
		"a memory request":               {podRequests: memory, containers: []api.Container{a, b, with(c, cpu, nil)}, wantMissing: "limits.memory for: c"},
		"a memory limit":                 {podLimits: memory, containers: []api.Container{a, b, c}, wantMissing: "requests.cpu for: c"},
		"a memory limit of zero":         {podRequests: cpu, podLimits: noMemory, containers: []api.Container{a, b, c}, wantMissing: "limits.memory for: c"},
		"both values":                    {podRequests: cpu, podLimits: memory, containers: []api.Container{a, b, c}},
		"the container has the other":    {podRequests: cpu, containers: []api.Container{a, b, with(c, nil, memory)}},
		"a resize":                       {podRequests: cpu, containers: []api.Container{a, with(b, cpu, nil)}},
		"a removal":                      {podRequests: cpu, containers: []api.Container{a}},
	} {
		t.Run(name, func(t *testing.T) {
			old := &api.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p", ResourceVersion: "1"}, Spec: api.PodSpec{Containers: []api.Container{a, b}}}
			updated := old.DeepCopy()
			updated.Spec.Containers = tc.containers
			updated.Spec.ActiveDeadlineSeconds = tc.deadline
			updated.Spec.Resources = &api.ResourceRequirements{Requests: tc.podRequests, Limits: tc.podLimits}

			_, err := resourcequota.CheckRequest([]corev1.ResourceQuota{quota}, podadmissiontesting.DynamicUpdate(updated, old, nil), NewPodEvaluator(nil, clock.RealClock{}), nil)

			got := ""
			if err != nil {
				got = strings.TrimPrefix(err.Error(), `pods "p" is forbidden: failed quota: quota: must specify `)
			}
			if got != tc.wantMissing {
				t.Errorf("got %q, want %q", got, tc.wantMissing)
			}
		})
	}
}
