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
	"os"
	"regexp"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

const imageFlag = "--image=" + framework.Busybox

// progressPattern matches a line that the plugin prints if the node or the API server is slow.
// Kubernetes 1.38 adds a message to the reason Unallocated.
const progressPattern = `waiting for container \S+ (no status reported yet|Unallocated(: .*)?|ContainerCreating|PullingImage)\r?\n`

func TestRun(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for name, tc := range map[string]struct {
		args         []string
		stdin        string
		wantOutput   string
		wantError    string // A regular expression.
		wantExitCode int
	}{
		"command fails":                {args: []string{imageFlag, "--", "sh", "-c", "echo out; sleep 1; echo err >&2; exit 7"}, wantOutput: "out\n", wantError: "^err\n", wantExitCode: 7},
		"command exits immediately":    {args: []string{imageFlag, "--", "true"}},
		"command is slow":              {args: []string{imageFlag, "--", "sh", "-c", "for i in 1 2 3; do echo $i; sleep 1; done"}, wantOutput: "1\n2\n3\n"},
		"command reads stdin":          {args: []string{imageFlag, "-i", "--", "sh", "-c", "echo before; cat"}, stdin: "some\ninput\n", wantOutput: "before\nsome\ninput\n"},
		"-it without a terminal":       {args: []string{imageFlag, "-it", "--", "sh"}, stdin: "echo out\n", wantOutput: "out\n"},
		"command does not exist":       {args: []string{imageFlag, "--", "/no/such/command"}, wantError: "/no/such/command", wantExitCode: 127},
		"image does not exist":         {args: []string{"--image=" + framework.MissingImage, "--", "true"}, wantError: "ErrImagePull|ImagePullBackOff", wantExitCode: 125},
		"command is not executable":    {args: []string{imageFlag, "--", "/etc/hosts"}, wantExitCode: 126},
		"unknown flag":                 {args: []string{"--missing"}, wantError: "unknown flag", wantExitCode: 125},
		"output is exact":              {args: []string{imageFlag, "--", "printf", `a\r\nb\r\n\377`}, wantOutput: "a\r\nb\r\n\xff", wantError: "^$"},
		"arguments arrive as typed":    {args: []string{imageFlag, "--env=A=$$ $(HOSTNAME)", "--", "sh", "-c", `echo "$A" "$0"`, "$$ $(A)"}, wantOutput: "$$ $(HOSTNAME) $$ $(A)\n"},
		"output from the logs":         {args: []string{imageFlag, "--streams=logs", "--", "sh", "-c", "echo err >&2; exit 7"}, wantOutput: "err\n", wantExitCode: 7},
		"logs, command does not exist": {args: []string{imageFlag, "--streams=logs", "--", "/no/such/command"}, wantExitCode: 127},
	} {
		t.Run(name, func(t *testing.T) {
			f := fixture{new(*f.Fixture)}
			f.T = t
			stdout, stderr, exitCode := f.plugin(tc.stdin, append([]string{"run", pod.Name, "--timeout=" + framework.Timeout.String()}, tc.args...)...)
			stderr = strings.TrimPrefix(stderr, f.exemptionWarning())
			stderr = regexp.MustCompile(`(?m)^`+progressPattern).ReplaceAllString(stderr, "")
			if stdout != tc.wantOutput || exitCode != tc.wantExitCode || !regexp.MustCompile(tc.wantError).MatchString(stderr) {
				t.Errorf("got output %q, error %q and exit code %d, want %q, %q and %d", stdout, stderr, exitCode, tc.wantOutput, tc.wantError, tc.wantExitCode)
			}
			f.expectContainers(pod, "main")
		})
	}
}

func TestRunIsInterrupted(t *testing.T) {
	t.Parallel()
	for name, when := range map[string]func(*v1.Pod) bool{
		"right after the addition": func(pod *v1.Pod) bool { return len(pod.Spec.Containers) > 1 },
		"while the container is running": func(pod *v1.Pod) bool {
			started, _ := dynamiccontainers.Started(pod, "w")
			return started
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			pod := f.Start(framework.NewPod("main"))
			// Polling would be too slow to interrupt the command before the container has a status.
			watcher, err := f.Pods.Watch(t.Context(), metav1.ListOptions{TimeoutSeconds: new(int64(framework.Timeout.Seconds()))})
			f.Must(err)
			defer watcher.Stop()
			var stderr bytes.Buffer
			command := f.Command("kubectl-dynamic", "run", pod.Name, "w", imageFlag, "--", "sleep", "3600")
			command.Stderr = &stderr
			f.Must(command.Start())
			for event := range watcher.ResultChan() {
				if pod, ok := event.Object.(*v1.Pod); ok && when(pod) {
					break
				}
			}
			f.Must(command.Process.Signal(os.Interrupt))
			if err := command.Wait(); command.ProcessState.ExitCode() != 130 {
				t.Errorf("got %v, want exit code 130\n%s", err, &stderr)
			}
			f.expectContainers(pod, "main")
		})
	}
}

