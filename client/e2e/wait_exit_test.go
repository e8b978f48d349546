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
	"net/http"
	"net/http/httputil"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// migration counts its runs, and exits with 3 after the test has created a file.
const migration = "echo run >>/dev/shm/runs; until [ -e /dev/shm/done ]; do sleep 0.1; done; exit 3"

func TestAddWaitsForTheExit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	add := func(name string, command ...string) []string {
		return append([]string{"add", pod.Name, name, imageFlag, "--wait=exit", "--"}, command...)
	}
	f.expectPlugin(125, "implies --restart=Never", "add", pod.Name, "w", imageFlag, "--wait=exit", "--restart=Always", "--", "true")
	f.expectPlugin(125, "container main already exists.*use another name\n$", add("main", "true")...)
	f.expectContainers(pod, "main")
	f.expectPlugin(0, "container good completed", add("good", "true")...)
	f.expectPlugin(7, "exited with code 7.*kubectl logs", add("bad", "sh", "-c", "exit 7")...)
	f.expectPlugin(127, "/missing.*the task was removed\n", add("missing", "/missing")...)
	f.expectContainers(pod, "main", "good", "bad")
}

func TestWaitChangesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for _, tc := range []struct {
		name, wantOutput string
		definition       []string
		wantExitCode     int
	}{
		{"good", "container good completed", []string{imageFlag, "--", "true"}, 0},
		{"bad", "exited with code 7", []string{imageFlag, "--", "sh", "-c", "exit 7"}, 7},
		{"missing", "/missing", []string{imageFlag, "--", "/missing"}, 127},
		{"no-image", "the task is still in the pod", []string{"--image=" + framework.MissingImage}, 125},
	} {
		f.expectPlugin(0, "added", append([]string{"add", pod.Name, tc.name, "--restart=Never"}, tc.definition...)...)
		generation := f.Get(pod).Generation
		for range 2 {
			f.expectPlugin(tc.wantExitCode, tc.wantOutput, "wait", pod.Name, tc.name)
		}
		if f.Get(pod).Generation != generation {
			t.Errorf("the wait for %s has updated the pod", tc.name)
		}
	}
	f.expectPlugin(125, "can restart", "wait", pod.Name, "main")
	f.expectPlugin(125, "valid names: main, good", "wait", pod.Name, "typo")
	f.expectPlugin(125, "not found", "wait", "typo", "good")
	f.expectPlugin(125, "expected a pod and a container name", "wait", pod.Name)
	f.expectPlugin(125, "unknown flag", "wait", pod.Name, "good", "--for=exit")
	f.expectPlugin(0, "removed", "remove", pod.Name, "good")
	f.expectPlugin(125, "was removed from pod", "wait", pod.Name, "good")
}

// The status of a command that was stopped from outside can have the exit code 0.
func TestWaitRejectsAHeldCommand(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	if !f.HasHeldCommands() {
		t.Skip("requires kubelet-hold")
	}
	pod := f.Start(framework.NewPod("main"))
	f.expectPlugin(125, "stopped", "run", pod.Name, "w", imageFlag, "--rm=false", "--", "sh", "-c", "trap 'exit 0' TERM; kill 1; sleep 60 & wait")

	f.expectPlugin(125, `belongs to "kubectl dynamic run"`, "wait", pod.Name, "w")
}

func TestWaitResumesAnInterruptedAdd(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pods := f.deploy(2, framework.NewPod("main"), nil)
	// Use the pod that the plugin would not choose.
	pod := &pods[0]
	if _, stderr, _ := f.plugin("", "list", "deployment/web"); strings.Contains(stderr, pod.Name) {
		pod = &pods[1]
	}
	add := func(target string) []string {
		return []string{"add", target, "w", imageFlag, "--wait=exit", "--", "sh", "-c", migration}
	}
	f.expectPlugin(125, "no pod of deployment/web has", "wait", "deployment/web", "w")
	var stderr bytes.Buffer
	command := f.Command("kubectl-dynamic", add(pod.Name)...)
	command.Stderr = &stderr
	f.Must(command.Start())
	f.waitFor(pod, "w", dynamiccontainers.Started)
	f.Must(command.Process.Signal(os.Interrupt))
	f.expectExit(command, &stderr, 130)
	advice := "kubectl dynamic wait " + pod.Name + " w"
	if !strings.Contains(stderr.String(), advice) {
		t.Errorf("the interrupted command does not advise %q:\n%s", advice, &stderr)
	}

	f.expectPlugin(125, "already exists.*\n.*"+advice, add("deployment/web")...)
	f.expectPlugin(125, "timed out.*\n.*"+advice, "wait", "deployment/web", "w", "--timeout=1s")
	f.kubectl("exec", pod.Name, "-c", "main", "--", "touch", "/dev/shm/done")
	f.expectPlugin(3, "exited with code 3", "wait", "deployment/web", "w")
	f.expectRuns(pod, "run\n")
	f.expectReplicasWith("w", 1)
}

// The gateway fails as an API server that restarts: it cuts the watch, is unavailable, and then
// denies requests until it has loaded its roles.
func TestWaitForTheExitSurvivesAnOutage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	uptime, crash := context.WithCancel(t.Context())
	defer crash()
	var failures atomic.Int32
	var isWatching, isBack atomic.Bool
	server := f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		switch {
		case isBack.Load():
			server.ServeHTTP(w, r)
		case uptime.Err() == nil:
			ctx, cancel := context.WithCancel(r.Context())
			defer cancel()
			defer context.AfterFunc(uptime, cancel)()
			isWatching.Store(r.URL.Query().Has("watch"))
			server.ServeHTTP(w, r.WithContext(ctx))
		case failures.Add(1) < 3:
			unavailable(w, r, server)
		default:
			http.Error(w, `User "u" cannot watch resource "pods"`, http.StatusForbidden)
		}
	})
	var stderr bytes.Buffer
	command := f.Command("kubectl-dynamic", "add", pod.Name, "w", "--server="+server, imageFlag, "--wait=exit", "--", "sh", "-c", migration)
	command.Stderr = &stderr
	f.Must(command.Start())
	f.waitFor(pod, "w", dynamiccontainers.Started)
	f.Eventually("the watch", isWatching.Load)
	crash()
	f.kubectl("exec", pod.Name, "-c", "main", "--", "touch", "/dev/shm/done")
	f.Eventually("failed requests", func() bool { return failures.Load() > 4 })
	isBack.Store(true)
	f.expectExit(command, &stderr, 3)
}
