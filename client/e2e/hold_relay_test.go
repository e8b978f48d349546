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
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// The stalled reader fills each of the relay's buffers.
func TestRelayFitsInASmallContainer(t *testing.T) {
	f, pod := startHeldPod(t, func(pod *v1.Pod) {
		pod.Spec.Containers[0].Resources.Requests = v1.ResourceList{v1.ResourceMemory: resource.MustParse("16Mi")}
	})
	input := randomBytes(20e6)
	var stdout, stderr bytes.Buffer
	cmd := shellCommand("tee /dev/stderr")
	cmd.Container.Resources.Limits = v1.ResourceList{v1.ResourceMemory: resource.MustParse("16Mi")}
	cmd.Container.SecurityContext = &v1.SecurityContext{
		RunAsUser: new(int64(1234)), ReadOnlyRootFilesystem: new(true), Capabilities: &v1.Capabilities{Drop: []v1.Capability{"ALL"}},
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &stallingWriter{&stdout, 2 * time.Second}, &stallingWriter{&stderr, time.Second}
	_, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(t.Context(), pod, cmd)
	if err != nil || !bytes.Equal(stdout.Bytes(), input) || !bytes.Equal(stderr.Bytes(), input) {
		t.Errorf("got %d and %d bytes and error %v, want the input twice", stdout.Len(), stderr.Len(), err)
	}
}

func TestRelayedStreamsOpenForAnotherUser(t *testing.T) {
	f, pod := startHeldPod(t)
	const asUser = `mkdir -p /etc; echo u:x:1234:1234::/:/bin/sh >>/etc/passwd; exec su u -c "$0"`
	f.expectRun(outcome{"1234\n", "b\n", 0}, pod, imageFlag, "--", "sh", "-c", asUser, "id -u >/dev/stdout; echo b >/dev/stderr")
	session := f.startTerminal(pod, imageFlag, "--", "sh", "-c", asUser, "id -u >$(tty); echo b >/dev/stdout")
	output, _ := io.ReadAll(session.output)
	if err := session.command.Wait(); err != nil || string(output) != "1234\r\nb\r\n" {
		t.Errorf("got the output %q and error %v", output, err)
	}
}

// blockedWriter blocks each write until the context is done.
type blockedWriter struct {
	ctx     context.Context
	onWrite func()
}

func (w blockedWriter) Write([]byte) (int, error) {
	w.onWrite()
	<-w.ctx.Done()
	return 0, w.ctx.Err()
}

// The holder would wait for the writer as long as the grace period lasts.
func TestBlockedWriterDoesNotDelayAStop(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]error{"cancellation": context.Canceled, "time limit": dynamiccontainers.ErrTimeLimit} {
		t.Run(name, func(t *testing.T) {
			f, pod := startHeldPod(t, withLongGracePeriod)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			cmd := shellCommand("exec yes")
			cmd.Stdout, cmd.WaitDelay = blockedWriter{t.Context(), func() { time.AfterFunc(time.Second, cancel) }}, time.Second
			if errors.Is(want, dynamiccontainers.ErrTimeLimit) {
				cmd.Stdout, cmd.TimeLimit = blockedWriter{t.Context(), func() {}}, 2*time.Second
			}
			result := make(chan error, 1)
			go func() {
				_, err := dynamiccontainers.NewForConfigOrDie(f.Config).Run(ctx, pod, cmd)
				result <- err
			}()
			select {
			case err := <-result:
				if !errors.Is(err, want) || !isA[*dynamiccontainers.StreamError](err) {
					t.Errorf("got error %v, want %v and a StreamError", err, want)
				}
			case <-time.After(framework.Timeout):
				t.Fatal("Run has not returned")
			}
		})
	}
}

func TestRunWarnsIfTheHolderIsKilled(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"relayed": nil, "logged": {"--retain"}} {
		t.Run(name, func(t *testing.T) {
			// Only with a shared namespace can a process kill the holder.
			f, pod := startHeldPod(t, func(pod *v1.Pod) { pod.Spec.ShareProcessNamespace = new(true) })
			command, stderr := f.startScript(pod, "echo started; sleep 1; kill -KILL $PPID", flags...)
			f.expectExit(command, stderr, 137)
			if !strings.Contains(stderr.String(), "warning: output may be missing") {
				t.Errorf("got stderr %q", stderr)
			}
		})
	}
}