func TestRunWithClosedStdout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	command := f.Command("kubectl-dynamic", "run", pod.Name, imageFlag, "--", "sh", "-c", "while echo out; do sleep 1; done")
	stdout, err := command.StdoutPipe()
	f.Must(err)
	f.Must(command.Start())
	_, err = stdout.Read(make([]byte, len("out\n")))
	f.Must(err)
	f.Must(stdout.Close())
	if err := command.Wait(); command.ProcessState.ExitCode() != 125 {
		t.Errorf("got %v, want exit code 125", err)
	}
	f.expectContainers(pod, "main")
}

func TestCommands(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("a", "b"))
	placeholders := strings.NewReplacer("POD", pod.Name, "BUSYBOX", framework.Busybox, "MISSING", framework.MissingImage, "PULL", "(ErrImagePull|ImagePullBackOff)")
	matches := func(pattern, text string) bool {
		return regexp.MustCompile(placeholders.Replace(pattern)).MatchString(text)
	}

	// The steps run in order on the same pod.
	for _, step := range []struct {
		command string
		// These fields are regular expressions. want matches the container names in the spec.
		wantOutput, wantError, want string
		// wantReady is a container that must be ready when the command exits.
		wantReady string
		// settle waits for the pod to become ready, and for w2 to terminate, before the command.
		settle bool
	}{
		{command: "add POD w --image=BUSYBOX --dry-run=client", wantOutput: `^pod/POD container w added \(dry run\)\n$`, want: "a b"},
		{command: "add POD w --image=BUSYBOX --dry-run=server -o jsonpath={.spec.containers[*].name}", wantOutput: `^a b w$`, want: "a b"},
		{command: "add POD w --image=BUSYBOX --env=A=B --wait -- sleep 3600", wantOutput: `^pod/POD container w added\n$`, want: "a b w", wantReady: "w"},
		{command: "add POD w --image=BUSYBOX", wantError: `containers "w" already exists in pod POD; use another name`, want: "a b w"},
		{command: "add pod/POD x --image=BUSYBOX --requests=cpu=1", wantError: `(?i)QoS`, want: "a b w"},
		{command: "add POD broken --image=MISSING --wait", wantError: `PULL: .*\n.*kubectl dynamic remove POD broken`, want: "a b w broken"},
		{command: "remove POD broken x", wantError: `pod POD has no container "x"; valid names: a, b, w, broken`, want: "a b w broken"},
		{command: "remove POD broken --wait", wantOutput: `^pod/POD container broken removed\n$`, want: "a b w"},
		{command: "swap pod/POD w w", wantError: `omit the new name`, want: "a b w"},
		{command: "swap POD w w2 --env=A=C --retain --min-ready=1s", wantOutput: `^pod/POD container w replaced by w2\n$`, want: "a b w2", wantReady: "w2"},
		{command: "swap POD w2 w3 --in-place --retain --min-ready=1s", wantOutput: `^pod/POD container w2 replaced by w3\n$`, want: "a b w3", wantReady: "w3"},
		{command: "swap POD w3 no-image --image=MISSING", wantError: `PULL: .*container w3 keeps running`, want: "a b w3"},
		{command: "swap POD w3 no-command -- /no/such/command", wantError: `container w3 keeps running`, want: "a b w3"},
		{command: "swap POD w3 in-place --in-place --retain -- /no/such/command", wantError: `rolled back to container w3-swap-`, want: "a b w3-swap-....."},
		{command: "add POD w --image=BUSYBOX", wantError: `spec.containers\[3\].name`, want: "a b w3-swap-....."},
		{command: "remove POD a b --dry-run=server -o name", wantOutput: `^pod/POD\n$`, want: "a b w3-swap-....."},
		{command: "list POD", settle: true, wantOutput: `(?s)^NAME .*\na +Running +true .*\nw3-swap-..... +Running +true .* BUSYBOX .*\nw2 +Removed +false +0 +137 `, want: "a b w3-swap-....."},
		{command: "list POD -o name", wantOutput: `^pod/POD\n$`, want: "a b w3-swap-....."},
		{command: "list missing", wantError: `pods "missing" not found`, want: "a b w3-swap-....."},
		{command: "__complete remove POD ", wantOutput: `^a\nb\nw3-swap-.....\n:4\n`, want: "a b w3-swap-....."},
		{command: "__complete list POD", wantOutput: `^POD\n:4\n`, want: "a b w3-swap-....."},
		{command: "remove POD b", wantOutput: `^pod/POD container b removed\n$`, want: "a w3-swap-....."},
		{command: "list POD", wantOutput: `\nb +Removed +false +0 +0 .* Completed`, want: "a w3-swap-....."},
	} {
		if step.settle {
			f.Eventually("the pod to become ready", func() bool {
				pod := f.waitFor(pod, "w2", dynamiccontainers.Removed)
				ready, _ := dynamiccontainers.Ready(pod, pod.Spec.Containers[2].Name)
				return ready && framework.IsReady(pod)
			})
		}
		stdout, stderr, exitCode := f.plugin("", strings.Split(placeholders.Replace(step.command), " ")...)
		if wantExitCode := min(len(step.wantError), 1); exitCode != wantExitCode || !matches(step.wantError, stderr) {
			t.Errorf("%s: got exit code %d and error %q, want %d and %q", step.command, exitCode, stderr, wantExitCode, step.wantError)
		}
		if !matches(step.wantOutput, stdout) {
			t.Errorf("%s: got output\n%s\nwant %q", step.command, stdout, step.wantOutput)
		}
		current := f.Get(pod)
		if names := strings.Join(framework.ContainerNames(current), " "); !matches("^"+step.want+"$", names) {
			t.Fatalf("%s: the pod has containers %s, want %s", step.command, names, step.want)
		}
		if ready, _ := dynamiccontainers.Ready(current, step.wantReady); step.wantReady != "" && !ready {
			t.Errorf("%s: container %s is not ready", step.command, step.wantReady)
		}
	}
	f.ExpectUntouched(pod, "a")
}

