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

package plugin

import (
	"context"
	"errors"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	fakediscovery "k8s.io/client-go/discovery/fake"
	restclient "k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/remotecommand"
	uexec "k8s.io/utils/exec"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/internal/stdio"
)

// closedPipe simulates stdout after the reader, such as "head", has exited.
type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

type slowWriter struct{}

func (slowWriter) Write(data []byte) (int, error) {
	time.Sleep(time.Second)
	return len(data), nil
}

// newRunOptions returns the options to run a container named w, with its output from the logs.
func newRunOptions(node *fakeNode, streams genericiooptions.IOStreams) *RunOptions {
	o := NewRunOptions(streams)
	o.updateOptions = node.options(streams)
	o.Streams = dynamiccontainers.StreamsLogs
	o.Container = &corev1.Container{Name: "w", Image: "image", RestartPolicy: new(corev1.ContainerRestartPolicyNever)}
	return o
}

func TestRunFallsBackToLogs(t *testing.T) {
	for name, tc := range map[string]struct {
		container corev1.Container
		canAttach bool
		want      string
	}{
		"no command":      {corev1.Container{}, true, "no command was specified"},
		"no permission":   {corev1.Container{Command: []string{"true"}}, false, "not allowed to create pods/attach"},
		"postStart hook":  {corev1.Container{Command: []string{"true"}, Lifecycle: &corev1.Lifecycle{PostStart: &corev1.LifecycleHandler{}}}, true, "postStart"},
		"unusual command": {corev1.Container{Command: []string{"a=b"}}, true, `parse the command "a=b"`},
	} {
		for _, mode := range []dynamiccontainers.StreamMode{dynamiccontainers.StreamsAuto, dynamiccontainers.StreamsExact} {
			t.Run(name+", "+string(mode), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					node := newFakeNode(t, newPod("main"), exited(0))
					node.logs("hello\n")
					streams, _, out, errOut := genericiooptions.NewTestIOStreams()
					o := newRunOptions(node, streams)
					o.Streams = mode
					// Only the script cannot hold every command.
					o.Client.Discovery = &fakediscovery.FakeDiscovery{Fake: &clienttesting.Fake{}, FakedServerVersion: &version.Info{Major: "1", Minor: "38"}}
					o.CanAttach = func() bool { return tc.canAttach }
					o.Container = &tc.container
					tc.container.Name = "w"
					err := o.Run(t.Context())
					var ok bool
					if mode == dynamiccontainers.StreamsAuto {
						// The command runs, and the reason is a warning.
						ok = err == nil && out.String() == "hello\n" && strings.Contains(errOut.String(), tc.want)
					} else {
						// The command does not run, and the reason is the error.
						ok = matchesError(err, tc.want) && out.Len() == 0
					}
					if !ok {
						t.Errorf("got output %q, warnings %q and error %v, want the reason %q", out, errOut, err, tc.want)
					}
				})
			})
		}
	}
}

func TestRunWithoutPermissionForLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode(t, newPod("main"), exited(0))
		node.PrependReactor("get", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
			return action.GetSubresource() == "log", nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New(`cannot get resource "pods/log"`))
		})
		streams, _, _, errOut := genericiooptions.NewTestIOStreams()
		if err := newRunOptions(node, streams).Run(t.Context()); err != nil || !strings.Contains(errOut.String(), "cannot get resource") {
			t.Errorf("got error %v and warnings %q, want only a warning that explains the missing output", err, errOut)
		}
	})
}

func TestRunRenewsExplicitExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := newPod("main")
		pod.Status.Phase = corev1.PodRunning
		node := newFakeNode(t, pod, running)
		o := newRunOptions(node, genericiooptions.NewTestIOStreamsDiscard())
		ctx, cancel := context.WithCancel(t.Context())
		var run sync.WaitGroup
		defer run.Wait()
		defer cancel()
		const expiryPeriod = 30 * time.Second
		run.Go(func() {
			_, _ = o.Client.Run(ctx, o.Pod, dynamiccontainers.Command{Container: *o.Container, Expiry: expiryPeriod})
		})
		time.Sleep(5 * expiryPeriod)
		for _, tc := range []struct {
			after time.Duration
			want  []string
		}{{0, nil}, {expiryPeriod + time.Second, []string{"w"}}} {
			if _, removed, err := o.Client.Prune(t.Context(), node.pod(), time.Now().Add(tc.after)); err != nil || !slices.Equal(removed, tc.want) {
				t.Errorf("after %v without a renewal, got %v and error %v, want %v", tc.after, removed, err, tc.want)
			}
		}
	})
}

func TestRunDoesNotAdviseARejectedRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode(t, newPod("main"), exited(0))
		node.PrependReactor("patch", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
			isRemoval := strings.Contains(string(action.(clienttesting.PatchAction).GetPatch()), "delete")
			return isRemoval, nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("denied by a policy"))
		})
		streams, _, _, errOut := genericiooptions.NewTestIOStreams()
		err := newRunOptions(node, streams).Run(t.Context())
		if warning := errOut.String(); err != nil || !strings.Contains(warning, "denied by a policy") || strings.Contains(warning, "kubectl dynamic remove") {
			t.Errorf("got error %v and warning %q", err, warning)
		}
	})
}

