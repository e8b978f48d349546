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
	"math"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func testProbe(command string) *v1.Probe {
	return &v1.Probe{
		ProbeHandler:   v1.ProbeHandler{Exec: &v1.ExecAction{Command: []string{command}}},
		TimeoutSeconds: 1, PeriodSeconds: 1, SuccessThreshold: 1, FailureThreshold: 1,
	}
}

// probedPod returns a pod whose container "w" has all three probe types.
func probedPod() *v1.Pod {
	probe := testProbe("true")
	pod := getTestPod()
	pod.Spec.RestartPolicy = v1.RestartPolicyAlways
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated}}
	pod.Spec.InitContainers = []v1.Container{{Name: "sidecar", RestartPolicy: new(v1.ContainerRestartPolicyAlways), ReadinessProbe: probe}}
	pod.Spec.Containers = []v1.Container{
		{Name: "main", ReadinessProbe: probe},
		{Name: "w", ReadinessProbe: probe, LivenessProbe: probe, StartupProbe: probe},
	}
	return pod
}

func statusOf(state v1.ContainerState) v1.PodStatus {
	return v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "w", ContainerID: "test://w", State: state}}}
}

func TestProbesOfRemovedContainersStop(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	m := newTestManager()
	WithAllocations(m, addedContainers{"w": 2})
	defer cleanup(t, m)
	pod := probedPod()
	other := pod.DeepCopy()
	other.UID = "other"
	m.AddPod(tCtx, pod)
	m.AddPod(tCtx, other)
	rest := []probeKey{
		{testPodUID, "sidecar", readiness}, {testPodUID, "main", readiness},
		{"other", "sidecar", readiness}, {"other", "main", readiness},
		{"other", "w", readiness}, {"other", "w", liveness}, {"other", "w", startup},
	}

	pod.Spec.Containers = pod.Spec.Containers[:1]
	m.statusManager.SetPodStatus(tCtx.Logger(), pod, statusOf(v1.ContainerState{Running: &v1.ContainerStateRunning{}}))
	m.AddPod(tCtx, pod)
	if err := expectProbes(m, append(rest, probeKey{testPodUID, "w", readiness})); err != nil {
		t.Errorf("while the removed container terminates: %v", err)
	}
	m.AddPod(tCtx, probedPod())
	if err := expectProbes(m, append(rest, probeKey{testPodUID, "w", readiness}, probeKey{testPodUID, "w", liveness}, probeKey{testPodUID, "w", startup})); err != nil {
		t.Errorf("after the container was added again: %v", err)
	}

	m.statusManager.SetPodStatus(tCtx.Logger(), pod, statusOf(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}))
	m.AddPod(tCtx, pod)
	if err := expectProbes(m, rest); err != nil {
		t.Errorf("after the removed container terminated: %v", err)
	}
}

func TestProbeWithLongPeriod(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	pod := getTestPod()
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	pod.Spec.Containers = []v1.Container{{Name: "w", ReadinessProbe: testProbe("true"), LivenessProbe: testProbe("true")}}
	pod.Spec.Containers[0].LivenessProbe.PeriodSeconds = math.MaxInt32
	pod.Status.Conditions = []v1.PodCondition{{Type: v1.DynamicallyUpdated}}

	synctest.Test(t, func(t *testing.T) {
		m := newTestManager()
		m.statusManager.SetPodStatus(tCtx.Logger(), pod, statusOf(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}))
		time.Sleep(time.Hour)
		m.AddPod(tCtx, pod)
		synctest.Wait()
		if len(m.readinessManager.Updates()) > 0 {
			t.Error("the readiness probe of a completed container has triggered another sync")
		}
		// The test deadlocks if the worker of the removed container keeps sleeping.
		removed := pod.DeepCopy()
		removed.Spec.Containers = nil
		m.AddPod(tCtx, removed)
	})
}