// TestRemoveTargetOfEphemeralContainer validates that the removal either succeeds, or fails with an
// error that names the Kubernetes 1.38 limitation. The test accepts both, because API discovery
// does not show whether a cluster has that limitation.
func TestRemoveTargetOfEphemeralContainer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main", "w"))
	if output, err := f.Command("kubectl", "debug", pod.Name, "--container=debugger", "--target=w", "--profile=baseline", imageFlag, "--", "true").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	_, stderr, exitCode := f.plugin("", "remove", pod.Name, "w")
	if exitCode == 0 {
		f.expectContainers(pod, "main")
	} else if want := `ephemeral container "debugger" targets container "w", and Kubernetes 1.38`; !strings.Contains(stderr, want) {
		t.Errorf("got error %q, want %q", stderr, want)
	}
}

func TestAddWithoutPermission(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	for user, resources := range map[string][]string{"reader": {"pods"}, "writer": {"pods", "pods/dynamic"}} {
		meta := metav1.ObjectMeta{Name: user}
		_, err := f.Client.RbacV1().Roles(f.Namespace).Create(t.Context(), &rbacv1.Role{
			ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{Verbs: []string{"get", "patch"}, APIGroups: []string{""}, Resources: resources}},
		}, metav1.CreateOptions{})
		f.Must(err)
		_, err = f.Client.RbacV1().RoleBindings(f.Namespace).Create(t.Context(), &rbacv1.RoleBinding{
			ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: user}, Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
		}, metav1.CreateOptions{})
		f.Must(err)
		f.Eventually("the role binding to take effect", func() bool { return f.Command("kubectl", "get", "pod", pod.Name, "--as="+user).Run() == nil })
	}
	if _, stderr, _ := f.plugin("", "add", pod.Name, "w", imageFlag, "--as=reader"); !strings.Contains(stderr, "grant the patch verb on pods/dynamic") {
		t.Errorf("got error %q, want an error that names the missing permission", stderr)
	}
	if _, stderr, exitCode := f.plugin("", "add", pod.Name, "w", imageFlag, "--as=writer"); exitCode != 0 {
		t.Errorf("got exit code %d: %s", exitCode, stderr)
	}
	f.expectContainers(pod, "main", "w")
}
