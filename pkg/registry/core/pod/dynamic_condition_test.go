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
	"github.com/stretchr/testify/require"

	"k8s.io/apimachinery/pkg/api/resource"
	api "k8s.io/kubernetes/pkg/apis/core"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestSetDynamicallyUpdated(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	resources := api.ResourceRequirements{Requests: api.ResourceList{api.ResourceCPU: resource.MustParse("1")}}
	for name, tc := range map[string]struct {
		change func(*api.PodSpec)
		want   bool
	}{
		"added container":        {func(s *api.PodSpec) { s.Containers = append(s.Containers, api.Container{Name: "c"}) }, true},
		"removed container":      {func(s *api.PodSpec) { s.Containers = s.Containers[:1] }, true},
		"added volume":           {func(s *api.PodSpec) { s.Volumes = append(s.Volumes, api.Volume{Name: "w"}) }, true},
		"removed volume":         {func(s *api.PodSpec) { s.Volumes = nil }, true},
		"resized container":      {func(s *api.PodSpec) { s.Containers[0].Resources = resources }, true},
		"resized init container": {func(s *api.PodSpec) { s.InitContainers[0].Resources = resources }, true},
		"pod-level resources":    {func(s *api.PodSpec) { s.Resources = resources.DeepCopy() }, true},
		"image":                  {func(s *api.PodSpec) { s.Containers[0].Image = "new" }, false},
		"order":                  {func(s *api.PodSpec) { s.Containers[0], s.Containers[1] = s.Containers[1], s.Containers[0] }, false},
	} {
		t.Run(name, func(t *testing.T) {
			old := &api.Pod{Spec: api.PodSpec{
				InitContainers: []api.Container{{Name: "init"}},
				Containers:     []api.Container{{Name: "a"}, {Name: "b"}},
				Volumes:        []api.Volume{{Name: "v"}},
			}}
			pod := old.DeepCopy()
			tc.change(&pod.Spec)
			DynamicStrategy.PrepareForUpdate(t.Context(), pod, old)
			if !tc.want {
				assert.Empty(t, pod.Status.Conditions)
				return
			}
			require.Len(t, pod.Status.Conditions, 1)
			got := pod.Status.Conditions[0]
			assert.NotZero(t, got.LastTransitionTime)
			assert.Equal(t, api.PodCondition{Type: "DynamicallyUpdated", Status: "True", Reason: "SpecChanged", LastTransitionTime: got.LastTransitionTime}, got)

			reverted := old.DeepCopy()
			DynamicStrategy.PrepareForUpdate(t.Context(), reverted, pod)
			assert.Equal(t, pod.Status.Conditions, reverted.Status.Conditions, "after the next update")
		})
	}
}

func TestPreserveDynamicallyUpdated(t *testing.T) {
	type conditions = []api.PodCondition
	ready := api.PodCondition{Type: api.PodReady}
	stored := api.PodCondition{Type: api.DynamicallyUpdated, Status: api.ConditionTrue}
	forged := api.PodCondition{Type: api.DynamicallyUpdated, Status: api.ConditionFalse, ObservedGeneration: 1}
	for name, tc := range map[string]struct{ old, requested, want conditions }{
		"added":    {nil, conditions{ready, forged}, conditions{ready}},
		"dropped":  {conditions{stored}, conditions{ready}, conditions{stored, ready}},
		"changed":  {conditions{stored}, conditions{forged}, conditions{stored}},
		"repeated": {conditions{stored}, conditions{stored, ready, forged}, conditions{stored, ready}},
	} {
		t.Run(name, func(t *testing.T) {
			for _, enabled := range []bool{true, false} {
				featurestesting.SetDynamicContainersDuringTest(t, enabled)
				pod := &api.Pod{Status: api.PodStatus{Conditions: tc.requested}}
				StatusStrategy.PrepareForUpdate(t.Context(), pod, &api.Pod{Status: api.PodStatus{Conditions: tc.old}})
				assert.Equal(t, tc.want, pod.Status.Conditions, "gate enabled: %t", enabled)
			}
		})
	}
}
