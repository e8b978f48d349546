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
	"errors"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/pkg/probe"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// After a restart, the kubelet must not report a ready container as not ready before probing it,
// even if the container started very recently.
func TestRecentContainersStayReadyAcrossKubeletRestart(t *testing.T) {
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-time.Second))}}
	inAPI := v1.ContainerStatus{Name: "w", ContainerID: "test://w", State: running, Ready: true, Started: new(true)}
	for name, tc := range map[string]struct {
		gateDisabled bool
		reported     []v1.ContainerStatus
		podReady     v1.ConditionStatus
		want         bool
	}{
		"reported as ready": {reported: []v1.ContainerStatus{inAPI}, podReady: v1.ConditionTrue, want: true},
		"reported as running in a pod that is not ready": {
			reported: []v1.ContainerStatus{inAPI}, podReady: v1.ConditionFalse, want: false,
		},
		"reported with a different container ID": {
			reported: []v1.ContainerStatus{{Name: "w", ContainerID: "test://older", State: running, Ready: true}}, podReady: v1.ConditionTrue, want: false,
		},
		"reported as waiting": {
			reported: []v1.ContainerStatus{{Name: "w", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{}}}}, podReady: v1.ConditionTrue, want: false,
		},
		"not reported":                     {podReady: v1.ConditionTrue, want: false},
		"reported as ready, gate disabled": {gateDisabled: true, reported: []v1.ContainerStatus{inAPI}, podReady: v1.ConditionTrue, want: false},
	} {
		t.Run(name, func(t *testing.T) {
			if !tc.gateDisabled {
				featurestesting.SetDynamicContainersDuringTest(t, true)
			}
			tCtx := ktesting.Init(t)
			m := newTestManager()
			// The outcome of the first probe is not known.
			m.prober.exec = fakeExecProber{probe.Unknown, errors.New("no answer")}
			pod := probedPod()
			pod.Spec.Containers = pod.Spec.Containers[1:]
			pod.Status.ContainerStatuses = tc.reported
			pod.Status.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: tc.podReady}}
			for _, probeType := range []probeType{readiness, startup} {
				m.workers[probeKey{pod.UID, "w", probeType}] = newWorker(m, probeType, pod, pod.Spec.Containers[0])
			}
			status := v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "w", ContainerID: "test://w", State: running}}}
			if len(tc.reported) > 0 {
				status.ContainerStatuses[0].Started = tc.reported[0].Started
			}
			m.statusManager.SetPodStatus(tCtx.Logger(), pod, status)
			for _, w := range m.workers {
				w.doProbe(tCtx)
			}

			m.UpdatePodStatus(tCtx, pod, &status)
			if got := status.ContainerStatuses[0].Ready; got != tc.want {
				t.Errorf("ready: got %v, want %v", got, tc.want)
			}
		})
	}
}