// TestRunWhenAllUpdatesFail validates that the command stops retrying if an unavailable webhook
// blocks both the addition and the removal.
func TestRunWhenAllUpdatesFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode(t, newPod("main"))
		down := apierrors.NewInternalError(errors.New("failed calling webhook"))
		node.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, down })
		streams, _, _, errOut := genericiooptions.NewTestIOStreams()
		o := newRunOptions(node, streams)
		start := time.Now()
		if err := o.Run(t.Context()); !errors.Is(err, down) {
			t.Errorf("got error %v, want %v", err, down)
		}
		if took := time.Since(start); took > 31*time.Second {
			t.Errorf("Run took %v, want at most 31s", took)
		}
		if errOut.String() != "" {
			t.Errorf("got warnings %q", errOut)
		}
	})
}

// TestRunWithBlockedReader validates that the command can be interrupted while writes to stdout
// block.
func TestRunWithBlockedReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newFakeNode(t, newPod("main"), running)
		reader, writer := io.Pipe()
		defer reader.Close() //nolint:errcheck
		ctx, interrupt := context.WithTimeout(t.Context(), 5*time.Second)
		defer interrupt()
		err := newRunOptions(node, genericiooptions.IOStreams{Out: writer, ErrOut: io.Discard}).Run(ctx)
		if got := node.containers(); err == nil || !slices.Equal(got, []string{"main"}) {
			t.Errorf("got error %v, and the pod has containers %v", err, got)
		}
	})
}

func TestRun(t *testing.T) {
	for name, tc := range map[string]struct {
		statuses []corev1.ContainerStatus
		keep     bool
		// interruptAfter, if nonzero, is the delay after which the command is interrupted.
		interruptAfter time.Duration
		out            io.Writer
		wantExitCode   int
		wantError      string // A substring of the error message.
		wantProgress   string
		wantOutput     string
		wantContainers []string
	}{
		"container succeeds": {statuses: []corev1.ContainerStatus{running, exited(0)}, wantOutput: "hello\n"},
		"container fails":    {statuses: []corev1.ContainerStatus{running, exited(7)}, wantExitCode: 7, wantError: "container w terminated with exit code 7: Error", wantOutput: "hello\n"},
		"container exits before it is reported as running": {statuses: []corev1.ContainerStatus{exited(7)}, wantExitCode: 7, wantOutput: "hello\n"},
		"container is not removed with --rm=false":         {statuses: []corev1.ContainerStatus{exited(0)}, keep: true, wantOutput: "hello\n", wantContainers: []string{"main", "w"}},
		"image does not exist":                             {statuses: []corev1.ContainerStatus{failing("ErrImagePull", "manifest unknown")}, wantError: `container "w" failed: ErrImagePull: manifest unknown`},
		"logs close while the container is running":        {statuses: []corev1.ContainerStatus{running}, wantOutput: "hello\n", wantError: "logs of container w was lost"},
		"command does not exist":                           {statuses: []corev1.ContainerStatus{failing("RunContainerError", `exec: "x": executable file not found in $PATH`)}, wantExitCode: 127},
		"command is not executable":                        {statuses: []corev1.ContainerStatus{failing("RunContainerError", `exec: "/x": permission denied`)}, wantExitCode: 126},
		"container is never allocated": {
			statuses: []corev1.ContainerStatus{unallocated}, wantError: `timed out after 10s while waiting for container "w": Unallocated`,
			wantProgress: "waiting for container w: Unallocated\n",
		},
		"pull takes too long": {
			statuses: []corev1.ContainerStatus{failing("ContainerCreating", "")}, wantProgress: "waiting for container w: ContainerCreating\n",
			wantError: "may still be pulling image image (see the events of the pod); the command of container w may have started; to wait longer, raise --timeout",
		},
		"interrupted while the container is waiting":   {statuses: []corev1.ContainerStatus{unallocated}, interruptAfter: 1500 * time.Millisecond, wantError: "canceled"},
		"interrupted while the container is running":   {statuses: []corev1.ContainerStatus{running}, interruptAfter: 3 * time.Second, wantError: "canceled", wantOutput: "hello\n"},
		"stdout closed while the container is running": {statuses: []corev1.ContainerStatus{running}, interruptAfter: time.Minute, out: closedPipe{}, wantError: "broken pipe"},
		"stdout closed after the container exits":      {statuses: []corev1.ContainerStatus{exited(0)}, out: closedPipe{}, wantError: "broken pipe"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod("main"), tc.statuses...)
				node.logs("hello\n")
				streams, _, out, errOut := genericiooptions.NewTestIOStreams()
				if tc.out != nil {
					streams.Out = tc.out
				}
				o := newRunOptions(node, streams)
				o.Remove = !tc.keep

				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if tc.interruptAfter > 0 {
					time.AfterFunc(tc.interruptAfter, cancel)
				}
				err := o.Run(ctx)
				var exit uexec.CodeExitError
				if errors.As(err, &exit); exit.Code != tc.wantExitCode {
					t.Errorf("got exit code %d, want %d", exit.Code, tc.wantExitCode)
				}
				if wantFailure := tc.wantError != "" || tc.wantExitCode != 0; (err != nil) != wantFailure {
					t.Errorf("got error %v, want an error: %t", err, wantFailure)
				}
				if err != nil && !strings.Contains(err.Error(), tc.wantError) {
					t.Errorf("got error %v, want %q", err, tc.wantError)
				}
				if out.String() != tc.wantOutput {
					t.Errorf("got output %q, want %q", out, tc.wantOutput)
				}
				if errOut.String() != tc.wantProgress {
					t.Errorf("got progress %q, want %q", errOut, tc.wantProgress)
				}
				if tc.wantContainers == nil {
					tc.wantContainers = []string{"main"}
				}
				if got := node.containers(); !slices.Equal(got, tc.wantContainers) {
					t.Errorf("the pod has containers %v, want %v", got, tc.wantContainers)
				}
			})
		})
	}
}