func TestReusedNameGetsNewProbeWorkers(t *testing.T) {
	for name, tc := range map[string]struct {
		enabled bool
		want    string
	}{
		"gate enabled": {enabled: true, want: "other"},
		"gate disabled: workers are not replaced": {want: "true"},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.enabled {
				featurestesting.SetDynamicContainersDuringTest(t, true)
			}
			tCtx := ktesting.Init(t)
			m := newTestManager()
			defer cleanup(t, m)
			pod := probedPod()
			m.AddPod(tCtx, pod)
			before, _ := m.getWorker(testPodUID, "w", liveness)
			main, _ := m.getWorker(testPodUID, "main", readiness)

			pod = pod.DeepCopy()
			pod.Spec.Containers[1].LivenessProbe = testProbe("other")
			m.AddPod(tCtx, pod)

			w, _ := m.getWorker(testPodUID, "w", liveness)
			if got := w.spec.Exec.Command[0]; got != tc.want {
				t.Errorf("liveness probe runs %q, want %q", got, tc.want)
			}
			if same, _ := m.getWorker(testPodUID, "main", readiness); same != main {
				t.Error("the probe of a container that did not change was replaced")
			}
			if !tc.enabled {
				return
			}
			// The old worker exits asynchronously and must not remove the new worker.
			m.removeExitedWorker(before)
			if after, _ := m.getWorker(testPodUID, "w", liveness); after != w {
				t.Error("the old worker removed the new one")
			}
		})
	}
}

func TestWorkersOfRemovedContainersStopWithPod(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	tCtx := ktesting.Init(t)
	m := newTestManager()
	defer cleanup(t, m)
	pod := probedPod()
	m.AddPod(tCtx, pod)

	// The pod is deleted before a sync has seen the removal.
	pod.Spec.Containers = pod.Spec.Containers[:1]
	m.StopLivenessAndStartup(pod)
	if err := waitForWorkerExit(t, m, []probeKey{{testPodUID, "w", liveness}, {testPodUID, "w", startup}}); err != nil {
		t.Fatal(err)
	}
	if err := expectProbes(m, []probeKey{{testPodUID, "sidecar", readiness}, {testPodUID, "main", readiness}, {testPodUID, "w", readiness}}); err != nil {
		t.Error(err)
	}
	m.RemovePod(pod)
	if err := waitForWorkerExit(t, m, []probeKey{{testPodUID, "w", readiness}, {testPodUID, "main", readiness}, {testPodUID, "sidecar", readiness}}); err != nil {
		t.Error(err)
	}
}

func TestProbesWithGateDisabled(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, false)
	tCtx := ktesting.Init(t)
	m := newTestManager()
	defer cleanup(t, m)
	pod := probedPod()
	pod.Spec.InitContainers[0].LivenessProbe = testProbe("true")
	m.AddPod(tCtx, pod)
	withoutW := pod.DeepCopy()
	withoutW.Spec.Containers = withoutW.Spec.Containers[:1]
	m.AddPod(tCtx, withoutW)
	left := []probeKey{
		{testPodUID, "sidecar", readiness}, {testPodUID, "sidecar", liveness}, {testPodUID, "main", readiness}, {testPodUID, "w", readiness},
	}
	if err := expectProbes(m, append(left, probeKey{testPodUID, "w", liveness}, probeKey{testPodUID, "w", startup})); err != nil {
		t.Errorf("probes of containers that are not in the spec should keep running: %v", err)
	}

	m.StopLivenessAndStartup(pod)
	if err := waitForWorkerExit(t, m, []probeKey{{testPodUID, "w", liveness}, {testPodUID, "w", startup}}); err != nil {
		t.Fatal(err)
	}
	if err := expectProbes(m, left); err != nil {
		t.Errorf("only regular containers should lose their liveness and startup probes: %v", err)
	}
	m.RemovePod(pod)
	if err := waitForWorkerExit(t, m, left); err != nil {
		t.Error(err)
	}
}
