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
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"

	batchv1 "k8s.io/api/batch/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// hasTemporaryContainers returns true unless a component is from Kubernetes 1.38.
func (f *fixture) hasTemporaryContainers() bool {
	return f.canDiscard()
}

func newTemporaryFixture(t *testing.T) *fixture {
	t.Parallel()
	f := newFixture(t)
	if !f.hasTemporaryContainers() {
		t.Skip("Kubernetes 1.38 has no temporary containers")
	}
	return f
}

// startScript runs the script in a container named w, and returns after its first line of output.
func (f *fixture) startScript(pod *v1.Pod, script string, flags ...string) (command *exec.Cmd, stderr *bytes.Buffer) {
	f.T.Helper()
	command = f.Command("kubectl-dynamic", append(append([]string{"run", pod.Name, "w", imageFlag}, flags...), "--", "sh", "-c", script)...)
	stderr = &bytes.Buffer{}
	command.Stderr = stderr
	stdout, err := command.StdoutPipe()
	f.Must(err)
	f.Must(command.Start())
	_, err = bufio.NewReader(stdout).ReadString('\n')
	f.Must(err)
	return command, stderr
}

func (f *fixture) expectExit(command *exec.Cmd, stderr *bytes.Buffer, want int) {
	f.T.Helper()
	if err := command.Wait(); command.ProcessState.ExitCode() != want {
		f.T.Errorf("got %v, want exit code %d:\n%s", err, want, stderr)
	}
}

func TestOutputOfRunIsNotLogged(t *testing.T) {
	f := newTemporaryFixture(t)
	pod := f.Start(framework.NewPod("main"))
	command, stderr := f.startScript(pod, "echo password; echo password >&2; until [ -e /dev/shm/exit ]; do sleep 0.1; done")
	for _, flag := range []string{"--container=w", "--all-containers"} {
		if logs := f.kubectl("logs", pod.Name, flag); logs != "" {
			t.Errorf("%s: got the logs %q", flag, logs)
		}
	}
	f.kubectl("exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/exit")
	f.expectExit(command, stderr, 0)
}

func TestFirstLineStandsAloneInRetainedLogs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	retain := "--retain"
	if f.exemptionWarning() != "" {
		// The kubectl of Kubernetes 1.38 cannot read the logs of a removed container.
		retain = "--rm=false"
	}
	f.expectPlugin(0, "", "run", pod.Name, "w", retain, imageFlag, "--", "echo", `{"n":1}`)
	if logs := f.kubectl("logs", pod.Name, "--container=w"); !strings.Contains(logs, "\n"+`{"n":1}`+"\n") {
		t.Errorf("got the logs %q", logs)
	}
}

type countingWriter struct{ bytes int }

func (w *countingWriter) Write(data []byte) (int, error) {
	w.bytes += len(data)
	return len(data), nil
}

func TestLargeOutputDoesNotEvictThePod(t *testing.T) {
	f := newTemporaryFixture(t)
	size, limit := 200<<20, "100Mi"
	if testing.Short() {
		size, limit = 20<<20, "5Mi"
	}
	pod := framework.NewPod("main")
	pod.Spec.Containers[0].Resources.Limits = v1.ResourceList{v1.ResourceEphemeralStorage: resource.MustParse(limit)}
	pod = f.Start(pod)
	// The kubelet checks the limit every ten seconds.
	command := f.Command("kubectl-dynamic", "run", pod.Name, "--quiet", imageFlag, "--", "sh", "-c", fmt.Sprintf("head -c %d /dev/zero; sleep 25", size))
	var stdout countingWriter
	var stderr bytes.Buffer
	command.Stdout, command.Stderr = &stdout, &stderr
	if err := command.Run(); err != nil || stdout.bytes != size || stderr.Len() > 0 {
		t.Errorf("got error %v and %d of %d bytes:\n%s", err, stdout.bytes, size, &stderr)
	}
	f.ExpectUntouched(pod, "main")
}

// startStrictJob starts a Job that any nonzero exit code fails. finish makes its container succeed.
func (f *fixture) startStrictJob(initContainers ...v1.Container) (pod *v1.Pod, finish, expectOneSuccess func()) {
	job := &batchv1.Job{Name: "work"}
	job.Spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{{
		Action:      batchv1.PodFailurePolicyActionFailJob,
		OnExitCodes: &batchv1.PodFailurePolicyOnExitCodesRequirement{Operator: batchv1.PodFailurePolicyOnExitCodesOpNotIn, Values: []int32{0}},
	}}}
	job.Spec.Template.Spec = v1.PodSpec{RestartPolicy: v1.RestartPolicyNever, Containers: []v1.Container{{
		Name: "main", Image: framework.Busybox, Command: script("trap exit TERM; until [ -e /dev/shm/done ]; do sleep 0.1; done"),
	}}}
	job.Spec.Template.Spec.InitContainers = initContainers
	job.Spec.Template.Spec.TerminationGracePeriodSeconds = new(int64(30))
	jobs := f.Client.BatchV1().Jobs(f.Namespace)
	_, err := jobs.Create(f.T.Context(), job, metav1.CreateOptions{})
	f.Must(err)
	pod = &f.readyPods(1)[0]
	finish = func() {
		// The container's exit can kill this command.
		_ = f.Command("kubectl", "exec", pod.Name, "--container=main", "--", "touch", "/dev/shm/done").Run()
	}
	return pod, finish, func() {
		f.Eventually("the end of the pod", func() bool {
			job, err = jobs.Get(f.T.Context(), job.Name, metav1.GetOptions{})
			f.Must(err)
			return job.Status.Succeeded+job.Status.Failed > 0
		})
		if pods := f.List(""); job.Status.Succeeded != 1 || job.Status.Failed != 0 || len(pods) != 1 {
			f.T.Errorf("the Job has %d pods and the status %+v, want one success", len(pods), job.Status)
		}
	}
}

