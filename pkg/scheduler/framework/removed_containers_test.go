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

package framework

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	fwk "k8s.io/kube-scheduler/framework"
)

// The scheduler retries unschedulable pods when a removed container terminates, not when it is
// removed from the spec.
func TestScaleDownEventWhenRemovedContainerTerminates(t *testing.T) {
	cpu := v1.ResourceList{v1.ResourceCPU: resource.MustParse("4")}
	pod := func(state v1.ContainerState, containers ...v1.Container) *v1.Pod {
		return &v1.Pod{
			Spec: v1.PodSpec{NodeName: "node", Containers: containers},
			Status: v1.PodStatus{
				Conditions:        []v1.PodCondition{{Type: v1.DynamicallyUpdated}},
				ContainerStatuses: []v1.ContainerStatus{{Name: "w", State: state, AllocatedResources: cpu}},
			},
		}
	}
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	main := v1.Container{Name: "main"}
	w := v1.Container{Name: "w", Resources: v1.ResourceRequirements{Requests: cpu}}
	removed := pod(running, main)
	for name, tc := range map[string]struct {
		oldPod, newPod *v1.Pod
		want           fwk.ActionType
	}{
		"removed":    {pod(running, main, w), removed, fwk.Update},
		"terminated": {removed, pod(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}, main), fwk.UpdatePodScaleDown},
	} {
		t.Run(name, func(t *testing.T) {
			want := []fwk.ClusterEvent{{Resource: fwk.AssignedPod, ActionType: tc.want}}
			if diff := cmp.Diff(want, PodSchedulingPropertiesChange(tc.newPod, tc.oldPod, false)); diff != "" {
				t.Errorf("events (-want +got):\n%s", diff)
			}
		})
	}
}
