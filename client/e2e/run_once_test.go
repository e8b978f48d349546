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

package e2e

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// expectInterruptedOnce checks that the task w has been stopped in its only attempt.
func (f *fixture) expectInterruptedOnce(pod *v1.Pod) {
	f.T.Helper()
	var status *v1.ContainerStatus
	f.Eventually("the end of the first attempt", func() bool {
		status = dynamiccontainers.FindStatus(f.Get(pod), "w")
		return dynamiccontainers.LastExit(status) != nil
	})
	if exit := status.State.Terminated; exit == nil || exit.Reason != "Interrupted" || status.RestartCount != 0 {
		f.T.Errorf("got the status %v, want one interrupted attempt", status)
	}
	f.expectPlugin(125, "the kubelet stopped the container", "wait", pod.Name, "w")
}

func TestRestartAllContainersDoesNotRerunTasks(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := framework.NewPod("main")
	main := &pod.Spec.Containers[0]
	pod.Spec.InitContainers = []v1.Container{{Name: "init", Image: main.Image, Command: script("echo init >>/dev/shm/runs")}}
	main.Command = script("trap 'exit 0' TERM; until rm /dev/shm/restart 2>/dev/null; do sleep 0.1; done; exit 42")
	main.RestartPolicy = new(v1.ContainerRestartPolicyAlways)
	main.RestartPolicyRules = []v1.ContainerRestartRule{{
		Action:    v1.ContainerRestartRuleActionRestartAllContainers,
		ExitCodes: &v1.ContainerRestartRuleOnExitCodes{Operator: v1.ContainerRestartRuleOnExitCodesOpIn, Values: []int32{42}},
	}}
	pod = f.Start(pod)
	f.expectPlugin(0, "completed", "add", pod.Name, "done", imageFlag, "--wait=exit", "--", "sh", "-c", countedTask+"; echo output")
	command, stderr := f.startStoppableTask(pod)

	// The exit of the container can cut an exec, so a temporary container triggers it.
	f.plugin("", "add", pod.Name, "trigger", imageFlag, "--wait=exit", "--", "touch", "/dev/shm/restart")
	f.expectExit(command, stderr, 125)
	f.Eventually("the restart of the application", func() bool {
		status := dynamiccontainers.FindStatus(f.Get(pod), "main")
		return status.RestartCount > 0 && status.State.Running != nil
	})
	f.expectInterruptedOnce(pod)
	f.expectPlugin(0, "completed", "wait", pod.Name, "done")
	if logs := f.kubectl("logs", pod.Name, "--container=done"); logs != "output\n" {
		t.Errorf("got the logs %q of the completed task", logs)
	}
	f.expectPlugin(0, "completed", "add", pod.Name, "later", imageFlag, "--wait=exit", "--", "true")
	f.expectRuns(pod, "init\nrun\ninit\n")
}

func TestImageUpdateDoesNotRerunATask(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := f.Start(framework.NewPod("main"))
	command, stderr := f.startStoppableTask(pod)
	f.kubectl("set", "image", "pod/"+pod.Name, "w="+agnhost)
	f.expectExit(command, stderr, 125)
	f.expectInterruptedOnce(pod)
}
