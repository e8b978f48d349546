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
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestExitedDetectsStopsFromOutside(t *testing.T) {
	// The pod started at 0, and the container exited with 0 at 100. The grace period is 30 seconds.
	at := func(seconds int64) metav1.Time { return metav1.NewTime(time.Unix(1e9+seconds, 0)) }
	condition := func(conditionType v1.PodConditionType, status v1.ConditionStatus, seconds int64) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.Status.Conditions = append(pod.Status.Conditions, v1.PodCondition{Type: conditionType, Status: status, LastTransitionTime: at(seconds)})
		}
	}
	sandboxStopped := func(seconds int64) func(*v1.Pod) {
		return condition(v1.PodReadyToStartContainers, v1.ConditionFalse, seconds)
	}
	deadline := func(seconds int64) func(*v1.Pod) {
		return func(pod *v1.Pod) { pod.Spec.ActiveDeadlineSeconds = &seconds }
	}
	phase := func(phase v1.PodPhase, reason string) func(*v1.Pod) {
		return func(pod *v1.Pod) {
			pod.Status.Phase = phase
			pod.Status.Reason = reason
		}
	}
	never := func(pod *v1.Pod) { pod.Spec.RestartPolicy = v1.RestartPolicyNever }
	stillRunning := func(pod *v1.Pod) { FindStatus(pod, "w").State = running }
	earlier := func(attempt v1.ContainerStateTerminated) func(*v1.Pod) {
		return func(pod *v1.Pod) { FindStatus(pod, "w").LastTerminationState.Terminated = &attempt }
	}
	ranEarlier := earlier(v1.ContainerStateTerminated{ContainerID: "first", StartedAt: at(0)})
	state := func(state v1.ContainerState) func(*v1.Pod) {
		return func(pod *v1.Pod) { FindStatus(pod, "w").State = state }
	}
	startError := v1.ContainerStateTerminated{Reason: reasonStartError}
	type changes = []func(*v1.Pod)
	for name, tc := range map[string]struct {
		changes changes
		// want is "exited", "waiting" or a substring of the failure.
		want string
	}{
		"own exit":                     {nil, "exited"},
		"deadline exceeded":            {changes{deadline(100)}, "activeDeadlineSeconds"},
		"exit before the deadline":     {changes{deadline(101)}, "exited"},
		"running before the deadline":  {changes{deadline(1 << 40), stillRunning}, "waiting"},
		"eviction":                     {changes{condition(v1.DisruptionTarget, v1.ConditionTrue, 100)}, "evicted"},
		"exit before an eviction":      {changes{condition(v1.DisruptionTarget, v1.ConditionTrue, 101)}, "exited"},
		"all containers restart":       {changes{condition(v1.AllContainersRestarting, v1.ConditionTrue, 99)}, "restarts all containers"},
		"removed":                      {changes{func(pod *v1.Pod) { removed(pod, nil) }}, "removed"},
		"lost by the runtime":          {changes{func(pod *v1.Pod) { FindStatus(pod, "w").State.Terminated.Reason = "ContainerStatusUnknown" }}, "unknown"},
		"cut by the kubelet":           {changes{never, func(pod *v1.Pod) { FindStatus(pod, "w").State.Terminated.Reason = "Interrupted" }}, "the kubelet stopped"},
		"sandbox died":                 {changes{never, stillRunning, sandboxStopped(99)}, "sandbox stopped"},
		"eviction without a condition": {changes{sandboxStopped(102)}, "sandbox stopped"},
		"exit long before the stop":    {changes{sandboxStopped(200)}, "exited"},
		"pod may have completed":       {changes{never, sandboxStopped(100)}, "waiting"},
		"pod has completed":            {changes{never, sandboxStopped(100), phase(v1.PodSucceeded, "")}, "exited"},
		"pod was stopped":              {changes{never, sandboxStopped(100), phase(v1.PodFailed, "Evicted")}, "Evicted"},

		"second attempt waits":           {changes{never, ranEarlier, state(v1.ContainerState{Waiting: &v1.ContainerStateWaiting{}})}, "started it again"},
		"second attempt runs":            {changes{never, ranEarlier, stillRunning}, "started it again"},
		"second attempt has exited":      {changes{never, ranEarlier}, "started it again"},
		"second attempt failed to start": {changes{never, ranEarlier, state(v1.ContainerState{Terminated: &startError})}, "started it again"},
		"first attempt was reset":        {changes{never, earlier(v1.ContainerStateTerminated{Reason: "RestartingAllContainers"})}, "started it again"},
		"first attempt failed to start":  {changes{never, earlier(startError)}, "exited"},
		"first attempt never started":    {changes{never, earlier(v1.ContainerStateTerminated{StartedAt: metav1.Unix(0, 0)})}, "exited"},
		"one attempt in both states":     {changes{never, earlier(v1.ContainerStateTerminated{ContainerID: "current", StartedAt: at(1)})}, "exited"},
		"restart by the policy":          {changes{ranEarlier}, "exited"},
	} {
		t.Run(name, func(t *testing.T) {
			pod := withStatus(v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ContainerID: "current", StartedAt: at(1), FinishedAt: at(100)}})
			pod.Status.StartTime = new(at(0))
			pod.Spec.RestartPolicy = v1.RestartPolicyAlways
			pod.Spec.TerminationGracePeriodSeconds = new(int64(30))
			for _, change := range tc.changes {
				change(pod)
			}
			exited, err := Exited(pod, "w")
			got := map[bool]string{true: "exited", false: "waiting"}[exited]
			if err == nil {
				if got != tc.want {
					t.Errorf("got %s, want %s", got, tc.want)
				}
				return
			}
			// The text of an error can contain "exited", which must not count as a match.
			if exited || tc.want == "exited" || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %s and error %v, want %s", got, err, tc.want)
			}
		})
	}
}
