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
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

func shellCommand(script string) dynamiccontainers.Command {
	return dynamiccontainers.Command{Container: v1.Container{Image: framework.Busybox, Command: []string{"sh", "-c", script}}}
}

func isA[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// The pod's restart policy is Always.
func TestLibraryRunDefaults(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	stop := f.watchPods()

	cmd := shellCommand(`echo '$$ $(A)' "$A" >>/dev/shm/runs; echo unread >&2; echo hello; exit 3`)
	cmd.Container.Env = []v1.EnvVar{{Name: "A", Value: "pa$$word"}}
	var stdout bytes.Buffer
	cmd.Stdout = &stdout
	exit, err := client.Run(t.Context(), pod, cmd)

	if !isA[*dynamiccontainers.ExitError](err) || exit.Code != 3 || stdout.String() != "hello\n" {
		t.Fatalf("got %+v, the error %v and the output %q", exit, err, &stdout)
	}
	f.expectContainers(pod, "main")
	f.expectAllReady(pod)
	if got := f.kubectl("exec", pod.Name, "--container=main", "--", "cat", "/dev/shm/runs"); got != "$$ $(A) pa$$word\n" {
		t.Errorf("got %q, want one run with literal values", got)
	}
	f.Eventually("a Ready pod", func() bool { return framework.IsReady(f.Get(pod)) })
	if f.canDiscard() && stop()[pod.Name].unready > 0 {
		t.Error("the pod was not Ready")
	}
}

// Run usually takes the exit code from the streams, without waiting for the status.
func TestLibraryRunExplainsFailures(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	for _, tc := range []struct {
		script, messagePath string
		want                dynamiccontainers.ExitStatus
	}{
		{script: "exit 9", want: dynamiccontainers.ExitStatus{Code: 9, Reason: "Error"}},
		{script: "printf why >/dev/termination-log; exit 1", want: dynamiccontainers.ExitStatus{Code: 1, Reason: "Error", Message: "why"}},
		{script: "printf why >/why; exit 1", messagePath: "/why", want: dynamiccontainers.ExitStatus{Code: 1, Reason: "Error", Message: "why"}},
	} {
		cmd := shellCommand(tc.script)
		cmd.Container.TerminationMessagePath = tc.messagePath
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		if exit, err := client.Run(t.Context(), pod, cmd); exit == nil || *exit != tc.want || stderr.Len() > 0 {
			t.Errorf("%s: got %+v, the error %v and stderr %q, want %+v", tc.script, exit, err, &stderr, tc.want)
		}
	}
}

// cancelingWriter cancels a context after its first write.
type cancelingWriter struct {
	io.Writer
	cancel func()
}

func (w cancelingWriter) Write(data []byte) (int, error) {
	defer w.cancel()
	return w.Writer.Write(data)
}

func TestLibraryRunIsCanceled(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startPodWithLongGracePeriod()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	cmd := shellCommand("trap 'sleep 2; echo last; exit 9' TERM; echo started; sleep 3600 & wait")
	var stdout bytes.Buffer
	cmd.Stdout = cancelingWriter{&stdout, cancel}

	exit, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(ctx, pod, cmd)

	if !errors.Is(err, context.Canceled) || exit == nil {
		t.Fatalf("got %+v and the error %v", exit, err)
	}
	if exit.Code != 9 || stdout.String() != "started\nlast\n" || isA[*dynamiccontainers.StreamError](err) {
		t.Errorf("got %+v, the error %v and the output %q", exit, err, &stdout)
	}
	f.expectAllReady(pod)
}

// lossyTransport loses the response to the first update that contains the text.
type lossyTransport struct {
	next    http.RoundTripper
	text    string
	hasLost *atomic.Bool
}

func (l lossyTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := l.next.RoundTrip(request)
	if err != nil || request.Method != http.MethodPatch {
		return response, err
	}
	body, _ := request.GetBody()
	if data, _ := io.ReadAll(body); !strings.Contains(string(data), l.text) || l.hasLost.Swap(true) {
		return response, nil
	}
	return nil, errors.Join(errors.New("the response was lost"), response.Body.Close())
}

func TestLibraryRunLosesAResponse(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.startPodWithLongGracePeriod()
	for update, text := range map[string]string{"addition": `"op":"add"`, "removal": `"$patch":"delete"`} {
		config, hasLost := rest.CopyConfig(f.Config), &atomic.Bool{}
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return lossyTransport{next, text, hasLost} })
		ctx, cancel := context.WithCancel(t.Context())
		cmd := shellCommand("trap 'sleep 1; exit 9' TERM; echo started; sleep 3600 & wait")
		cmd.Stdout = cancelingWriter{io.Discard, cancel}
		if exit, err := dynamiccontainers.NewForConfigOrDie(config).Run(ctx, pod, cmd); exit == nil || exit.Code != 9 || !hasLost.Load() {
			t.Errorf("%s: got %+v and the error %v", update, exit, err)
		}
		cancel()
	}
	f.expectContainers(pod, "main")
}

