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

// Package e2e tests the integrations against the cluster that CLIENT_KUBECONFIG names.
package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	authenticationv1 "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// buildMCPServer builds the server once, and returns the path of the binary.
var buildMCPServer = sync.OnceValues(func() (string, error) {
	path := filepath.Join(os.Getenv("GO_OUT"), "mcp")
	if output, err := exec.Command("go", "build", "-o", path, "../mcp").CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	return path, nil
})

// agent is a client of an MCP server that has only the permissions in pool.yaml.
type agent struct {
	*framework.Fixture
	session *mcp.ClientSession
	server  *exec.Cmd
	// progress counts the notifications with progressToken.
	progress atomic.Int32
}

type arguments = map[string]any

type toolOutput struct {
	Text              string
	Base64, Truncated bool
}

const (
	noExitCode    = -1
	progressToken = "token"
)

// toolResult has the fields of all results.
type toolResult struct {
	toolOutput
	Workspace, Process, Reason, Note string
	Stdout, Stderr, Output           toolOutput
	ExitCode, NextOffset             int
}

func newMCPFixture(t testing.TB) *framework.Fixture {
	f := framework.New(t)
	if output, err := f.Command("kubectl", "apply", "-f", "../mcp/pool.yaml").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return f
}

func startAgent(f *framework.Fixture, flags ...string) *agent {
	return startAgentFor(f, nil, flags...)
}

