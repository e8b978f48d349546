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
	"bytes"
	"os/exec"
	"regexp"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const (
	// countedTask is a script whose runs expectRuns checks.
	countedTask = "echo run >>/dev/shm/runs"
	// stoppableTask runs until its stop signal, and then exits with 0.
	stoppableTask = "trap 'exit 0' TERM; echo trapped; sleep 3600 & wait"
	// lingeringTask ignores its stop signal.
	lingeringTask = "trap '' TERM; sleep 3600"
)

// taskArgs returns the arguments that run the script as the task w.
func taskArgs(target, script string, flags ...string) []string {
	return slices.Concat([]string{"add", target, "w", imageFlag, "--restart=Never", "--wait=exit"}, flags, []string{"--", "sh", "-c", script})
}

// startStoppableTask returns after the task handles its stop signal.
func (f *fixture) startStoppableTask(pod *v1.Pod) (command *exec.Cmd, stderr *bytes.Buffer) {
	f.T.Helper()
	command, stderr = f.Command("kubectl-dynamic", taskArgs(pod.Name, stoppableTask)...), &bytes.Buffer{}
	command.Stderr = stderr
	f.Must(command.Start())
	f.waitFor(pod, "w", dynamiccontainers.Started)
	f.Eventually("the task's trap", func() bool { return f.kubectl("logs", pod.Name, "--container=w") != "" })
	return command, stderr
}

// deployLingering starts the Deployment web with one pod, which outlasts its deletion until the
// test calls release.
func (f *fixture) deployLingering() (_ *v1.Pod, release func()) {
	f.T.Helper()
	template := framework.NewPod("main")
	template.Spec.Containers[0].Command = script(lingeringTask)
	template.Spec.TerminationGracePeriodSeconds = new(int64(600))
	return &f.deploy(1, template, nil)[0], func() {
		// Without the ReplicaSets, no pod is replaced.
		f.kubectl("delete", "deployments,replicasets", "--all", "--cascade=orphan")
		f.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
	}
}

// rollOut replaces the only pod of the Deployment web, and returns the new one.
func (f *fixture) rollOut(old *v1.Pod) *v1.Pod {
	f.T.Helper()
	f.kubectl("rollout", "restart", "deployment/web")
	f.kubectl("rollout", "status", "deployment/web", slowNodeFlag)
	f.Eventually("the deletion of the old pod", func() bool { return f.Get(old).DeletionTimestamp != nil })
	return &slices.DeleteFunc(f.List("app=web"), func(pod v1.Pod) bool { return pod.UID == old.UID })[0]
}

func TestTaskRunsInANewPodAfterARollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old, release := f.deployLingering()
	defer release()
	f.expectPlugin(0, "pod/"+old.Name+" container w completed", taskArgs("deployment/web", countedTask)...)
	replacement := f.rollOut(old)
	f.expectPlugin(0, "container w completed", taskArgs("deployment/web", countedTask)...)
	f.expectRuns(replacement, "run\n")
	f.expectPlugin(0, "pod/"+replacement.Name+" container w completed", "wait", "deployment/web", "w")
	f.expectRuns(old, "run\n")
}

func TestTaskThatRunsInATerminatingPodBlocksTheNext(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	old, release := f.deployLingering()
	defer release()
	f.expectPlugin(125, "timed out", taskArgs(old.Name, lingeringTask, "--timeout=1ms")...)
	f.waitFor(old, "w", dynamiccontainers.Started)
	replacement := f.rollOut(old)
	f.expectPlugin(125, "already exists in pod "+old.Name, taskArgs("deployment/web", countedTask)...)
	f.expectContainers(replacement, "main")
}

func TestRepeatedTaskFails(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	backup := taskArgs(pod.Name, countedTask)
	f.expectPlugin(0, "container w completed", backup...)
	f.expectPlugin(125, "already exists.*\n.*kubectl dynamic wait .*\n.*kubectl dynamic remove ", backup...)
	f.expectRuns(pod, "run\n")

	f.expectPlugin(0, "removed", "remove", pod.Name, "w")
	f.expectPlugin(125, "still in use.*\n.*--discard", backup...)
	if f.canDiscard() {
		f.expectPlugin(0, "", "remove", pod.Name, "w", "--discard")
		f.expectPlugin(0, "container w completed", backup...)
		f.expectRuns(pod, "run\nrun\n")
	}
}

