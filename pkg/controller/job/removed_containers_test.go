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

package job

import (
	"testing"
	"time"

	batch "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/utils/ptr"
)

// Retained statuses must not affect a Job. A removed container typically exits with code 137 or
// 143, and it may have the latest finish time and a high restart count. The same applies to a
// temporary container.
func TestJobIgnoresRemovedContainers(t *testing.T) {
	now := time.Date(2026, 12, 17, 0, 0, 0, 0, time.UTC)
	status := func(name string, exitCode, restarts int32, finished time.Duration) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, RestartCount: restarts, State: v1.ContainerState{
			Terminated: &v1.ContainerStateTerminated{ExitCode: exitCode, FinishedAt: metav1.NewTime(now.Add(finished))},
		}}
	}
	failJobOn137 := &batch.PodFailurePolicy{Rules: []batch.PodFailurePolicyRule{{
		Action:      batch.PodFailurePolicyActionFailJob,
		OnExitCodes: &batch.PodFailurePolicyOnExitCodesRequirement{Operator: batch.PodFailurePolicyOnExitCodesOpIn, Values: []int32{137}},
	}}}
	job := &batch.Job{Spec: batch.JobSpec{BackoffLimit: ptr.To[int32](3)}}
	job.Spec.Template.Spec.RestartPolicy = v1.RestartPolicyOnFailure

	app := v1.Container{Name: "main"}
	temporary := func(name, value string) v1.Container {
		return v1.Container{Name: name, Env: []v1.EnvVar{{Name: podcontainers.TemporaryEnvName, Value: value}}}
	}
	updated := []v1.PodCondition{{Type: v1.DynamicallyUpdated}}

	for name, tc := range map[string]struct {
		containers   []v1.Container
		conditions   []v1.PodCondition
		wantJobFails bool
		wantFinished time.Duration
	}{
		"container removed":                  {[]v1.Container{app}, nil, false, time.Second},
		"ordinary pod":                       {[]v1.Container{app, {Name: "w"}}, nil, true, time.Minute},
		"container replaced":                 {[]v1.Container{app, {Name: "new"}}, nil, false, time.Second},
		"added container":                    {[]v1.Container{app, {Name: "w"}}, updated, true, time.Minute},
		"attached container":                 {[]v1.Container{app, temporary("w", "attached")}, updated, false, time.Second},
		"logged container":                   {[]v1.Container{app, temporary("w", "logged")}, updated, false, time.Second},
		"variable in an ordinary pod":        {[]v1.Container{app, temporary("w", "logged")}, nil, true, time.Minute},
		"only a temporary container remains": {[]v1.Container{temporary("w", "logged")}, updated, true, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			pod := &v1.Pod{Spec: v1.PodSpec{Containers: tc.containers}, Status: v1.PodStatus{
				Conditions:        tc.conditions,
				Phase:             v1.PodRunning,
				ContainerStatuses: []v1.ContainerStatus{status("main", 1, 0, time.Second), status("w", 137, 5, time.Minute)},
			}}
			if message, _, _ := matchPodFailurePolicy(failJobOn137, pod); (message != nil) != tc.wantJobFails {
				t.Errorf("pod failure policy fails the job: got %v, want %v", message != nil, tc.wantJobFails)
			}
			if got := pastBackoffLimitOnFailure(job, []*v1.Pod{pod}); got != tc.wantJobFails {
				t.Errorf("past the backoff limit: got %v, want %v", got, tc.wantJobFails)
			}
			if got := getFinishedTime(pod).Sub(now); got != tc.wantFinished {
				t.Errorf("finish time: got %v, want %v", got, tc.wantFinished)
			}
		})
	}
}
