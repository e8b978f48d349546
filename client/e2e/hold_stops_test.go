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
	"io"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const succeedsOnSIGTERM = "trap 'exit 0' TERM; echo started; sleep 3600 & wait"

func withLongGracePeriod(pod *v1.Pod) { pod.Spec.TerminationGracePeriodSeconds = new(int64(3600)) }

func (f *fixture) expectExitWithMessage(command *exec.Cmd, stderr *bytes.Buffer, wantCode int, wantMessage string) {
	f.T.Helper()
	f.expectExit(command, stderr, wantCode)
	if !strings.Contains(stderr.String(), wantMessage) {
		f.T.Errorf("got stderr %q, want %q", stderr, wantMessage)
	}
}

func TestStopWithoutTheKubeletIsNoSuccess(t *testing.T) {
	t.Parallel()
	endpoint := os.Getenv("CLIENT_RUNTIME_ENDPOINT")
	for name, tc := range map[string]struct {
		flags      []string
		usesCRI    bool
		webSockets bool
	}{
		"runtime":    {usesCRI: true},
		"signal":     {},
		"kept":       {flags: []string{"--rm=false"}},
		"WebSockets": {webSockets: true},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.usesCRI && endpoint == "" {
				t.Skip("requires the node's runtime in CLIENT_RUNTIME_ENDPOINT")
			}
			f, pod := startHeldPod(t)
			if tc.webSockets {
				tc.flags = []string{"--server=" + f.startGateway(framework.RejectSPDY)}
			}
			command, stderr := f.startScript(pod, succeedsOnSIGTERM, tc.flags...)
			if tc.usesCRI {
				_, id, _ := strings.Cut(dynamiccontainers.FindStatus(f.Get(pod), "w").ContainerID, "://")
				crictl := filepath.Join(os.Getenv("GO_OUT"), "crictl")
				f.Must(exec.CommandContext(t.Context(), crictl, "--config=/dev/null", "--runtime-endpoint="+endpoint, "stop", "--timeout=60", id).Run())
			} else {
				// The container's exit can kill this command too.
				_ = f.Command("kubectl", "exec", pod.Name, "--container=w", "--", "kill", "1").Run()
			}
			f.expectExitWithMessage(command, stderr, 125, "the command was stopped by a signal")
		})
	}
}

func TestTimeLimitNeedsNoClient(t *testing.T) {
	f, pod := startHeldPod(t)
	command, stderr := f.startScript(pod, "trap 'touch /dev/shm/stopped; exit 0' TERM; echo started; sleep 3600 & wait", "--time-limit=5s")
	f.Must(command.Process.Signal(syscall.SIGSTOP))
	// The container outlives the command, until the client has all output.
	f.Eventually("the stop of the command", func() bool {
		return f.kubectl("exec", pod.Name, "--container=main", "--", "ls", "/dev/shm") != ""
	})
	f.Must(command.Process.Signal(syscall.SIGCONT))
	f.expectExitWithMessage(command, stderr, 124, "container w was stopped: the command exceeded its time limit of 5s")
	f.expectContainers(pod, "main")
}

func TestCommandThatEndsInTimeHasItsOwnResult(t *testing.T) {
	t.Parallel()
	// This outlasts the limit, the grace period and the client's backstop.
	const absence = 17 * time.Second
	t.Run("suspended client", func(t *testing.T) {
		f, pod := startHeldPod(t)
		command, stderr := f.startScript(pod, "echo started; sleep 1; exit 7", "--time-limit=5s")
		f.Must(command.Process.Signal(syscall.SIGSTOP))
		time.Sleep(absence)
		f.Must(command.Process.Signal(syscall.SIGCONT))
		f.expectExit(command, stderr, 7)
	})
	t.Run("slow reader", func(t *testing.T) {
		f, pod := startHeldPod(t)
		// The filter's output exceeds the relay's buffers on both sides.
		cmd := shellCommand(`exec > >(exec awk '{ printf "%-39999s\n", $0 }'); seq 100`)
		var stdout countingWriter
		cmd.Stdout, cmd.TimeLimit = &stallingWriter{&stdout, absence}, 5*time.Second
		if _, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), pod, cmd); err != nil || stdout.bytes != 4e6 {
			t.Errorf("got %d bytes and error %v", stdout.bytes, err)
		}
	})
}

// denyRemovals answers as a webhook can, and passes any other request to the next rule.
func denyRemovals(next framework.GatewayRule) framework.GatewayRule {
	return func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		if r.Method == http.MethodPatch {
			body, _ := io.ReadAll(r.Body)
			if bytes.Contains(body, []byte(`"$patch":"delete"`)) {
				http.Error(w, "denied", http.StatusForbidden)
				return
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		next(w, r, server)
	}
}

func TestTimeLimitNeedsNoAdmission(t *testing.T) {
	f, pod := startHeldPod(t, withLongGracePeriod)
	gateway := f.startGateway(denyRemovals(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) { server.ServeHTTP(w, r) }))
	command, stderr := f.startScript(pod, succeedsOnSIGTERM, "--time-limit=2s", "--server="+gateway)
	f.expectExitWithMessage(command, stderr, 124, "container w was stopped")
	if status := dynamiccontainers.FindStatus(f.Get(pod), "w"); status.State.Terminated == nil {
		t.Errorf("got the state %v", status.State)
	}
}

// Without kubelet-hold, only a removal stops the command.
func TestRunDoesNotClaimAStopThatItHasNotSeen(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	command, stderr := f.startScript(pod, succeedsOnSIGTERM, "--time-limit=2s", "--server="+f.startGateway(denyRemovals(rejectHoldWord)))
	f.expectExitWithMessage(command, stderr, 124, "container w may still be running: the command exceeded its time limit")
}

func TestTimeLimitIgnoresTheStopSignalOfTheImage(t *testing.T) {
	f, pod := startHeldPod(t, withLongGracePeriod)
	image := startRegistry(f, "").pushFiles("winch", f.hostFiles("busybox"), map[string]any{"StopSignal": "SIGWINCH"})
	stdout, stderr, exitCode := f.plugin("", "run", pod.Name, "--image="+image, "--time-limit=2s", "--", "busybox", "sh", "-c", "busybox sleep 20; echo committed")
	if stdout != "" || exitCode != 124 {
		t.Errorf("got exit code %d and the output %q:\n%s", exitCode, stdout, stderr)
	}
}

func TestTimeLimitRunsNoPreStopHook(t *testing.T) {
	f, pod := startHeldPod(t, withLongGracePeriod)
	const definition = "lifecycle: {preStop: {exec: {command: [sh, -c, echo hook >>/dev/shm/runs]}}}"
	if _, stderr, exitCode := f.plugin(definition, "run", pod.Name, imageFlag, "-f", "-", "--time-limit=1s", "--", "sleep", "3600"); exitCode != 124 {
		t.Errorf("got exit code %d:\n%s", exitCode, stderr)
	}
	f.expectRuns(pod, "")
}

func TestTimeLimitInATerminal(t *testing.T) {
	f, pod := startHeldPod(t)
	session := f.startTerminal(pod, imageFlag, "--time-limit=3s", "--", "sh")
	output, _ := io.ReadAll(session.output)
	f.expectExit(session.command, bytes.NewBuffer(output), 124)
	if bytes.ContainsAny(output, "\x02\x03\x06") {
		t.Errorf("the output %q has characters of the protocol", output)
	}
}