// startAgentFor connects the server to the given address of the cluster, unless that is nil.
func startAgentFor(f *framework.Fixture, cluster *clientcmdapi.Cluster, flags ...string) *agent {
	binary, err := buildMCPServer()
	f.Must(err)
	token, err := f.Client.CoreV1().ServiceAccounts(f.Namespace).CreateToken(f.T.Context(), "mcp", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	f.Must(err)
	config, err := clientcmd.LoadFromFile(os.Getenv("CLIENT_KUBECONFIG"))
	f.Must(err)
	f.Must(clientcmd.ResolveLocalPaths(config))
	current := config.Contexts[config.CurrentContext]
	current.Namespace = f.Namespace
	if cluster != nil {
		config.Clusters[current.Cluster] = cluster
	}
	config.AuthInfos[current.AuthInfo] = &clientcmdapi.AuthInfo{Token: token.Status.Token}
	kubeconfig := filepath.Join(f.T.TempDir(), "kubeconfig")
	f.Must(clientcmd.WriteToFile(*config, kubeconfig))

	a := &agent{Fixture: f, server: exec.Command(binary, append(flags, "--image="+framework.Busybox, "--image="+framework.Pause)...)}
	a.server.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	a.server.Stderr = f.T.Output()
	options := &mcp.ClientOptions{ProgressNotificationHandler: func(_ context.Context, request *mcp.ProgressNotificationClientRequest) {
		if request.Params.ProgressToken != progressToken {
			f.T.Errorf("got progress for the token %v", request.Params.ProgressToken)
		}
		a.progress.Add(1)
	}}
	a.session, err = mcp.NewClient(&mcp.Implementation{Name: "test"}, options).Connect(f.T.Context(), &mcp.CommandTransport{Command: a.server}, nil)
	f.Must(err)
	f.T.Cleanup(func() { _ = a.session.Close() })
	return a
}

func (a *agent) try(ctx context.Context, tool string, args arguments) (r toolResult, err error) {
	response, err := a.session.CallTool(ctx, &mcp.CallToolParams{Name: tool, Arguments: args})
	if err != nil {
		return r, err
	}
	text := response.Content[0].(*mcp.TextContent).Text
	if response.IsError {
		return r, errors.New(text)
	}
	r.ExitCode = noExitCode
	err = json.Unmarshal([]byte(text), &r)
	return r, err
}

func (a *agent) call(tool string, args arguments) toolResult {
	a.T.Helper()
	r, err := a.try(a.T.Context(), tool, args)
	a.Must(err)
	return r
}

// createWorkspace returns the ID of a new workspace, and its pod.
func (a *agent) createWorkspace() (string, *v1.Pod) {
	id := a.call("create_workspace", arguments{}).Workspace
	name, _, _ := strings.Cut(id, "/")
	return id, a.Get(&v1.Pod{Name: name})
}

func shell(workspace, script string) arguments {
	return arguments{"workspace": workspace, "command": []string{"sh", "-c", script}}
}

func with(args arguments, key string, value any) arguments {
	args[key] = value
	return args
}

// waitForNoCommands waits until no container other than the idle one is in the spec or running.
func (a *agent) waitForNoCommands(pod *v1.Pod) {
	a.T.Helper()
	a.Eventually("the removal of all commands", func() bool {
		current := a.Get(pod)
		return len(current.Spec.Containers) == 1 && current.Status.ObservedGeneration == current.Generation &&
			!slices.ContainsFunc(current.Status.ContainerStatuses, func(s v1.ContainerStatus) bool {
				return dynamiccontainers.StateOf(current, &s) == dynamiccontainers.StateRemoving
			})
	})
}

func TestMCPTools(t *testing.T) {
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, pod := a.createWorkspace()

	a.call("write_file", arguments{"workspace": id, "path": "a dir/it's $HOME", "text": "AP8=", "base64": true})
	if got := a.call("read_file", arguments{"workspace": id, "path": "a dir/it's $HOME"}); got.toolOutput != (toolOutput{Text: "AP8=", Base64: true}) {
		t.Errorf("read %+v", got.toolOutput)
	}
	for script, want := range map[string]string{
		"ls; echo err >&2; exit 7":                                   `7 Error "a dir\n" "err\n"`,
		"echo '$$ $(HOSTNAME)'; id -u":                               `0 Completed "$$ $(HOSTNAME)\n65532\n" ""`,
		"kill -9 $$; echo survived":                                  `137 Error "" ""`,
		"sleep 600 & touch /tmp/a && ! touch /var/tmp/a 2>/dev/null": `0 Completed "" ""`,
		"test ! -e /var/run/secrets":                                 `0 Completed "" ""`,
		"exec dd if=/dev/zero of=/dev/null bs=200M count=1":          `137 `,
	} {
		r := a.call("run_command", shell(id, script))
		if got := fmt.Sprintf("%d %s %q %q", r.ExitCode, r.Reason, r.Stdout.Text, r.Stderr.Text); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", script, got, want)
		}
	}
	if r := a.call("run_command", with(shell(id, "dd if=/dev/zero of=/dev/null bs=200M count=1"), "memory", "300Mi")); r.ExitCode != 0 {
		t.Errorf("got %+v, want success with a larger limit", r)
	}
	if r := a.call("run_command", shell(id, "echo first; head -c 5000000 /dev/zero; echo; echo FAILED")).Stdout; !r.Truncated || !regexp.MustCompile(`(?s)^first\n.* bytes omitted.*\nFAILED\n$`).MatchString(r.Text) {
		t.Errorf("got %d bytes, want the beginning and the end", len(r.Text))
	}
	if r := a.call("run_command", with(shell(id, "trap '' TERM; echo partial; sleep 601"), "timeoutSeconds", 5)); r.Reason != "TimedOut" || r.ExitCode != noExitCode || r.Stdout.Text != "partial\n" {
		t.Errorf("got %+v, want a timeout", r)
	}
	if r := a.call("run_command", arguments{"workspace": id, "command": []string{"pidof", "sleep"}}); r.ExitCode != 1 {
		t.Errorf("got %+v, want no process of an earlier command", r)
	}
	withoutShell := with(shell(id, "true"), "image", framework.Pause)
	if !a.HasHeldCommands() {
		if _, err := a.try(t.Context(), "run_command", withoutShell); err == nil || !strings.Contains(err.Error(), "/bin/sh") {
			t.Errorf("got error %v, want one that names the script's shell", err)
		}
	} else if r := a.call("run_command", withoutShell); r.ExitCode != 127 || r.Note != "" {
		t.Errorf("got %+v, want the exit code of a missing program in an image without a shell", r)
	}
	if r := a.call("run_command", shell(id, "sleep 602 & echo out")); r.Stdout.Text != "out\n" || !strings.Contains(r.Note, "start_process") {
		t.Errorf("got %+v, want a note about the killed process", r)
	}

	for _, tc := range []struct {
		tool, want string
		args       arguments
	}{
		{"run_command", `"other" is not allowed`, with(shell(id, "true"), "image", "other")},
		{"run_command", "is reserved", arguments{"workspace": id, "command": []string{"/dev/kubelet-hold", "true"}}},
		{"run_command", "memory: ", with(shell(id, "true"), "memory", "lots")},
		{"run_command", "memory: ", with(shell(id, "true"), "memory", "1e-99999999")},
		{"write_file", "NUL", arguments{"workspace": id, "path": "a\x00b", "text": ""}},
		{"write_file", "newline", arguments{"workspace": id, "path": "a\n", "text": ""}},
		{"run_command", "env: ", with(shell(id, "true"), "env", arguments{"a.b": "1"})},
		{"write_file", "directory", arguments{"workspace": id, "path": "a dir", "text": ""}},
		{"run_command", "pod limits", with(shell(id, "true"), "memory", "1Gi")},
		{"run_command", "does not exist", shell(pod.Name, "true")},
		{"read_file", "No such file", arguments{"workspace": id, "path": "missing"}},
		{"read_file", "path: ", arguments{"workspace": id, "path": "../etc/passwd"}},
	} {
		if _, err := a.try(t.Context(), tc.tool, tc.args); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s %v: got error %v, want %q", tc.tool, tc.args, err, tc.want)
		}
	}
	a.waitForNoCommands(pod)

	other, _ := a.createWorkspace()
	if r := a.call("run_command", shell(other, "ls")); r.Stdout.Text != "" {
		t.Errorf("a new workspace has the files %q", r.Stdout.Text)
	}
	a.call("release_workspace", arguments{"workspace": id})
	a.Eventually("the deletion of the workspace", func() bool { return len(a.List("workspace=claimed")) == 1 })
}

