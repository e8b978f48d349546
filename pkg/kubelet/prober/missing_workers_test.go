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

package prober

import (
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// addedContainers implements Allocations.
type addedContainers map[string]int64

func (a addedContainers) GetDynamicAllocation(pod *v1.Pod) (*v1.Pod, map[string]int64, bool) {
	return pod, a, true
}

func TestOnlyStartupWorkerRemains(t *testing.T) {
	for name, tc := range map[string]struct {
		added       addedContainers
		wantWorkers bool
	}{
		"original container": {},
		"added container":    {added: addedContainers{"w": 2}, wantWorkers: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			m := newTestManager()
			WithAllocations(m, tc.added)
			defer cleanup(t, m)
			pod := probedPod()
			m.AddPod(tCtx, pod)
			exited := []probeKey{{testPodUID, "w", readiness}, {testPodUID, "w", liveness}}
			for _, key := range exited {
				w, _ := m.getWorker(key.podUID, key.containerName, key.probeType)
				w.stop()
			}
			if err := waitForWorkerExit(t, m, exited); err != nil {
				t.Fatal(err)
			}

			m.AddPod(tCtx, pod)
			want := []probeKey{{testPodUID, "sidecar", readiness}, {testPodUID, "main", readiness}, {testPodUID, "w", startup}}
			if tc.wantWorkers {
				want = append(want, exited...)
			}
			if err := expectProbes(m, want); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestCompletedContainerIsNotProbed(t *testing.T) {
	for name, tc := range map[string]struct {
		restartPolicy v1.RestartPolicy
		state         v1.ContainerState
		hasRebooted   bool
		isPlain       bool
		isProbed      bool
	}{
		"completed":                    {restartPolicy: v1.RestartPolicyNever, state: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}},
		"may run again after a reboot": {restartPolicy: v1.RestartPolicyNever, state: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}, hasRebooted: true, isProbed: true},
		"completed in a plain pod":     {restartPolicy: v1.RestartPolicyNever, state: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}, isPlain: true, isProbed: true},
		"will be restarted":            {restartPolicy: v1.RestartPolicyAlways, state: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}, isProbed: true},
		"running":                      {restartPolicy: v1.RestartPolicyNever, state: v1.ContainerState{Running: &v1.ContainerStateRunning{}}, isProbed: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			tCtx := ktesting.Init(t)
			m := newTestManager()
			defer cleanup(t, m)
			pod := probedPod()
			pod.Spec.RestartPolicy = tc.restartPolicy
			if tc.isPlain {
				pod.Status.Conditions = nil
			}
			m.start = time.Now()
			if !tc.hasRebooted {
				m.start = m.start.Add(-time.Hour)
			}
			m.statusManager.SetPodStatus(tCtx.Logger(), pod, statusOf(tc.state))
			m.AddPod(tCtx, pod)
			want := []probeKey{{testPodUID, "sidecar", readiness}, {testPodUID, "main", readiness}}
			if tc.isProbed {
				want = append(want, probeKey{testPodUID, "w", readiness}, probeKey{testPodUID, "w", liveness}, probeKey{testPodUID, "w", startup})
			}
			if err := expectProbes(m, want); err != nil {
				t.Error(err)
			}
		})
	}
}