func TestRunDoesNotDecideAJob(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	const untilDone = "echo started; until [ -e /dev/shm/done ]; do sleep 0.1; done; "
	const (
		exitsOnSignal = "trap 'exit 0' TERM; " + untilDone + "sleep 60 & wait"
		ignoresSignal = "trap '' TERM; " + untilDone + "sleep 60"
	)
	sidecars := []v1.Container{{
		Name: "sidecar", Image: framework.Busybox, RestartPolicy: new(v1.ContainerRestartPolicyAlways),
		Command: script("trap exit TERM; sleep 3600 & wait"),
	}}
	for name, tc := range map[string]struct {
		script, streams string
		sidecars        []v1.Container
		hasDeadline     bool
	}{
		"command fails later":                 {script: untilDone + "sleep 20; exit 1", streams: "exact"},
		"cut command exits with 0":            {script: exitsOnSignal, streams: "exact"},
		"cut command exits with 0, with logs": {script: exitsOnSignal, streams: "logs"},
		"sidecar":                             {script: exitsOnSignal, streams: "exact", sidecars: sidecars},
		"deadline":                            {script: ignoresSignal, streams: "exact", hasDeadline: true},
		"deadline and sidecar":                {script: ignoresSignal, streams: "exact", hasDeadline: true, sidecars: sidecars},
	} {
		t.Run(name, func(t *testing.T) {
			f := newTemporaryFixture(t)
			pod, finish, expectOneSuccess := f.startStrictJob(tc.sidecars...)
			command, stderr := f.startScript(pod, tc.script, "--streams="+tc.streams)
			if tc.hasDeadline {
				// The deadline passes near the end of the command's grace period, however slow the start was.
				seconds := int(time.Since(pod.Status.StartTime.Time).Seconds()) + 28
				f.kubectl("patch", "pod", pod.Name, fmt.Sprintf(`--patch={"spec":{"activeDeadlineSeconds":%d}}`, seconds))
			}
			finish()
			f.expectExit(command, stderr, 125)
			expectOneSuccess()
		})
	}
}

func TestCommandEndsWithItsClient(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	expectStop := func(f *fixture, pod *v1.Pod) {
		killedAt := time.Now()
		f.Eventually("the end of the command", func() bool {
			pod = f.Get(pod)
			status := dynamiccontainers.FindStatus(pod, "w")
			return status != nil && status.State.Terminated != nil
		})
		f.T.Logf("the command ended %v after its client", time.Since(killedAt))
		f.ExpectUntouched(pod, "main")
	}
	t.Run("after the attach", func(t *testing.T) {
		f := newTemporaryFixture(t)
		pod, finish, expectOneSuccess := f.startStrictJob()
		command, stderr := f.startScript(pod, "echo started; sleep 3600")
		f.Must(command.Process.Kill())
		f.expectExit(command, stderr, -1)
		expectStop(f, pod)
		finish()
		expectOneSuccess()
	})
	t.Run("without a holder or a client", func(t *testing.T) {
		f := newTemporaryFixture(t)
		pod := f.Start(framework.NewPod("main"))
		container := framework.Sleeper("w")
		container.RestartPolicy = new(v1.ContainerRestartPolicyNever)
		container.Env = []v1.EnvVar{{Name: "DYNAMIC_CONTAINER_TEMPORARY", Value: "attached"}}
		_, err := dynamiccontainers.NewForConfigOrDie(f.Config).Add(t.Context(), pod, container)
		f.Must(err)
		expectStop(f, pod)
	})
	t.Run("silent command with a live client", func(t *testing.T) {
		f := newTemporaryFixture(t)
		f.expectPlugin(0, "^done\n", "run", f.Start(framework.NewPod("main")).Name, imageFlag, "--", "sh", "-c", "sleep 45; echo done")
	})
}