// In a pipeline, the input of one command can fail with the error of another.
func TestLibraryRunIgnoresTheErrorsOfOtherRuns(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	client := dynamiccontainers.NewForConfigOrDie(f.Config)
	_, notFound := client.Run(t.Context(), pod, dynamiccontainers.Command{Container: v1.Container{Image: framework.Busybox, Command: []string{"/missing"}}})
	cmd := shellCommand("cat")
	cmd.Stdin, cmd.Streams = iotest.ErrReader(notFound), dynamiccontainers.StreamsAuto
	cmd.Trace.Warning = func(err error) { t.Error(err) }
	if _, err := client.Run(t.Context(), pod, cmd); !isA[*dynamiccontainers.StreamError](err) {
		t.Errorf("got the error %v", err)
	}
}

func TestLibraryRunErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	f.kubectl("create", "role", "no-attach", "--verb=get,watch,patch", "--resource=pods,pods/dynamic,pods/log")
	f.kubectl("create", "rolebinding", "no-attach", "--role=no-attach", "--user=no-attach")
	f.Eventually("the role", func() bool { return f.Command("kubectl", "get", "pod/"+pod.Name, "--as=no-attach").Run() == nil })
	noAttach := func(config *rest.Config, _ *dynamiccontainers.Command) { config.Impersonate.UserName = "no-attach" }
	isNotExact := func(err error) bool {
		return isA[*dynamiccontainers.StartError](err) && errors.Is(err, dynamiccontainers.ErrNotExact)
	}
	for name, tc := range map[string]struct {
		modify  func(*rest.Config, *dynamiccontainers.Command)
		want    func(error) bool
		wantRun bool
	}{
		"missing image": {
			modify: func(_ *rest.Config, cmd *dynamiccontainers.Command) { cmd.Container.Image = framework.MissingImage },
			want:   func(err error) bool { return isA[*dynamiccontainers.StartError](err) && !isNotExact(err) },
		},
		"postStart hook": {
			modify: func(_ *rest.Config, cmd *dynamiccontainers.Command) {
				cmd.Container.Lifecycle = &v1.Lifecycle{PostStart: &v1.LifecycleHandler{Sleep: &v1.SleepAction{Seconds: 1}}}
			},
			want: isNotExact,
		},
		"no attach": {modify: noAttach, want: isNotExact},
		"no attach, logs allowed": {
			modify: func(config *rest.Config, cmd *dynamiccontainers.Command) {
				noAttach(config, cmd)
				cmd.Streams = dynamiccontainers.StreamsAuto
			},
			want: func(err error) bool { return err == nil }, wantRun: true,
		},
		"lost connection of a logged command": {
			modify: func(config *rest.Config, cmd *dynamiccontainers.Command) {
				cmd.Retain = true
				config.Host, config.ServerName = "https://"+(&faultyProxy{cutAfter: 200e3}).start(f), "kubernetes"
			},
			want: isA[*dynamiccontainers.StreamError], wantRun: true,
		},
	} {
		config, cmd := rest.CopyConfig(f.Config), shellCommand("echo '"+name+"' >>/dev/shm/runs; seq 100000")
		cmd.Stdout, cmd.StartTimeout = io.Discard, framework.Timeout
		cmd.Trace.Warning = func(err error) { t.Log(err) }
		tc.modify(config, &cmd)
		ctx, cancel := context.WithTimeout(t.Context(), framework.Timeout+time.Minute)
		_, err := dynamiccontainers.NewForConfigOrDie(config).Run(ctx, pod, cmd)
		cancel()
		runs := f.kubectl("exec", pod.Name, "--container=main", "--", "sh", "-c", "touch /dev/shm/runs; cat /dev/shm/runs")
		if !tc.want(err) || strings.Contains(runs, name+"\n") != tc.wantRun {
			t.Errorf("%s: got the error %v (%T) and the runs %q", name, err, err, runs)
		}
		f.expectContainers(pod, "main")
	}

	queued := pod.DeepCopy()
	queued.Labels = map[string]string{"kueue.x-k8s.io/managed": "true"}
	if _, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), queued, shellCommand("true")); !isA[*dynamiccontainers.DeletionRisk](err) {
		t.Errorf("a pod that Kueue would delete: got the error %v", err)
	}
}
