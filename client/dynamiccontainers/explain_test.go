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

package dynamiccontainers

import (
	"testing"

	v1 "k8s.io/api/core/v1"
)

func TestExplain(t *testing.T) {
	pulling := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "ErrImagePull", Message: "manifest unknown"}}
	failed := v1.ContainerState{Terminated: &v1.ContainerStateTerminated{Reason: "Error"}}
	unallocated := waiting(ReasonUnallocated)
	for name, tc := range map[string]struct {
		inSpec, reported bool
		state            v1.ContainerState
		// pendingGeneration, if nonzero, adds a PodResizePending condition with this observed generation.
		// The pod is at generation 2.
		pendingGeneration int64
		want              string
	}{
		"running": {inSpec: true, reported: true, state: running},
		"running with an unrelated pending update": {inSpec: true, reported: true, state: running, pendingGeneration: 2},
		"unallocated":                          {inSpec: true, reported: true, state: unallocated, want: "Unallocated"},
		"unallocated with a current condition": {inSpec: true, reported: true, state: unallocated, pendingGeneration: 2, want: "Deferred: no cpu"},
		"unallocated with a stale condition":   {inSpec: true, reported: true, state: unallocated, pendingGeneration: 1, want: "Unallocated"},
		"cannot start":                         {inSpec: true, reported: true, state: pulling, want: "ErrImagePull: manifest unknown"},
		"exited":                               {inSpec: true, reported: true, state: failed, want: "Error"},
		"not reported":                         {inSpec: true, want: "no status reported yet"},
		"terminating":                          {reported: true, state: running},
		"removal deferred":                     {reported: true, state: running, pendingGeneration: 2, want: "Deferred: no cpu"},
		"removed":                              {reported: true, state: failed, pendingGeneration: 2, want: "Error"},
		"unknown":                              {want: "container not found in the pod"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &v1.Pod{Generation: 2, Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}
			if tc.inSpec {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "w"})
			}
			if tc.reported {
				pod.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "main", State: running}, {Name: "w", State: tc.state}}
			}
			if tc.pendingGeneration > 0 {
				pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodResizePending, Reason: v1.PodReasonDeferred, Message: "no cpu", ObservedGeneration: tc.pendingGeneration}}
			}
			if got := Explain(pod, "w"); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
		})
	}
}

func TestExplainUnscheduledPod(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: v1.PodReasonUnschedulable, Message: "no cpu"}}
	if got, want := Explain(pod, "main"), "Unschedulable: no cpu"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