func TestMCPFiles(t *testing.T) {
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, _ := a.createWorkspace()
	expectOutput := func(args arguments, want string) {
		t.Helper()
		if r := a.call("run_command", args); r.Stdout.Text+r.Stderr.Text != want {
			t.Errorf("%v: got %+v, want the output %q", args["command"], r, want)
		}
	}

	expectOutput(shell(id, "echo setting >~/.config; mkdir bin; touch bin/script; chmod 750 bin/script; ln -s bin/script link; seq 20000 >large"), "")
	a.call("write_file", arguments{"workspace": id, "path": "/workspace/link", "text": "#!/bin/sh\necho \"$PWD $A\"; cat ~/.config\n"})
	a.call("write_file", arguments{"workspace": id, "path": "new", "text": ""})
	if r := a.call("read_file", arguments{"workspace": id, "path": "~/.config"}); r.Text != "setting\n" {
		t.Errorf("read %+v from the home directory", r)
	}
	expectOutput(shell(id, "stat -c '%a %F' bin/script link new"), "750 regular file\n777 symbolic link\n644 regular empty file\n")
	expectOutput(arguments{"workspace": id, "command": []string{"./script"}, "directory": "bin", "env": arguments{"A": "pa$$word"}}, "/workspace/bin pa$$word\nsetting\n")
	if r := a.call("run_command", with(shell(id, "echo ran"), "directory", "missing")); r.ExitCode != 125 || !strings.Contains(r.Stderr.Text, "missing") {
		t.Errorf("in a missing directory, got %+v", r)
	}

	first := a.call("read_file", arguments{"workspace": id, "path": "/workspace/large"})
	rest := a.call("read_file", arguments{"workspace": id, "path": "large", "offset": first.NextOffset})
	if text := first.Text + rest.Text; !first.Truncated || rest.Truncated || len(text) != 108894 || !strings.HasSuffix(text, "\n20000\n") {
		t.Errorf("read %d and %d bytes", len(first.Text), len(rest.Text))
	}
	if r := a.call("read_file", arguments{"workspace": id, "path": "large", "offset": 2, "length": 4}); r.Text != "2\n3\n" || r.NextOffset != 6 {
		t.Errorf("read %+v", r)
	}
}

