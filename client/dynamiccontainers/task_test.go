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
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestPrepareTask(t *testing.T) {
	pod := newPod("main")
	app := &pod.Spec.Containers[0]
	app.LivenessProbe, app.ReadinessProbe, app.StartupProbe = &v1.Probe{}, &v1.Probe{}, &v1.Probe{}
	app.Lifecycle = &v1.Lifecycle{PreStop: &v1.LifecycleHandler{Exec: &v1.ExecAction{Command: []string{"drain"}}}}
	task := app.DeepCopy()
	task.Name, task.Env = "w", []v1.EnvVar{{Name: temporaryVariable, Value: temporaryAttached}, {Name: "A"}}
	if source := PrepareTask(pod, task); source != "main" {
		t.Errorf("got the hook's source %q", source)
	}
	want := &v1.Container{
		Name: "w", Image: app.Image, RestartPolicy: new(v1.ContainerRestartPolicyNever),
		Env: []v1.EnvVar{{Name: "A"}, {Name: temporaryVariable, Value: temporaryLogged}},
	}
	if diff := cmp.Diff(want, task); diff != "" {
		t.Errorf("unexpected task (-want +got):\n%s", diff)
	}
}

func TestTaskSucceeded(t *testing.T) {
	terminated := func(code int32, reason, message string) v1.ContainerState {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: code, Reason: reason, Message: message, StartedAt: metav1.Unix(1, 0)}}
	}
	waitingFor := func(reason, message string) v1.ContainerState {
		return v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason, Message: message}}
	}
	restarted := func(_ *v1.Pod, w *v1.ContainerStatus) { w.LastTerminationState = terminated(0, "Completed", "") }
	newImage := func(pod *v1.Pod, _ *v1.ContainerStatus) { pod.Spec.Containers[1].Image = "other" }
	for name, tc := range map[string]struct {
		pod  *v1.Pod
		want string
	}{
		"is being created":  {withStatus(waitingFor("ContainerCreating", "")), "waiting"},
		"runs":              {withStatus(running), "waiting"},
		"succeeds":          {withStatus(terminated(0, "Completed", "")), "success"},
		"fails":             {withStatus(terminated(3, "Error", "")), "ExitError"},
		"lacks its Secret":  {withStatus(waitingFor(reasonConfigError, "")), "StartError"},
		"lacks its image":   {withStatus(waitingFor("ErrImagePull", "")), "StartError"},
		"lacks its command": {withStatus(terminated(128, reasonStartError, `exec: "x": not found`)), "StartError"},
		"runtime restarts":  {withStatus(terminated(128, reasonStartError, "context canceled")), "Failure"},
		"hook is not found": {withStatus(waitingFor("PostStartHookError", `exec: "x": not found`)), "Failure"},
		"is interrupted":    {withStatus(terminated(0, reasonInterrupted, "")), "Failure"},
		"is removed":        {with(withStatus(terminated(0, "Completed", "")), removed), "Failure"},
		"runs again":        {with(withStatus(running), restarted), "Failure"},
		"gets a new image":  {with(withStatus(terminated(0, "Completed", "")), newImage), "Failure"},
	} {
		tc.pod.Spec.RestartPolicy = v1.RestartPolicyNever
		hasSucceeded, err := TaskSucceeded(&newPod("w").Spec.Containers[0])(tc.pod, "w")
		got := "waiting"
		switch {
		case hasSucceeded:
			got = "success"
		case errors.As(err, new(*ExitError)):
			got = "ExitError"
		case errors.As(err, new(*StartError)):
			got = "StartError"
		case errors.As(err, new(*Failure)):
			got = "Failure"
		}
		if got != tc.want {
			t.Errorf("%s: got %s with the error %v, want %s", name, got, err, tc.want)
		}
	}
}
