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
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	proberesults "k8s.io/kubernetes/pkg/kubelet/prober/results"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestComputePodActionsForDynamicPod(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	type names = []string
	type states = map[string]kubecontainer.State
	// The runtime has the containers foo1, foo2 and foo3. They are running, unless states lists them.
	for name, tc := range map[string]struct {
		allocated names
		added     map[string]int64
		states    states

		wantStarts, wantStops, wantDeletions names
		wantKillPod                          bool
	}{
		"reordered containers keep running": {allocated: names{"foo3", "foo1", "foo2"}},
		"an added container starts": {
			allocated:  names{"new", "foo1", "foo2", "foo3"},
			added:      map[string]int64{"new": 2},
			wantStarts: names{"new"},
		},
		"removed containers are stopped": {
			allocated: names{"foo2"},
			states:    states{"foo3": kubecontainer.ContainerStateUnknown},
			wantStops: names{"foo1", "foo3"},
		},
		"a removed container is retained only if it ran": {
			allocated:     names{"foo1"},
			states:        states{"foo2": kubecontainer.ContainerStateExited, "foo3": kubecontainer.ContainerStateCreated},
			wantDeletions: names{"foo3"},
		},
		"a reused name replaces the container": {
			allocated:  names{"foo1", "foo2", "foo3"},
			added:      map[string]int64{"foo3": 2},
			wantStarts: names{"foo3"},
			wantStops:  names{"foo3"},
		},
		"the sandbox keeps running while removed containers terminate": {
			allocated: names{"foo1"},
			states:    states{"foo1": kubecontainer.ContainerStateExited},
			wantStops: names{"foo2", "foo3"},
		},
		"the sandbox is stopped after all containers have exited": {
			allocated:   names{"foo1"},
			states:      states{"foo1": kubecontainer.ContainerStateExited, "foo2": kubecontainer.ContainerStateExited, "foo3": kubecontainer.ContainerStateExited},
			wantKillPod: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod, status := makeBasePodAndStatus()
			pod.Spec.RestartPolicy = v1.RestartPolicyNever
			pod.Spec.Containers = nil
			for _, name := range tc.allocated {
				pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name, Image: "busybox"})
			}
			for _, s := range status.ContainerStatuses {
				s.StartedAt = time.Now()
				if state, ok := tc.states[s.Name]; ok {
					s.State = state
				}
			}
			status = status.WithAllocation(pod, tc.added, nil)
			status.Dynamic = true

			actions := m.computePodActions(tCtx, pod, status, false)

			var starts, stops, deletions names
			for _, i := range actions.ContainersToStart {
				starts = append(starts, pod.Spec.Containers[i].Name)
			}
			for _, info := range actions.ContainersToKill {
				stops = append(stops, info.name)
				assert.Equal(t, reasonRemoved, info.reason, "reason for stopping %s", info.name)
			}
			for name := range actions.ContainersToDelete {
				deletions = append(deletions, name)
			}
			assert.ElementsMatch(t, tc.wantStarts, starts, "starts")
			assert.ElementsMatch(t, tc.wantStops, stops, "stops")
			assert.ElementsMatch(t, tc.wantDeletions, deletions, "deletions")
			assert.Equal(t, tc.wantKillPod, actions.KillPod, "KillPod")
		})
	}
}

func TestImageUpdateOfStartingSidecar(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	for name, tc := range map[string]struct {
		isDynamic, hasNewImage, hasProbeResult bool
		wantRestart                            bool
	}{
		"dynamic pod":                    {isDynamic: true, hasNewImage: true, hasProbeResult: true, wantRestart: true},
		"dynamic pod, before the probe":  {isDynamic: true, hasNewImage: true, wantRestart: true},
		"dynamic pod with the old image": {isDynamic: true, hasProbeResult: true},
		"other pod":                      {hasNewImage: true, hasProbeResult: true},
	} {
		t.Run(name, func(t *testing.T) {
			tCtx := ktesting.Init(t)
			_, _, m, err := createTestRuntimeManager(tCtx)
			require.NoError(t, err)
			pod, status := makeBasePodAndStatus()
			sidecar := v1.Container{Name: "sidecar", Image: "bad", RestartPolicy: new(v1.ContainerRestartPolicyAlways), StartupProbe: &v1.Probe{}}
			running := &kubecontainer.Status{
				ID: kubecontainer.ContainerID{ID: "sidecar"}, Name: sidecar.Name, State: kubecontainer.ContainerStateRunning, Hash: kubecontainer.HashContainer(&sidecar),
			}
			if tc.hasNewImage {
				sidecar.Image = "good"
			}
			pod.Spec.InitContainers = []v1.Container{sidecar}
			status.ContainerStatuses = append(status.ContainerStatuses, running)
			status.ActiveContainerStatuses = status.ContainerStatuses
			status.Dynamic = tc.isDynamic
			if tc.hasProbeResult {
				m.startupManager.Set(running.ID, proberesults.Unknown, pod)
			}

			actions := m.computePodActions(tCtx, pod, status, false)

			_, isStopped := actions.ContainersToKill[running.ID]
			assert.Equal(t, tc.wantRestart, isStopped, "the sidecar is stopped")
			assert.Equal(t, tc.wantRestart, len(actions.InitContainersToStart) == 1, "the sidecar is started")
		})
	}
}
