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
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// clusterWithClock returns a proxy for the API server, whose clock differs from the local one.
func clusterWithClock(f *framework.Fixture, now func() time.Time) *clientcmdapi.Cluster {
	target, err := url.Parse(f.Config.Host)
	f.Must(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(rest.AnonymousClientConfig(f.Config))
	f.Must(err)
	proxy.ModifyResponse = func(response *http.Response) error {
		response.Header.Set("Date", now().UTC().Format(http.TimeFormat))
		return nil
	}
	server := httptest.NewTLSServer(proxy)
	f.T.Cleanup(server.Close)
	return &clientcmdapi.Cluster{Server: server.URL, InsecureSkipTLSVerify: true}
}

func TestMCPServerWhoseClockIsAhead(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	const annotation = "workspace-expiry"
	f := newMCPFixture(t)
	now := func() time.Time { return time.Now().Add(-20 * time.Minute) }
	cluster := clusterWithClock(f, now)
	first := startAgentFor(f, cluster)
	_, live := first.createWorkspace()
	_, expired := first.createWorkspace()
	expiry, err := time.Parse(time.RFC3339, live.Annotations[annotation])
	f.Must(err)
	if remaining := expiry.Sub(now()); remaining > 15*time.Minute || remaining < 10*time.Minute {
		t.Errorf("by the API server's clock, the workspace expires in %v, want 15 minutes", remaining)
	}
	f.Must(first.session.Close())

	// These are the expiries that a server with a correct clock would have set.
	for pod, remaining := range map[*v1.Pod]time.Duration{live: 15 * time.Minute, expired: 10 * time.Second} {
		patch := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: %q}}}`, annotation, now().Add(remaining).Format(time.RFC3339))
		_, err := f.Pods.Patch(t.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		f.Must(err)
	}
	startAgentFor(f, cluster, "--expire-after=3s")
	f.Eventually("the deletion of the expired workspace", func() bool { return len(f.List("workspace=claimed")) < 2 })
	if pods := f.List("workspace=claimed"); len(pods) != 1 || pods[0].Name != live.Name || pods[0].DeletionTimestamp != nil {
		t.Error("the server has deleted a live workspace")
	}
}

func TestMCPDefaultTimeoutAndProgress(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, _ := a.createWorkspace()
	a.call("run_command", shell(id, "sleep 6"))
	if count := a.progress.Load(); count != 0 {
		t.Errorf("got %d notifications without a progress token", count)
	}

	// The TypeScript SDK cancels a call after one minute. Even for a command that ignores SIGTERM,
	// the default timeout must therefore give its result before a timeout of one minute does.
	results := make(chan string, 2)
	call := func(name string, params *mcp.CallToolParams) {
		response, err := a.session.CallTool(t.Context(), params)
		if err != nil {
			name += ": " + err.Error()
		} else if text := response.Content[0].(*mcp.TextContent).Text; !strings.Contains(text, `"TimedOut"`) {
			name += ": " + text
		}
		results <- name
	}
	params := &mcp.CallToolParams{Name: "run_command", Arguments: shell(id, "trap '' TERM; touch started; sleep 600")}
	params.SetProgressToken(progressToken)
	go call("default timeout", params)
	a.Eventually("the start of the command", func() bool {
		_, err := a.try(t.Context(), "read_file", arguments{"workspace": id, "path": "started"})
		return err == nil
	})
	go call("timeout of one minute", &mcp.CallToolParams{Name: "run_command", Arguments: with(shell(id, "sleep 600"), "timeoutSeconds", 60)})

	first := <-results
	var events []string
	if a.progress.Load() > 0 {
		events = append(events, "progress")
	}
	events = append(events, first, <-results)
	if diff := cmp.Diff([]string{"progress", "default timeout", "timeout of one minute"}, events); diff != "" {
		t.Errorf("unexpected events (-want +got):\n%s", diff)
	}
}

func TestMCPAnnotations(t *testing.T) {
	t.Parallel()
	tools, err := startAgent(newMCPFixture(t)).session.ListTools(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string][]string{}
	for _, tool := range tools.Tools {
		hints := tool.Annotations
		if hints == nil {
			t.Fatalf("%s has no annotations", tool.Name)
		}
		for hint, applies := range map[string]bool{
			"readOnly":    hints.ReadOnlyHint,
			"destructive": !hints.ReadOnlyHint && (hints.DestructiveHint == nil || *hints.DestructiveHint),
			"openWorld":   hints.OpenWorldHint == nil || *hints.OpenWorldHint,
		} {
			if applies {
				got[hint] = append(got[hint], tool.Name)
				slices.Sort(got[hint])
			}
		}
	}
	want := map[string][]string{
		"readOnly":    {"read_file", "read_process"},
		"destructive": {"release_workspace", "run_command", "start_process", "stop_process", "write_file"},
		"openWorld":   {"run_command", "start_process"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("unexpected annotations (-want +got):\n%s", diff)
	}
}

func TestMCPProcessWithRotatedLog(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, _ := a.createWorkspace()
	// The kubelet rotates a log of more than 10Mi.
	const script = "seq 300; until [ -e flood ]; do sleep 0.1; done; head -c 11000000 /dev/zero | tr '\\0' x; echo; sleep 600"
	ref := arguments{"workspace": id, "process": a.call("start_process", shell(id, script)).Process}
	var r toolResult
	a.Eventually("the first output", func() bool { r = a.call("read_process", ref); return strings.HasSuffix(r.Output.Text, "\n300\n") })
	if r.Note != "" || r.Output.Truncated {
		t.Errorf("before the rotation, got %+v", r)
	}

	a.call("write_file", arguments{"workspace": id, "path": "flood", "text": ""})
	a.Eventually("the rotation", func() bool {
		r = a.call("read_process", ref)
		return r.Note != "" || r.Output.Text == ""
	})
	if !strings.Contains(r.Note, "rotated") || !r.Output.Truncated {
		t.Errorf("after the rotation, got %+v", r)
	}
}

func TestMCPDropsReservedVariables(t *testing.T) {
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, pod := a.createWorkspace()
	env := arguments{"DYNAMIC_CONTAINER_TEMPORARY": "attached", "DYNAMIC_CONTAINER_OTHER": "1"}
	if r := a.call("run_command", with(shell(id, "env | grep DYNAMIC_CONTAINER_OTHER"), "env", env)); r.ExitCode != 1 {
		t.Errorf("got %+v, want a command without the variable", r)
	}
	// As a temporary container, the process would have no log, and would stop after 30 seconds.
	process := a.call("start_process", with(shell(id, "sleep 600"), "env", env)).Process
	for _, variable := range dynamiccontainers.FindContainer(a.Get(pod).Spec.Containers, process).Env {
		if env[variable.Name] != nil {
			t.Errorf("the process has %s", variable.Name)
		}
	}
}

func TestMCPExplainsWhyACommandHasNoResult(t *testing.T) {
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	if !a.HasHeldCommands() {
		t.Skip("requires kubelet-hold")
	}
	id, _ := a.createWorkspace()
	r := a.call("run_command", with(shell(id, "echo out; echo x | sleep 600 &"), "timeoutSeconds", 13))
	if r.Reason != "TimedOut" || r.Stdout.Text != "out\n" || !strings.Contains(r.Note, "had exited") {
		t.Errorf("got %+v, want a timeout with a note about the background process", r)
	}
	_, err := a.try(t.Context(), "run_command", shell(id, "trap 'exit 0' TERM; kill $PPID; sleep 600 & wait"))
	if err == nil || !strings.Contains(err.Error(), "stopped by a signal") {
		t.Errorf("got error %v, want the report of a stop", err)
	}
}