func TestCommandWaitsForALateClient(t *testing.T) {
	framework.SkipIfShort(t)
	f := newTemporaryFixture(t)
	if !f.HasHeldCommands() {
		t.Skip("the kubelet does not recognize the script as a holder")
	}
	pod := f.Start(framework.NewPod("main"))
	// The client is suspended before it gets the response to its addition.
	client := make(chan *os.Process, 1)
	suspend := sync.OnceFunc(func() {
		if err := (<-client).Signal(syscall.SIGSTOP); err != nil {
			t.Error(err)
		}
	})
	gateway := f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		if strings.HasSuffix(r.URL.Path, "/dynamic") && r.Method != http.MethodGet {
			server.ModifyResponse = func(*http.Response) error { suspend(); return nil }
		}
		server.ServeHTTP(w, r)
	})
	command := f.Command("kubectl-dynamic", "run", pod.Name, "w", "--server="+gateway, imageFlag, "--", "sh", "-c", "echo started >>/dev/shm/runs")
	stderr := &bytes.Buffer{}
	command.Stderr = stderr
	f.Must(command.Start())
	client <- command.Process

	f.waitFor(pod, "w", dynamiccontainers.Started)
	time.Sleep(35 * time.Second)
	f.expectRuns(pod, "")
	f.Must(command.Process.Signal(syscall.SIGCONT))
	f.expectExit(command, stderr, 0)
	f.expectRuns(pod, "started\n")
}

func TestRunUsesLogsOnlyForATerminalOnKubernetes138(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	definition := filepath.Join(t.TempDir(), "container.yaml")
	f.Must(os.WriteFile(definition, []byte("lifecycle: {postStart: {sleep: {seconds: 0}}}"), 0o600))
	args := []string{"run", pod.Name, imageFlag, "-f", definition}
	command := []string{"--", "sh", "-c", "echo started | tee -a /dev/shm/runs"}
	f.expectPlugin(125, "postStart hook.*has not started; with --streams=logs", slices.Concat(args, command)...)

	wantRuns := ""
	for _, hasPipedInput := range []bool{false, true} {
		usesLogs, want := f.exemptionWarning() != "" && !hasPipedInput, "--streams=logs"
		if usesLogs {
			want, wantRuns = "\nstarted", "started\n"
		}
		run := f.Command("kubectl-dynamic", slices.Concat(args, []string{fmt.Sprint("--stdin=", hasPipedInput)}, command)...)
		run.Stdin = strings.NewReader("input")
		terminal, err := pty.StartWithAttrs(run, nil, &syscall.SysProcAttr{})
		f.Must(err)
		output, _ := io.ReadAll(terminal)
		f.Must(terminal.Close())
		if err := run.Wait(); (err == nil) != usesLogs || !strings.Contains(string(output), want) {
			t.Errorf("hasPipedInput=%t: got error %v and the output %q, want %q", hasPipedInput, err, output, want)
		}
	}
	f.expectRuns(pod, wantRuns)
}

// expectRuns checks what the commands of the pod have appended to /dev/shm/runs.
func (f *fixture) expectRuns(pod *v1.Pod, want string) {
	f.T.Helper()
	if got := f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", "touch /dev/shm/runs; cat /dev/shm/runs"); got != want {
		f.T.Errorf("got the runs %q, want %q", got, want)
	}
}

func TestPodCompletesBeforeTheAttach(t *testing.T) {
	f := newTemporaryFixture(t)
	pod, finish, expectOneSuccess := f.startStrictJob()
	finishOnce := sync.OnceFunc(finish)
	gateway := f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		if strings.HasSuffix(r.URL.Path, "/attach") {
			finishOnce()
			unavailable(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	_, stderr, exitCode := f.plugin("", "run", pod.Name, "--server="+gateway, imageFlag, "--", "true")
	if exitCode != 125 || !strings.Contains(stderr, "the pod completed before the command started") || strings.Contains(stderr, "--streams") {
		t.Errorf("got exit code %d:\n%s", exitCode, stderr)
	}
	expectOneSuccess()
}

func TestProbesDoNotStopTheCommand(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for _, probe := range []string{"livenessProbe", "startupProbe"} {
		definition := probe + `: {exec: {command: ["false"]}, periodSeconds: 1, failureThreshold: 1}`
		stdout, stderr, exitCode := f.plugin(definition, "run", pod.Name, imageFlag, "-f", "-", "--", "sh", "-c", "trap 'exit 0' TERM; sleep 8 & wait; echo complete")
		if exitCode != 0 || stdout != "complete\n" {
			t.Errorf("%s: got exit code %d and the output %q:\n%s", probe, exitCode, stdout, stderr)
		}
	}
}

func TestStopSignalReachesTheProcessGroup(t *testing.T) {
	t.Parallel()
	for _, sharePIDs := range []bool{false, true} {
		t.Run(fmt.Sprint("sharePIDs=", sharePIDs), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := framework.NewPod("main")
			pod.Spec.TerminationGracePeriodSeconds, pod.Spec.ShareProcessNamespace = new(int64(60)), &sharePIDs
			pod = f.Start(pod)
			const tool = `touch /dev/shm/lock; trap "sleep 2; rm /dev/shm/lock; exit" TERM; sleep 1; echo started; sleep 3600 & wait`
			command, stderr := f.startScript(pod, "sh -c '"+tool+"'; echo next")
			f.Must(command.Process.Signal(syscall.SIGTERM))
			f.expectExit(command, stderr, 130)
			if files := f.kubectl("exec", pod.Name, "--container=main", "--", "ls", "/dev/shm"); files != "" {
				t.Errorf("the command has left %q", files)
			}
			f.ExpectUntouched(pod, "main")
		})
	}
}