func TestProbesDoNotStopATask(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	const definition = `livenessProbe: {exec: {command: ["false"]}, periodSeconds: 1, failureThreshold: 1}`
	_, stderr, exitCode := f.plugin(definition, taskArgs(pod.Name, "trap 'exit 0' TERM; sleep 6 & wait; "+countedTask, "-f", "-")...)
	if exitCode != 0 {
		t.Errorf("got exit code %d:\n%s", exitCode, stderr)
	}
	f.expectRuns(pod, "run\n")
}

func TestStoppedTaskNeverSucceeds(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*fixture, *v1.Pod){
		"removal":  func(f *fixture, pod *v1.Pod) { f.expectPlugin(0, "", "remove", pod.Name, "w") },
		"deletion": func(f *fixture, pod *v1.Pod) { f.kubectl("delete", "pod", pod.Name, "--wait=false") },
		"image":    func(f *fixture, pod *v1.Pod) { f.kubectl("set", "image", "pod/"+pod.Name, "w="+agnhost) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := f.Start(framework.NewPod("main"))
			command, stderr := f.startStoppableTask(pod)
			stop(f, pod)
			f.expectExit(command, stderr, 125)
		})
	}
	t.Run("postStart hook", func(t *testing.T) {
		f := newTemporaryFixture(t)
		pod := f.Start(framework.NewPod("main"))
		const definition = `lifecycle: {postStart: {exec: {command: [sh, -c, "sleep 1; false"]}}}`
		if _, stderr, exitCode := f.plugin(definition, taskArgs(pod.Name, stoppableTask, "-f", "-")...); exitCode != 125 {
			t.Errorf("got exit code %d:\n%s", exitCode, stderr)
		}
		f.expectPlugin(125, "", "wait", pod.Name, "w")
	})
}

func TestTaskDoesNotDecideAJob(t *testing.T) {
	f := newTemporaryFixture(t)
	pod, finish, expectOneSuccess := f.startStrictJob()
	f.expectPlugin(1, "^waiting for .*\n(waiting for .*\n)*container bad exited", "add", pod.Name, "bad", imageFlag, "--restart=Never", "--wait=exit", "--", "false")
	command, stderr := f.startStoppableTask(pod)
	finish()
	f.expectExit(command, stderr, 125)
	expectOneSuccess()
	f.expectPlugin(125, "the kubelet stopped the container", "wait", pod.Name, "w")
}

func TestTaskThatCannotStartDoesNotRunLater(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	const definition = "envFrom: [{secretRef: {name: late}}]"
	task := taskArgs(pod.Name, countedTask, "-f", "-")
	_, stderr, exitCode := f.plugin(definition, task...)
	if exitCode != 125 || !regexp.MustCompile(`secret "late" not found.*; the task was removed\n`).MatchString(stderr) {
		t.Errorf("got exit code %d:\n%s", exitCode, stderr)
	}
	f.expectContainers(pod, "main")
	if !f.canDiscard() {
		return
	}
	f.createSecret("late")
	if _, stderr, exitCode := f.plugin(definition, task...); exitCode != 0 {
		t.Errorf("the second attempt has the exit code %d:\n%s", exitCode, stderr)
	}
	f.expectRuns(pod, "run\n")
}

func TestTaskInAllPods(t *testing.T) {
	framework.SkipIfShort(t)
	f := newTemporaryFixture(t)
	pods := f.deploy(2, framework.NewPod("main"), nil)
	everywhere := taskArgs("deployment/web", countedTask, "--all-pods")

	f.expectPlugin(3, "", taskArgs(pods[1].Name, "exit 3")...)
	f.expectPlugin(125, "already exists in pod "+pods[1].Name, everywhere...)
	f.expectReplicasWith("w", 1)
	f.expectPlugin(0, "", "remove", "deployment/web", "w", "--discard")

	f.expectPlugin(0, "", taskArgs(pods[1].Name, countedTask)...)
	f.expectPlugin(125, "differs in command", taskArgs("deployment/web", "true", "--all-pods")...)
	f.expectPlugin(0, "^pod/"+pods[1].Name+" container w skipped \\(already succeeded\\)\npod/"+pods[0].Name+" container w completed\n", everywhere...)
	f.expectPlugin(125, "no task was started", everywhere...)
	f.expectPlugin(125, "2 pods of deployment/web have container w", "wait", "deployment/web", "w")
	for i := range pods {
		f.expectRuns(&pods[i], "run\n")
	}
}
