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

package pods

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/podcontainers"
	api "k8s.io/kubernetes/pkg/apis/core"
	corev1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

// StateOf must return the same state for the internal type as for the v1 type.
func TestStateOfMatchesV1(t *testing.T) {
	for name, state := range map[string]api.ContainerState{
		"unallocated": {Waiting: &api.ContainerStateWaiting{Reason: v1.ContainerReasonUnallocated}},
		"waiting":     {Waiting: &api.ContainerStateWaiting{Reason: "CrashLoopBackOff"}},
		"running":     {Running: &api.ContainerStateRunning{}},
		"terminated":  {Terminated: &api.ContainerStateTerminated{}},
		"empty state": {},
	} {
		for spec, containers := range map[string][]api.Container{"in the spec": {{Name: "main"}, {Name: "w"}}, "not in the spec": {{Name: "main"}}} {
			t.Run(name+", "+spec, func(t *testing.T) {
				pod := &api.Pod{
					Spec:   api.PodSpec{Containers: containers, InitContainers: []api.Container{{Name: "w"}}},
					Status: api.PodStatus{ContainerStatuses: []api.ContainerStatus{{Name: "w", State: state}}},
				}
				external := &v1.Pod{}
				if err := corev1.Convert_core_Pod_To_v1_Pod(pod, external, nil); err != nil {
					t.Fatal(err)
				}
				got := StateOf(pod, &pod.Status.ContainerStatuses[0])
				if want := podcontainers.StateOf(external, &external.Status.ContainerStatuses[0]); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			})
		}
	}
}

func TestDiffContainers(t *testing.T) {
	changes := DiffContainers([]api.Container{{Name: "w"}, {Name: "a"}}, []api.Container{{Name: "a"}, {Name: "b"}})
	if len(changes.Added) != 1 || changes.Added[0] != 0 {
		t.Errorf("added %v, want [0]", changes.Added)
	}
	if len(changes.Removed) != 1 || changes.Removed[0].Name != "b" {
		t.Errorf("removed %v, want b", changes.Removed)
	}
}
