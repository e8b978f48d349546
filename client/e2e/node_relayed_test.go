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
	"net/http"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/dynamiccontainers"
	"dynamic-containers/client/e2e/framework"
)

// The tests in the files node_*_test.go check how the kubelet treats a container with the spec of a
// relayed one. They attach without frames, so that no client can make up for the kubelet.

const plainReleaseLine = "marker=bcdfghjklmnpqrst stdin=true\n"

// addWithRelayedSpec adds a container that runs the command after plainReleaseLine.
func (f *fixture) addWithRelayedSpec(pod *v1.Pod, name string, command ...string) {
	f.T.Helper()
	if !f.HasHeldCommands() {
		f.T.Skip("the cluster has no relayed containers")
	}
	_, err := dynamiccontainers.NewForConfigOrDie(f.Config).Add(f.T.Context(), pod, v1.Container{
		Name: name, Image: framework.Busybox, Command: append([]string{"/dev/kubelet-hold"}, command...), Stdin: true,
		RestartPolicy: new(v1.ContainerRestartPolicyNever),
		Env:           []v1.EnvVar{{Name: "DYNAMIC_CONTAINER_TEMPORARY", Value: "attached"}},
	})
	f.Must(err)
	f.waitFor(pod, name, dynamiccontainers.Started)
}

// plainAttach is one attach request. Its output blocks until the test reads it.
type plainAttach struct {
	stdout io.Reader
}

// attachPlainly sends the input, and keeps stdin open.
func (f *fixture) attachPlainly(pod *v1.Pod, name, protocol, input string) plainAttach {
	f.T.Helper()
	location := f.Client.CoreV1().RESTClient().Post().Namespace(f.Namespace).Resource("pods").Name(pod.Name).SubResource("attach").
		VersionedParams(&v1.PodAttachOptions{Container: name, Stdin: true, Stdout: true, Stderr: true}, scheme.ParameterCodec).URL()
	executor, err := remotecommand.NewSPDYExecutor(f.Config, http.MethodPost, location)
	if protocol == "websockets" {
		executor, err = remotecommand.NewWebSocketExecutor(f.Config, http.MethodGet, location.String())
	}
	f.Must(err)
	ctx, cancel := context.WithTimeout(f.T.Context(), framework.Timeout)
	stdin, stdinWriter := io.Pipe()
	stdout, stdoutWriter := io.Pipe()
	context.AfterFunc(ctx, func() {
		stdinWriter.CloseWithError(ctx.Err())
		stdoutWriter.CloseWithError(ctx.Err())
	})
	go func() { _, _ = io.WriteString(stdinWriter, input) }()
	go func() {
		defer cancel()
		stdoutWriter.CloseWithError(executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdoutWriter, Stderr: io.Discard}))
	}()
	return plainAttach{stdout}
}

// readUntil returns nil after the output has contained the text.
func (a plainAttach) readUntil(text string) error {
	var tail []byte
	for buffer := make([]byte, 32<<10); !bytes.Contains(tail, []byte(text)); {
		n, err := a.stdout.Read(buffer)
		if err != nil {
			return err
		}
		tail = append(tail[max(0, len(tail)-len(text)):], buffer[:n]...)
	}
	return nil
}

func TestAttachReplacesABlockedAttach(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"spdy", "websockets"} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			pod := f.Start(framework.NewPod("main"))
			f.addWithRelayedSpec(pod, "w", "sh", "-c", `echo started; cat /dev/zero & echo $! >/tmp/pid; read line; kill $!; echo "got $line"; cat`)
			f.Must(f.attachPlainly(pod, "w", protocol, plainReleaseLine).readUntil("started"))
			written := ""
			f.Eventually("the sockets to fill", func() bool {
				previous := written
				written = f.kubectl("exec", pod.Name, "--container=w", "--", "sh", "-c", "sleep 1; grep wchar /proc/$(cat /tmp/pid)/io")
				return written == previous
			})

			// An end of the first attach must not close the container's stdin.
			second := f.attachPlainly(pod, "w", protocol, "second\n")
			f.Must(second.readUntil("got second"))
			f.Must(f.attachPlainly(pod, "w", protocol, "third\n").readUntil("third"))
			if err := second.readUntil("third"); err == nil {
				t.Error("the second attach is still open")
			}
		})
	}
}
