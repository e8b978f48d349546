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
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// startCompletablePod starts a pod whose container exits on SIGTERM, or after /dev/shm/done exists.
// A finalizer keeps the final status after a deletion.
func (f *fixture) startCompletablePod(gracePeriod int64, sidecars ...v1.Container) *v1.Pod {
	f.T.Helper()
	pod := framework.NewPod("main")
	pod.Finalizers = []string{"example.com/status"}
	pod.Spec.RestartPolicy = v1.RestartPolicyNever
	pod.Spec.TerminationGracePeriodSeconds = &gracePeriod
	pod.Spec.InitContainers = sidecars
	pod.Spec.Containers[0].Command = script("trap 'exit 0' TERM; until [ -e /dev/shm/done ]; do sleep 0.1; done")
	pod = f.Start(pod)
	f.T.Cleanup(func() {
		patch := []byte(`{"metadata": {"finalizers": null}}`)
		_, err := f.Pods.Patch(context.Background(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		f.Must(err)
	})
	return pod
}

func (f *fixture) completePod(pod *v1.Pod) {
	// The container's exit can kill this command.
	_ = f.Command("kubectl", "exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/done").Run()
}

// finalStatus waits until the pod is terminal.
func (f *fixture) finalStatus(pod *v1.Pod) *v1.Pod {
	f.T.Helper()
	f.Eventually("the end of the pod", func() bool {
		pod = f.Get(pod)
		return pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed
	})
	return pod
}

// flushingSidecar needs more than the two seconds that remain after a grace period.
func flushingSidecar() v1.Container {
	return v1.Container{
		Name: "sidecar", Image: framework.Busybox, RestartPolicy: new(v1.ContainerRestartPolicyAlways),
		Command: script("trap 'sleep 4; exit 0' TERM; sleep 86400 & wait"),
	}
}

func (f *fixture) expectSidecarFinishes(pod *v1.Pod) {
	f.T.Helper()
	state := f.finalStatus(pod).Status.InitContainerStatuses[0].State
	if state.Terminated == nil || state.Terminated.ExitCode != 0 {
		f.T.Errorf("the sidecar has the state %v, want exit code 0", &state)
	}
}

func TestSidecarFinishesInDeletionWithOpenShell(t *testing.T) {
	t.Parallel()
	// The test times out long before the end of the long period.
	for name, gracePeriod := range map[string]int64{"short grace period": 15, "long grace period": 3600} {
		t.Run(name, func(t *testing.T) {
			f := newTemporaryFixture(t)
			pod := f.startCompletablePod(gracePeriod, flushingSidecar())
			shell := f.startTerminal(pod, imageFlag, "--", "sh")
			shell.send("echo $((6 * 7))-ready\r", "42-ready")

			f.Must(f.Pods.Delete(t.Context(), pod.Name, metav1.DeleteOptions{}))

			f.expectSidecarFinishes(pod)
			output, _ := io.ReadAll(shell.output)
			f.expectExit(shell.command, bytes.NewBuffer(output), 125)
		})
	}
}

func TestSidecarFinishesAfterCommandThatUsesItsGracePeriod(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := f.startCompletablePod(10, flushingSidecar())
	// A shell runs its trap only after the foreground process has exited.
	command, stderr := f.startScript(pod, "trap 'echo cleanup' TERM; echo started; sleep 3600; echo finished")

	f.completePod(pod)

	f.expectSidecarFinishes(pod)
	f.expectExit(command, stderr, 125)
}

func TestStopOnFullDiskIsAnInterruption(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := f.startCompletablePod(30)
	// The local cluster has the kubelet's directory next to its kubeconfig.
	containersDir := filepath.Join(filepath.Dir(os.Getenv("CLIENT_KUBECONFIG")), "kubelet", "pods", string(pod.UID), "containers")
	if _, err := os.Stat(containersDir); err != nil {
		t.Skipf("the test needs access to the directory of the local cluster's kubelet: %v", err)
	}
	const work = "trap 'exit 0' TERM; echo started; sleep 3600 & wait"
	f.expectPlugin(0, "", "add", pod.Name, "task", imageFlag, "--env=DYNAMIC_CONTAINER_TEMPORARY=logged", "--", "sh", "-c", work)
	command, stderr := f.startScript(pod, work, "--streams=logs")
	for _, name := range []string{"task", "w"} {
		// The kubelet writes each stop checkpoint to this file first.
		f.Must(os.Symlink("/dev/full", filepath.Join(containersDir, name, "stop.json.tmp")))
	}

	f.completePod(pod)

	f.expectExit(command, stderr, 125)
	state := dynamiccontainers.FindStatus(f.finalStatus(pod), "task").State
	if exit := state.Terminated; exit == nil || exit.ExitCode != 0 || exit.Reason != "Interrupted" {
		t.Errorf("the task has the state %v, want exit code 0 with the reason Interrupted", &state)
	}
}