func TestMCPProcesses(t *testing.T) {
	t.Parallel()
	a := startAgent(newMCPFixture(t))
	id, pod := a.createWorkspace()
	tools, err := a.session.ListTools(t.Context(), nil)
	a.Must(err)
	if !slices.ContainsFunc(tools.Tools, func(tool *mcp.Tool) bool {
		return tool.Name == "run_command" && strings.Contains(tool.Description, "in the background is killed, so use start_process")
	}) {
		t.Error("run_command does not explain background processes")
	}

	server := a.call("start_process", shell(id, "trap 'echo stopping; exit 4' TERM; echo '$$' >index.html; httpd -f -p 8080 & echo started; wait"))
	ref := arguments{"workspace": id, "process": server.Process}
	if r := a.call("run_command", shell(id, "until wget -qO- localhost:8080; do sleep 0.1; done")); r.Stdout.Text != "$$\n" {
		t.Errorf("the server answered %+v", r)
	}
	if r := a.call("read_process", ref); r.Reason != "Running" || r.Output.Text != "started\n" {
		t.Errorf("read %+v", r)
	}
	if r := a.call("stop_process", ref); r.ExitCode != 4 || r.Output.Text != "started\nstopping\n" {
		t.Errorf("stopped %+v", r)
	}

	for _, tc := range []struct {
		tool, want string
		args       arguments
	}{
		{"read_process", "does not exist", ref},
		{"stop_process", "does not exist", arguments{"workspace": id, "process": "idle"}},
		{"start_process", `"other" is not allowed`, with(shell(id, "true"), "image", "other")},
		{"start_process", "/missing", arguments{"workspace": id, "command": []string{"/missing"}}},
	} {
		if _, err := a.try(t.Context(), tc.tool, tc.args); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s %v: got error %v, want %q", tc.tool, tc.args, err, tc.want)
		}
	}
	a.waitForNoCommands(pod)
}

// Every tenth call is canceled, either while its container starts or while it runs.
func TestMCPConcurrentCalls(t *testing.T) {
	t.Parallel()
	calls := 200
	if testing.Short() {
		calls = 40
	}
	a := startAgent(newMCPFixture(t))
	id, pod := a.createWorkspace()
	// The duration identifies the processes of this test.
	sleep := fmt.Sprint("sleep ", 1_000_000+rand.N(1_000_000))
	var wg sync.WaitGroup
	for worker := range 4 {
		wg.Go(func() {
			for i := worker; i < calls; i += 4 {
				if i%10 == 9 {
					ctx, cancel := context.WithTimeout(t.Context(), rand.N(time.Second))
					if _, err := a.try(ctx, "run_command", shell(id, sleep)); !errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("call %d: got %v, want a cancellation", i, err)
					}
					cancel()
				} else if r, err := a.try(t.Context(), "run_command", shell(id, fmt.Sprintf("echo %d; exit %d", i, i))); err != nil || r.ExitCode != i || r.Stdout.Text != fmt.Sprintln(i) {
					t.Errorf("call %d: got %+v and error %v", i, r, err)
				}
			}
		})
	}
	wg.Wait()
	a.waitForNoCommands(pod)
	// The processes of a local node are visible here.
	commands, err := filepath.Glob("/proc/[0-9]*/cmdline")
	a.Must(err)
	for _, path := range commands {
		if data, _ := os.ReadFile(path); strings.Contains(strings.ReplaceAll(string(data), "\x00", " "), sleep) {
			t.Errorf("%s is left: %q", path, data)
		}
	}
	a.call("release_workspace", arguments{"workspace": id})
	a.Eventually("the deletion of the workspace", func() bool { return len(a.List("workspace=claimed")) == 0 })
}

func TestMCPServerIsKilled(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	const expireAfter = 10 * time.Second
	f := newMCPFixture(t)
	first := startAgent(f, "--expire-after="+expireAfter.String())
	id, pod := first.createWorkspace()
	go func() { _, _ = first.try(t.Context(), "run_command", shell(id, "echo data >file; sleep 600")) }()
	// A running command keeps its workspace from expiring.
	time.Sleep(2 * expireAfter)
	second := startAgent(f, "--expire-after="+expireAfter.String())
	f.Must(first.server.Process.Kill())

	if r := second.call("read_file", arguments{"workspace": id, "path": "file"}); r.Text != "data\n" {
		t.Errorf("another server read %q", r.Text)
	}
	if containers := framework.ContainerNames(f.Get(pod)); len(containers) != 2 {
		t.Errorf("got containers %v, want the idle one and the command of the killed server", containers)
	}
	f.Eventually("the expiry of the workspace", func() bool { return len(f.List("workspace=claimed")) == 0 })
}
