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

package container

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// What the API has of a container is all that is left of one that somebody else deleted from the runtime.
func TestContainersThatVanishedFromTheRuntime(t *testing.T) {
	started, finished := metav1.Unix(1000, 0), metav1.Unix(2000, 0)
	terminated := v1.ContainerState{Terminated: &v1.ContainerStateTerminated{
		ExitCode: 3, Reason: "Error", Message: "bye", StartedAt: started, FinishedAt: finished, ContainerID: "test://1",
	}}
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: started}}
	waiting := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	kept := Status{
		ID: ContainerID{Type: "test", ID: "1"}, Name: "w", State: ContainerStateExited, RestartCount: 2, Image: "i", ImageRef: "i@1",
		ExitCode: 3, Reason: "Error", Message: "bye", CreatedAt: started.Time, StartedAt: started.Time, FinishedAt: finished.Time,
	}
	for name, tc := range map[string]struct {
		featureOff bool
		// mutate changes the pod, which has the containers main and, in its status alone, w.
		mutate          func(pod *v1.Pod, w *v1.ContainerStatus)
		state, previous v1.ContainerState
		instances       []*Status
		generations     map[string]int64
		isExpired       func(*Status) bool
		wantStage       ContainerStage
		want            *Status
	}{
		"it had exited": {
			state: terminated, wantStage: ContainerRemoved, want: &kept,
		},
		"it ran": {
			state: running, wantStage: ContainerRemoved,
			want: func() *Status {
				unknown := kept
				unknown.ExitCode, unknown.Reason = 137, ContainerReasonStatusUnknown
				unknown.Message = "The container could not be located when it was removed from the pod. The container used to be Running"
				unknown.FinishedAt = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // now
				return &unknown
			}(),
		},
		"it was to be restarted": {
			state: waiting, previous: terminated, wantStage: ContainerRemoved, want: &kept,
		},
		"it never ran": {
			state: waiting,
		},
		"its image was never pulled": {
			state: waiting, mutate: func(_ *v1.Pod, w *v1.ContainerStatus) { w.ContainerID = "" },
		},
		"the kubelet deleted it": {
			state: terminated, isExpired: func(s *Status) bool { return s.ID.ID == "1" }, wantStage: ContainerExpired, want: &kept,
		},
		"the runtime has another instance of it": {
			state: terminated, instances: []*Status{{ID: ContainerID{Type: "test", ID: "2"}, Name: "w", State: ContainerStateRunning}},
			wantStage: ContainerRemoving, want: &Status{ID: ContainerID{Type: "test", ID: "2"}, Name: "w", State: ContainerStateRunning},
		},
		"it is in the spec": {
			state: terminated,
			mutate: func(pod *v1.Pod, _ *v1.ContainerStatus) {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "w"})
			},
			wantStage: ContainerToStart,
		},
		"a container that was added later": {
			state: terminated,
			mutate: func(pod *v1.Pod, _ *v1.ContainerStatus) {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: "w"})
			},
			generations: map[string]int64{"w": 5},
			wantStage:   ContainerToStart,
		},
		"ten others finished after it": {
			state: terminated,
			mutate: func(pod *v1.Pod, _ *v1.ContainerStatus) {
				for i := range MaxRemovedContainerStatuses {
					later := *terminated.Terminated
					later.FinishedAt = metav1.Unix(3000, 0)
					pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, v1.ContainerStatus{
						Name: fmt.Sprintf("later%d", i), ContainerID: fmt.Sprintf("test://later%d", i), State: v1.ContainerState{Terminated: &later},
					})
				}
			},
			wantStage: ContainerExpired, want: &kept,
		},
		"static pod": {
			state: terminated, mutate: func(pod *v1.Pod, _ *v1.ContainerStatus) {
				pod.Annotations = map[string]string{kubetypes.ConfigSourceAnnotationKey: kubetypes.FileSource}
			},
		},
		"feature off": {
			featureOff: true, state: terminated,
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.featureOff)
			pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}
			w := v1.ContainerStatus{
				Name: "w", ContainerID: "test://1", Image: "i", ImageID: "i@1", RestartCount: 2, State: tc.state, LastTerminationState: tc.previous,
			}
			if tc.mutate != nil {
				tc.mutate(pod, &w)
			}
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, w)

			var classified *PodStatus
			synctest.Test(t, func(*testing.T) {
				classified = (&PodStatus{ContainerStatuses: tc.instances}).Classify(ContainersInput{Allocated: pod, Generations: tc.generations, IsExpired: tc.isExpired})
			})

			var stage ContainerStage
			var got *Status
			for _, c := range classified.Containers {
				if c.Name == "w" {
					stage, got = c.Stage, c.Status
				}
			}
			if stage != tc.wantStage {
				t.Errorf("stage is %q, want %q", stage, tc.wantStage)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("status (-want +got):\n%s", diff)
			}
			if len(classified.AllContainerStatuses()) != len(tc.instances) {
				t.Errorf("what vanished is taken for what the runtime has: %v", classified.AllContainerStatuses())
			}
		})
	}
}
