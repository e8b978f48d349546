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
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestFitToAllocation(t *testing.T) {
	const waitForRemoved = `Insufficient cpu: waiting for removed containers to terminate: "old"`
	type cpus = map[string]int64
	requests := func(n int64) v1.ResourceRequirements {
		return v1.ResourceRequirements{Requests: v1.ResourceList{v1.ResourceCPU: *resource.NewQuantity(n, resource.DecimalSI)}}
	}
	// Container "a" is original, "b" was added before "c", and "old" is terminating.
	for name, tc := range map[string]struct {
		allocated, held, wantFitted               cpus
		podLevel, actuatedPodLevel, oldGeneration int64
		cgroupFailed                              bool
		wantWaits                                 map[string]string
	}{
		"addition": {allocated: cpus{"a": 1, "b": 1}, held: cpus{"a": 1}},
		"swap":     {allocated: cpus{"b": 1}, held: cpus{"old": 1}, wantWaits: map[string]string{"b": waitForRemoved}},
		"pod cgroup write failed": {
			allocated: cpus{"a": 2, "b": 1}, held: cpus{"a": 1}, cgroupFailed: true,
			wantFitted: cpus{"a": 1}, wantWaits: map[string]string{"b": "Waiting for the pod cgroup to be updated"},
		},
		"init container":              {allocated: cpus{"b": 1}, held: cpus{"init": 1}},
		"no requests":                 {allocated: cpus{"b": 0}, held: cpus{"old": 1}},
		"pod-level resources":         {allocated: cpus{"b": 1}, held: cpus{"old": 1}, podLevel: 1, actuatedPodLevel: 1},
		"pod-level, not actuated":     {allocated: cpus{"b": 1}, held: cpus{"old": 1}, podLevel: 1, wantWaits: map[string]string{"b": waitForRemoved}},
		"earlier addition first":      {allocated: cpus{"b": 1, "c": 1}, held: cpus{"old": 1}, wantWaits: map[string]string{"c": waitForRemoved}},
		"smaller container overtakes": {allocated: cpus{"b": 3, "c": 1}, held: cpus{"old": 2}, wantWaits: map[string]string{"b": waitForRemoved}},
		"overtaken only once":         {allocated: cpus{"b": 3, "c": 1}, held: cpus{"old": 2}, oldGeneration: 3, wantWaits: map[string]string{"b": waitForRemoved, "c": waitForRemoved}},
		"upward resize waits":         {allocated: cpus{"a": 2}, held: cpus{"a": 1, "old": 1}, wantFitted: cpus{"a": 1}},
		"resize before start":         {allocated: cpus{"a": 2, "b": 1}, held: cpus{"a": 1, "old": 1}, wantWaits: map[string]string{"b": waitForRemoved}},
		"behind a downward resize":    {allocated: cpus{"a": 1, "b": 1}, held: cpus{"a": 2}, wantWaits: map[string]string{"b": `Insufficient cpu: waiting for containers to be resized: "a"`}},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod := makeTestPod("pod", "ns", "uid", nil)
			status := &kubecontainer.PodStatus{}
			pod.Spec.InitContainers = []v1.Container{{Name: "init"}}
			pod.Spec.Resources = new(requests(tc.podLevel))
			require.NoError(t, m.actuatedState.SetPodLevelResources(tCtx.Logger(), pod.UID, new(requests(tc.actuatedPodLevel))))
			status.Dynamic = true
			status.AddedContainers = map[string]int64{"b": 2, "c": 4}
			for _, name := range []string{"c", "b", "a"} {
				if n, ok := tc.allocated[name]; ok {
					pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Resources: requests(n)})
				}
			}
			for name, n := range tc.held {
				require.NoError(t, m.actuatedState.SetContainerResources(tCtx.Logger(), pod.UID, name, requests(n)))
			}
			if tc.held["old"] > 0 {
				status.RemovedContainerStatuses = []*kubecontainer.Status{{Name: "old", State: kubecontainer.ContainerStateRunning, Generation: &tc.oldGeneration}}
			}
			original := pod.DeepCopy()
			if tc.cgroupFailed {
				m.podCgroups.Store(pod.UID, &cm.ResourceConfig{})
			}
			fitted := m.fitToAllocation(tCtx.Logger(), pod, status)
			waits := status.ResourceWaits
			assert.Equal(t, original, pod)
			assert.Len(t, waits, len(tc.wantWaits))
			for _, c := range fitted.Spec.Containers {
				want, ok := tc.wantFitted[c.Name]
				if !ok {
					want = tc.allocated[c.Name]
				}
				assert.Equal(t, want, c.Resources.Requests.Cpu().Value(), c.Name)
				assert.Equal(t, tc.wantWaits[c.Name], waits[c.Name], c.Name)
			}
		})
	}
}
