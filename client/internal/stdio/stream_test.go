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

package stdio

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
	"k8s.io/client-go/tools/remotecommand"
)

// localExecutor runs a container's command on the host. Like a runtime, it connects stdin first,
// and drops the output until it has connected the other streams.
type localExecutor struct {
	remotecommand.Executor
	container *v1.Container
	delay     time.Duration
}

type lateWriter struct {
	io.Writer
	connectedAt time.Time
}

func (w lateWriter) Write(data []byte) (int, error) {
	if time.Now().Before(w.connectedAt) {
		return len(data), nil
	}
	return w.Writer.Write(data)
}

func (e localExecutor) StreamWithContext(ctx context.Context, options remotecommand.StreamOptions) error {
	cmd := exec.CommandContext(ctx, e.container.Command[0], append(e.container.Command[1:], e.container.Args...)...)
	cmd.Stdout, cmd.Stderr = lateWriter{options.Stdout, time.Now().Add(e.delay)}, lateWriter{options.Stderr, time.Now().Add(2 * e.delay)}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	go func() {
		_, _ = io.Copy(stdin, options.Stdin)
		_ = stdin.Close()
	}()
	if err := cmd.Run(); cmd.ProcessState == nil {
		return err
	}
	return nil
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

func TestStream(t *testing.T) {
	const binary = "\x02\x06\x00\xff\r\n\nstart\n"
	for name, tc := range map[string]struct {
		command             []string
		stdin               io.Reader
		out                 io.Writer
		delay               time.Duration
		noShell             bool
		wantOut, wantErrOut string
		wantErr             error
	}{
		"separate streams":             {command: []string{"sh", "-c", `printf 'a\r\n'; printf b >&2`}, wantOut: "a\r\n", wantErrOut: "b"},
		"output is connected late":     {command: []string{"sh", "-c", "printf a; printf b >&2"}, delay: 150 * time.Millisecond, wantOut: "a", wantErrOut: "b"},
		"input looks like a handshake": {command: []string{"cat"}, stdin: strings.NewReader(binary), wantOut: binary},
		"no input":                     {command: []string{"cat"}},
		"arguments are not expanded":   {command: []string{"printf", "%s|", "", "$HOME", "a b", "*"}, wantOut: "|$HOME|a b|*|"},
		"stdout is closed":             {command: []string{"echo"}, out: closedPipe{}, wantErr: syscall.EPIPE},
		"stdin fails":                  {command: []string{"cat"}, stdin: iotest.ErrReader(os.ErrPermission), wantErr: os.ErrPermission},
		"shell exits":                  {command: []string{"true"}, noShell: true, wantErr: ErrNotStarted},
	} {
		t.Run(name, func(t *testing.T) {
			held, err := Hold(&v1.Container{Command: tc.command[:1], Args: tc.command[1:], Stdin: tc.stdin != nil})
			if err != nil {
				t.Fatal(err)
			}
			if tc.noShell {
				held.Command[0] = "true"
			}
			var out, errOut bytes.Buffer
			if tc.out == nil {
				tc.out = &out
			}
			err = stream(t.Context(), localExecutor{container: held, delay: tc.delay}, remotecommand.StreamOptions{Stdin: tc.stdin, Stdout: tc.out, Stderr: &errOut})
			if !errors.Is(err, tc.wantErr) || out.String() != tc.wantOut || errOut.String() != tc.wantErrOut {
				t.Errorf("got %q, %q and error %v, want %q, %q and %v", &out, &errOut, err, tc.wantOut, tc.wantErrOut, tc.wantErr)
			}
		})
	}
}

// The runtime can deliver the handshake and the command's first bytes in one frame.
func TestHeldOutputKeepsBytesAfterHandshake(t *testing.T) {
	var out bytes.Buffer
	const frame = "\x06\x02a\x02"
	if n, err := newHeldOutput(&out).Write([]byte(frame)); n != len(frame) || err != nil || out.String() != "a\x02" {
		t.Errorf("got output %q, %d bytes written and error %v, want %q and %d bytes", &out, n, err, "a\x02", len(frame))
	}
}

// fakeConnection creates streams that yield data and then end.
type fakeConnection struct {
	httpstream.Connection
	data string
}

func (c fakeConnection) CreateStream(http.Header) (httpstream.Stream, error) {
	return fakeStream{reader: strings.NewReader(c.data)}, nil
}

type fakeStream struct {
	httpstream.Stream
	reader io.Reader
}

func (s fakeStream) Read(buffer []byte) (int, error) { return s.reader.Read(buffer) }

func TestConnectionRequiresFinalStatus(t *testing.T) {
	for name, tc := range map[string]struct {
		streamType, data string
		wantErr          error
	}{
		"status":    {streamType: v1.StreamTypeError, data: `{"status":"Success"}`},
		"no status": {streamType: v1.StreamTypeError, wantErr: errStreamClosed},
		"no output": {streamType: v1.StreamTypeStdout},
	} {
		t.Run(name, func(t *testing.T) {
			headers := http.Header{}
			headers.Set(v1.StreamType, tc.streamType)
			stream, err := confirmingConnection{fakeConnection{data: tc.data}}.CreateStream(headers)
			if err != nil {
				t.Fatal(err)
			}
			if data, err := io.ReadAll(stream); string(data) != tc.data || !errors.Is(err, tc.wantErr) {
				t.Errorf("got %q and error %v, want %q and %v", data, err, tc.data, tc.wantErr)
			}
		})
	}
}
