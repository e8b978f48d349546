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

package pod

import (
	"testing"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apiserver/pkg/registry/rest"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestPendingResources(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	cpu := func(value string) api.ResourceList {
		return api.ResourceList{api.ResourceCPU: resource.MustParse(value)}
	}
	container := func(name, value string) api.Container {
		return api.Container{Name: name, Resources: api.ResourceRequirements{Requests: cpu(value), Limits: cpu(value)}}
	}
	// The status has only container main.
	status := func(generation int64) api.PodStatus {
		return api.PodStatus{
			ObservedGeneration: generation,
			ContainerStatuses:  []api.ContainerStatus{statusRunning("main")},
			AllocatedResources: cpu("1"),
			Resources:          &api.ResourceRequirements{Limits: cpu("1")},
		}
	}
	charge := func(pod *api.Pod) []string {
		return []string{pod.Status.AllocatedResources.CPU().String(), pod.Status.Resources.Limits.CPU().String()}
	}
	added := []api.Container{container("main", "1"), container("w", "4")}
	resized := []api.Container{container("main", "5")}

	// Generation 2 has 5 CPUs, and generation 3 lowers the last container to 1.
	for name, tc := range map[string]struct {
		strategy             rest.RESTUpdateStrategy
		containers           []api.Container
		isDynamicallyUpdated bool
		infeasible           bool
		want                 string
	}{
		"addition and pods/dynamic":               {DynamicStrategy, added, true, false, "5"},
		"addition and pods/resize":                {ResizeStrategy, added, true, false, "5"},
		"resize and pods/dynamic":                 {DynamicStrategy, resized, false, false, "5"},
		"resize and pods/resize":                  {ResizeStrategy, resized, false, false, "1"},
		"dynamically updated pod and pods/resize": {ResizeStrategy, resized, true, false, "5"},
		"infeasible addition":                     {DynamicStrategy, added, true, true, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			old := &api.Pod{Spec: api.PodSpec{Containers: tc.containers}, Status: status(1)}
			old.Generation = 2
			if tc.infeasible {
				old.Status.Conditions = []api.PodCondition{{Type: api.PodResizePending, Reason: v1.PodReasonInfeasible, ObservedGeneration: 2}}
			}
			if tc.isDynamicallyUpdated {
				prependCondition(old, api.PodCondition{Type: api.DynamicallyUpdated})
			}
			pod := old.DeepCopy()
			pod.Spec.Containers[len(tc.containers)-1].Resources = container("", "1").Resources
			tc.strategy.PrepareForUpdate(t.Context(), pod, old)
			assert.Equal(t, []string{tc.want, tc.want}, charge(pod), "after the update")
			assert.Equal(t, []string{"1", "1"}, charge(old), "in the stored pod")

			for generation, want := range map[int64]string{1: tc.want, 3: "1"} {
				reported := pod.DeepCopy()
				reported.Status = status(generation)
				StatusStrategy.PrepareForUpdate(t.Context(), reported, pod)
				assert.Equal(t, []string{want, want}, charge(reported), "after a status for generation %d", generation)
			}
		})
	}
}
