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

package install

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

func TestUpdateFilterOfDynamicContainers(t *testing.T) {
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	terminated := v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}
	memory := func(value string) v1.ResourceList {
		return v1.ResourceList{v1.ResourceMemory: resource.MustParse(value)}
	}
	type statuses map[string]v1.ContainerState
	pod := func(s statuses, names ...string) *v1.Pod {
		p := &v1.Pod{Status: v1.PodStatus{Phase: v1.PodRunning, Conditions: []v1.PodCondition{{Type: v1.DynamicallyUpdated}}}}
		for _, name := range names {
			p.Spec.Containers = append(p.Spec.Containers, v1.Container{Name: name})
		}
		for name, state := range s {
			p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, v1.ContainerStatus{Name: name, State: state, AllocatedResources: memory("1Mi")})
		}
		return p
	}
	holding := func(limit string) *v1.Pod {
		p := pod(nil, "a")
		p.Status.Resources = &v1.ResourceRequirements{Limits: memory(limit)}
		return p
	}
	withRequests := func(p *v1.Pod) *v1.Pod {
		p.Spec.Containers[len(p.Spec.Containers)-1].Resources.Requests = memory("1Mi")
		return p
	}
	reported, withDeadline, completed := pod(statuses{"a": running}, "a"), pod(nil, "a"), pod(nil, "a")
	reported.Status.ContainerStatuses[0].Resources = &v1.ResourceRequirements{Requests: memory("1Mi")}
	withDeadline.Spec.ActiveDeadlineSeconds = new(int64(60))
	completed.Status.Phase = v1.PodSucceeded
	tests := map[string]struct {
		old, new *v1.Pod
		want     bool
	}{
		"the limit is lowered":                         {old: holding("76Mi"), new: holding("16Mi"), want: true},
		"the limit stays":                              {old: holding("76Mi"), new: holding("76Mi")},
		"container with requests added":                {old: pod(nil, "a"), new: withRequests(pod(nil, "a", "b"))},
		"the status raises the charge":                 {old: holding("16Mi"), new: holding("76Mi")},
		"the spec grows within the status":             {old: pod(statuses{"b": running}, "a"), new: withRequests(pod(statuses{"b": running}, "a")), want: true},
		"a status reports its resources":               {old: pod(statuses{"a": running}, "a"), new: reported},
		"the scope changes":                            {old: pod(nil, "a"), new: withDeadline, want: true},
		"the pod completes":                            {old: pod(nil, "a"), new: completed, want: true},
		"container without requests added":             {old: pod(nil, "a"), new: pod(nil, "a", "b")},
		"removed container terminates":                 {old: pod(statuses{"b": running}, "a"), new: pod(statuses{"b": terminated}, "a"), want: true},
		"status of a terminating container is dropped": {old: pod(statuses{"b": running}, "a"), new: pod(nil, "a"), want: true},
		"retained status is dropped":                   {old: pod(statuses{"b": terminated}, "a"), new: pod(nil, "a")},
		"existing container terminates":                {old: pod(statuses{"a": running}, "a"), new: pod(statuses{"a": terminated}, "a")},
		"nothing changes":                              {old: pod(statuses{"a": running}, "a"), new: pod(statuses{"a": running}, "a")},
	}
	filter := DefaultUpdateFilter()
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			if got := filter(v1.SchemeGroupVersion.WithResource("pods"), tc.old, tc.new); got != tc.want {
				t.Errorf("got %v, want %v", got, tc.want)
			}
		})
	}
}