// fakeAttach reads all of stdin, or returns err if it is set.
type fakeAttach struct {
	url   string
	tty   bool
	stdin string
	err   error
}

func (a *fakeAttach) attach(ctx context.Context, _ *restclient.Config, url *url.URL, options remotecommand.StreamOptions) error {
	a.url = url.String()
	if !a.tty && (options.Stdout != nil || options.Stderr != nil) {
		return errors.New("stdout and stderr must not be attached without a TTY")
	}
	if a.err != nil {
		return a.err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Millisecond):
	}
	data, err := io.ReadAll(options.Stdin)
	a.stdin = string(data)
	return err
}

func TestRunPassesStdin(t *testing.T) {
	for name, tc := range map[string]struct {
		statuses  []corev1.ContainerStatus
		tty       bool
		noLogs    bool
		attachErr error
		wantStdin string
		wantError string // A substring of the error message.
	}{
		"container reads stdin":              {statuses: []corev1.ContainerStatus{running, exited(0)}, wantStdin: "input"},
		"logs are forbidden":                 {noLogs: true, statuses: []corev1.ContainerStatus{running, exited(0)}, wantStdin: "input"},
		"container exits before attach":      {statuses: []corev1.ContainerStatus{running, exited(0)}, attachErr: errors.New("not running")},
		"attach forbidden":                   {statuses: []corev1.ContainerStatus{running}, attachErr: errors.New("forbidden"), wantError: "failed to attach to the container: forbidden"},
		"TTY, container reads stdin":         {tty: true, statuses: []corev1.ContainerStatus{running, exited(0)}, wantStdin: "input"},
		"TTY, container exits before attach": {tty: true, statuses: []corev1.ContainerStatus{running, exited(0)}, attachErr: errors.New("not running")},
		"TTY, attach forbidden":              {tty: true, statuses: []corev1.ContainerStatus{running}, attachErr: errors.New("forbidden"), wantError: "failed to attach to the container: forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode(t, newPod("main"), tc.statuses...)
				node.PrependReactor("get", "pods", func(action clienttesting.Action) (bool, runtime.Object, error) {
					return tc.noLogs && action.GetSubresource() == "log", nil, apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("no logs"))
				})
				streams, in, _, _ := genericiooptions.NewTestIOStreams()
				in.WriteString("input")
				// The fake log stream closes immediately, which would race with the failure to attach.
				streams.Out = slowWriter{}
				attach := &fakeAttach{tty: tc.tty, err: tc.attachErr}
				o := newRunOptions(node, streams)
				original := stdio.Attach
				defer func() { stdio.Attach = original }()
				stdio.Attach = attach.attach
				o.Container = &corev1.Container{Name: "w", Image: "image", Stdin: true, TTY: tc.tty}
				o.Stdin = true
				o.TTY = tc.tty

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				err := o.Run(ctx)
				if !matchesError(err, tc.wantError) {
					t.Errorf("got error %v, want %q", err, tc.wantError)
				}
				if attach.stdin != tc.wantStdin {
					t.Errorf("got stdin %q, want %q", attach.stdin, tc.wantStdin)
				}
				want := "/api/v1/namespaces/ns/pods/p/attach?container=w&stdin=true"
				if tc.tty {
					want = "/api/v1/namespaces/ns/pods/p/attach?container=w&stdin=true&stdout=true&tty=true"
				}
				if !strings.HasSuffix(attach.url, want) {
					t.Errorf("attached to %s, want %s", attach.url, want)
				}
				if got := node.containers(); !slices.Equal(got, []string{"main"}) {
					t.Errorf("the pod has containers %v", got)
				}
			})
		})
	}
}
