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

package kuberuntime

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestUpdateHeldResources(t *testing.T) {
	tCtx := ktesting.Init(t)
	_, _, m, err := createTestRuntimeManager(tCtx)
	require.NoError(t, err)
	cpu := v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}
	resources := v1.ResourceRequirements{Requests: cpu, Limits: cpu}
	pod := makeTestPod("pod", "ns", "uid", nil)
	pod.Spec.RestartPolicy = v1.RestartPolicyOnFailure
	for _, name := range []string{"running", "restarting", "completed", "waiting", "terminating", "terminated"} {
		pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Resources: resources})
	}
	m.InitializeActuatedPod(tCtx.Logger(), pod)
	pod.Spec.Containers = pod.Spec.Containers[:4]
	const running, exited = kubecontainer.ContainerStateRunning, kubecontainer.ContainerStateExited
	status := &kubecontainer.PodStatus{ContainerStatuses: []*kubecontainer.Status{
		{Name: "running", State: running}, {Name: "restarting", State: exited, ExitCode: 1}, {Name: "completed", State: exited},
	}}
	status.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "terminating", State: running}, {Name: "terminated", State: exited}}

	m.updateHeldResources(tCtx.Logger(), pod, status, &v1.PodStatus{})
	want := []v1.Container{{Name: "restarting", Resources: resources}, {Name: "running", Resources: resources}, {Name: "terminating", Resources: resources}}
	assert.Equal(t, want, m.GetHeldResources(pod).Containers)
}

func TestHeldResourcesWithoutRuntimeContainer(t *testing.T) {
	cpu := v1.ResourceList{v1.ResourceCPU: resource.MustParse("1")}
	resources := v1.ResourceRequirements{Requests: cpu, Limits: cpu}
	hasRun := v1.ContainerStatus{ContainerID: "containerd://1"}
	for name, tc := range map[string]struct {
		reported                                  v1.ContainerStatus
		isSidecar, isReleased, isBusy, reusesName bool
		wantHeld                                  bool
	}{
		"never started":           {},
		"just deleted":            {reported: hasRun, isBusy: true, wantHeld: true},
		"reported as restarting":  {reported: v1.ContainerStatus{RestartCount: 1}, wantHeld: true},
		"deleted during backoff":  {reported: v1.ContainerStatus{LastTerminationState: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}}, wantHeld: true},
		"sidecar":                 {reported: hasRun, isSidecar: true, wantHeld: true},
		"reused name":             {reported: hasRun, reusesName: true},
		"completed, then reset":   {reported: hasRun, isReleased: true, wantHeld: true},
		"completed, and replaced": {reported: hasRun, isReleased: true, isBusy: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", nil)
			m.InitializeActuatedPod(tCtx.Logger(), pod)
			if !tc.isReleased {
				require.NoError(t, m.actuatedState.SetContainerResources(tCtx.Logger(), pod.UID, "a", resources))
			}
			tc.reported.Name = "a"
			var reported v1.PodStatus
			if tc.isSidecar {
				pod.Spec.InitContainers = []v1.Container{{Name: "a", Resources: resources, RestartPolicy: new(v1.ContainerRestartPolicyAlways)}}
				reported.InitContainerStatuses = []v1.ContainerStatus{tc.reported}
			} else {
				pod.Spec.Containers = []v1.Container{{Name: "a", Resources: resources}}
				reported.ContainerStatuses = []v1.ContainerStatus{tc.reported}
			}
			status := &kubecontainer.PodStatus{}
			status.Dynamic = true
			if tc.isBusy {
				status.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "old", State: kubecontainer.ContainerStateRunning}}
			}
			if tc.reusesName {
				status.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "a", State: kubecontainer.ContainerStateExited}}
			}

			m.updateHeldResources(tCtx.Logger(), pod, status, &reported)
			got, isHeld := m.actuatedState.GetContainerResources(pod.UID, "a")
			require.Equal(t, tc.wantHeld, isHeld)
			if isHeld {
				assert.Equal(t, resources, got)
			}
		})
	}
}

func TestDiffersFromAllocation(t *testing.T) {
	requests := func(cpu string) v1.ResourceRequirements {
		return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse(cpu)}}
	}
	for name, tc := range map[string]struct {
		state kubecontainer.State
		held  string
		want  bool
	}{
		"resized":               {state: kubecontainer.ContainerStateRunning, held: "2"},
		"not yet resized":       {state: kubecontainer.ContainerStateRunning, held: "1", want: true},
		"waiting for a restart": {state: kubecontainer.ContainerStateExited, held: "1"},
		"no runtime container":  {held: "1"},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", []v1.Container{{Name: "a", Resources: requests("2")}})
			require.NoError(t, m.actuatedState.SetContainerResources(tCtx.Logger(), pod.UID, "a", requests(tc.held)))
			status := &kubecontainer.PodStatus{}
			if tc.state != "" {
				status.ContainerStatuses = []*kubecontainer.Status{{Name: "a", State: tc.state}}
			}
			status.Dynamic = true
			assert.Equal(t, tc.want, m.differsFromAllocation(pod, status))
		})
	}
}
