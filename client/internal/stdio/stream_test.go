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
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
	"k8s.io/client-go/tools/remotecommand"
)

// localExecutor runs a container's command on the host. Like a runtime, it connects stdin first,
// and drops the output until it has connected the other streams.
type localExecutor struct {
	remotecommand.Executor
	container *v1.Container
	holder    holderCommand
	env       []string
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

func (e localExecutor) command(ctx context.Context) *exec.Cmd {
	args := slices.Concat(e.holder, e.container.Command[1:], e.container.Args)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "$$", "$")
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = append([]string{"PATH=/usr/bin:/bin"}, e.env...)
	// The runtime also gives a container's main process its own session.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

func (e localExecutor) StreamWithContext(ctx context.Context, options remotecommand.StreamOptions) error {
	cmd := e.command(ctx)
	cmd.Stdout = lateWriter{options.Stdout, time.Now().Add(e.delay)}
	cmd.Stderr = lateWriter{options.Stderr, time.Now().Add(2 * e.delay)}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	var inputEnded atomic.Bool
	go func() {
		_, err := io.Copy(stdin, options.Stdin)
		inputEnded.Store(err == nil)
		_ = stdin.Close()
	}()
	if err := cmd.Start(); err != nil {
		return err
	}
	// Like a runtime, kill the remaining processes as soon as the main process has exited.
	_ = unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
	_ = cmd.Cancel()
	_ = cmd.Wait()
	// A frame that arrives after the exit makes the runtime reset the connection.
	if e.holder[0] != "true" && !inputEnded.Load() {
		return syscall.ECONNRESET
	}
	return nil
}

type closedPipe struct{}

func (closedPipe) Write([]byte) (int, error) { return 0, syscall.EPIPE }

// stream makes one connection, as over SPDY.
func stream(ctx context.Context, executor remotecommand.Executor, settings Settings, options remotecommand.StreamOptions) (Report, error) {
	return session{options: options, settings: settings}.stream(ctx, executor, confirmedByRuntime)
}

func TestStream(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		t.Run("SPDY", func(t *testing.T) { testStream(t, holder, confirmedByRuntime) })
		t.Run("WebSocket", func(t *testing.T) { testStream(t, holder, confirmedByMarkers) })
	})
}

func testStream(t *testing.T, holder holderCommand, confirmation confirmation) {
	const value = "=a 'b' \"c\" #\\ $(id) * \xff\n\n"
	var env []string
	for name := range strings.FieldsSeq("-x 1 A BASH_FUNC_f%% IFS OLDPWD PPID PS1 PWD RANDOM SHLVL _ _fifo _hash a.b") {
		env = append(env, name+value)
	}
	env = append(env, "PS2=", "ZZ=")
	const binary = "\x02\x06\x00\xff\r\n\nstart\n"
	silent, writer := io.Pipe()
	defer writer.Close() //nolint:errcheck
	for name, tc := range map[string]struct {
		command             []string
		stdin               io.Reader
		out                 io.Writer
		delay               time.Duration
		noHolder            bool
		env                 []string
		wantOut, wantErrOut string
		wantErr             error
	}{
		"separate streams":             {command: []string{"sh", "-c", `printf 'a\r\n'; printf b >&2`}, wantOut: "a\r\n", wantErrOut: "b"},
		"output is connected late":     {command: []string{"sh", "-c", "printf a; printf b >&2"}, delay: 150 * time.Millisecond, wantOut: "a", wantErrOut: "b"},
		"input looks like a handshake": {command: []string{"cat"}, stdin: strings.NewReader(binary), wantOut: binary},
		"input is not read":            {command: []string{"sh", "-c", `printf 'a\003' >&2; exit 3`}, stdin: rand.Reader, wantErrOut: "a\x03"},
		"input stays open":             {command: []string{"echo"}, stdin: silent, wantOut: "\n"},
		"no input":                     {command: []string{"cat"}},
		"arguments are not expanded":   {command: []string{"printf", "%s|", "", "$HOME", "a b", "*"}, wantOut: "|$HOME|a b|*|"},
		"environment":                  {command: []string{"sort", "-z", "/proc/self/environ"}, env: env, wantOut: sortedEnvironment(env)},
		"empty environment":            {command: []string{"sort", "-z", "/proc/self/environ"}, wantOut: sortedEnvironment(nil)},
		"file descriptors":             {command: []string{"sh", "-c", "for fd in 2 3 4 5; do if [ -e /proc/$$$$/fd/$fd ]; then echo $fd; fi; done"}, wantOut: "2\n"},
		"stdout is closed":             {command: []string{"echo"}, out: closedPipe{}, wantErr: syscall.EPIPE},
		"stdin fails":                  {command: []string{"cat"}, stdin: iotest.ErrReader(os.ErrPermission), wantErr: os.ErrPermission},
		"holder exits":                 {command: []string{"true"}, noHolder: true, wantErr: errHolderExited},
	} {
		t.Run(name, func(t *testing.T) {
			settings := Settings{Stdin: tc.stdin != nil, GracePeriod: time.Minute}
			executor := holder.executor(t, &v1.Container{Command: tc.command[:1], Args: tc.command[1:]}, settings)
			executor.env, executor.delay = tc.env, tc.delay
			if tc.noHolder {
				executor.holder = holderCommand{"true"}
			}
			var out, errOut bytes.Buffer
			if tc.out == nil {
				tc.out = &out
			}
			options := remotecommand.StreamOptions{Stdin: tc.stdin, Stdout: tc.out, Stderr: &errOut}
			_, err := session{options: options, settings: settings}.stream(t.Context(), executor, confirmation)
			if !errors.Is(err, tc.wantErr) || out.String() != tc.wantOut || errOut.String() != tc.wantErrOut {
				t.Errorf("got %q, %q and error %v, want %q, %q and %v", &out, &errOut, err, tc.wantOut, tc.wantErrOut, tc.wantErr)
			}
		})
	}
}

// blockedExecutor fails to write output, and then cannot close its connection.
type blockedExecutor struct {
	remotecommand.Executor
	unblock <-chan struct{}
}

func (e blockedExecutor) StreamWithContext(_ context.Context, options remotecommand.StreamOptions) error {
	_, err := options.Stdout.Write([]byte{stx, '\n', 'a'})
	<-e.unblock
	return err
}

func TestStreamReturnsWhileInputIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := stream(t.Context(), blockedExecutor{unblock: t.Context().Done()}, Settings{}, remotecommand.StreamOptions{Stdout: closedPipe{}})
		if !errors.Is(err, syscall.EPIPE) {
			t.Errorf("got error %v, want EPIPE", err)
		}
	})
}

// The filter has all of its input, but is still working when the command exits.
func TestOutputOfAFilterIsComplete(t *testing.T) {
	const script = `exec > >(while kill -0 $$$$ 2>/dev/null; do sleep 0.01; done; exec cat); seq 100`
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		var out bytes.Buffer
		executor := holder.executor(t, &v1.Container{Command: []string{"bash", "-c", script}}, defaultSettings)
		_, err := stream(t.Context(), executor, defaultSettings, remotecommand.StreamOptions{Stdout: &out, Stderr: io.Discard})
		if lines := strings.Count(out.String(), "\n"); err != nil || lines != 100 {
			t.Errorf("got %d lines and error %v, want 100", lines, err)
		}
	})
}

func TestStreamReportsCutOutput(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		var errOut bytes.Buffer
		executor := holder.executor(t, &v1.Container{Command: []string{"sh", "-c", "sleep 600 &"}}, defaultSettings)
		report, err := stream(t.Context(), executor, defaultSettings, remotecommand.StreamOptions{Stdout: io.Discard, Stderr: &errOut})
		if err != nil || !report.IsCut || errOut.Len() > 0 {
			t.Errorf("got %+v, stderr %q and error %v, want only the report of a cut", report, &errOut, err)
		}
	})
}

// The script ignores the limit, and must not confirm it.
func TestOnlyTheProgramEnforcesATimeLimit(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		var isConfirmed, isExceeded atomic.Bool
		settings := Settings{ReportExit: true, TimeLimit: time.Millisecond, OnEvent: func(event Event) {
			isConfirmed.CompareAndSwap(false, event == LimitConfirmed)
			isExceeded.CompareAndSwap(false, event == LimitExceeded)
		}}
		duration, want := "0.2", holder.isProgram()
		if want {
			duration = "600"
		}
		var out, errOut bytes.Buffer
		executor := holder.executor(t, &v1.Container{Command: []string{"sleep", duration}}, settings)
		report, err := stream(t.Context(), executor, settings, remotecommand.StreamOptions{Stdout: &out, Stderr: &errOut})
		if err != nil || out.Len()+errOut.Len() > 0 {
			t.Errorf("got %q, %q and error %v", &out, &errOut, err)
		}
		if got := []bool{isConfirmed.Load(), isExceeded.Load(), report.ExitCode == nil}; slices.Contains(got, !want) {
			t.Errorf("got %v, want each to be %t", got, want)
		}
	})
}

func TestStreamReportsAStop(t *testing.T) {
	command := []string{"sh", "-c", "trap 'exit 0' TERM; kill $PPID; while :; do sleep 0.1; done"}
	executor := holderCommand{program}.executor(t, &v1.Container{Command: command}, defaultSettings)
	var errOut bytes.Buffer
	report, err := stream(t.Context(), executor, defaultSettings, remotecommand.StreamOptions{Stdout: io.Discard, Stderr: &errOut})
	if err != nil || !report.IsStopped || errOut.Len() > 0 {
		t.Errorf("got %+v, stderr %q and error %v, want only the report of a stop", report, &errOut, err)
	}
}

func sortedEnvironment(env []string) string {
	return strings.Join(slices.Sorted(slices.Values(append(env, "PATH=/usr/bin:/bin"))), "\x00") + "\x00"
}

// cuttingExecutor reports a success, as a WebSocket proxy and conmon do, but
// drops the end of one output.
type cuttingExecutor struct {
	localExecutor
	cutsStderr bool
}

type cuttingWriter struct {
	io.Writer
	cut func()
}

func (w cuttingWriter) Write(data []byte) (int, error) {
	before, _, found := bytes.Cut(data, []byte("\x03"))
	if found {
		defer w.cut()
	}
	_, err := w.Writer.Write(before)
	return len(data), err
}

func (e cuttingExecutor) StreamWithContext(ctx context.Context, options remotecommand.StreamOptions) error {
	ctx, cut := context.WithCancel(ctx)
	defer cut()
	if e.cutsStderr {
		options.Stderr = cuttingWriter{options.Stderr, cut}
	} else {
		options.Stdout = cuttingWriter{options.Stdout, cut}
	}
	_ = e.localExecutor.StreamWithContext(ctx, options)
	return nil
}

func TestStreamNeedsEachEndMarker(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		for _, cutsStderr := range []bool{false, true} {
			executor := cuttingExecutor{holder.executor(t, &v1.Container{Command: []string{"echo"}}, defaultSettings), cutsStderr}
			options := remotecommand.StreamOptions{Stdout: io.Discard, Stderr: io.Discard}
			if _, err := (session{options: options}).stream(t.Context(), executor, confirmedByMarkers); !errors.Is(err, errNoEndMarker) {
				t.Errorf("cutsStderr=%t: got error %v, want %v", cutsStderr, err, errNoEndMarker)
			}
			exited := make(chan struct{})
			s := session{options: options, exited: exited, settings: Settings{OnEvent: func(Event) { close(exited) }}}
			if report, err := s.stream(t.Context(), executor, confirmedByRuntime); err != nil || !report.IsIncomplete {
				t.Errorf("cutsStderr=%t: got %+v and error %v, want incomplete output", cutsStderr, report, err)
			}
		}
	})
}

// The runtime can deliver the handshake and the command's first bytes in one frame.
func TestHeldOutputKeepsBytesAfterHandshake(t *testing.T) {
	var out bytes.Buffer
	const frame = "\x06\x02\r\na\x02"
	if n, err := newHeldOutput(&out, nil).Write([]byte(frame)); n != len(frame) || err != nil || out.String() != "a\x02" {
		t.Errorf("got output %q, %d bytes written and error %v, want %q and %d bytes", &out, n, err, "a\x02", len(frame))
	}
}

func TestHeldOutputFindsTheConfirmation(t *testing.T) {
	for frames, want := range map[string]bool{"\x06\x02\x06\n": true, "\x02|\x06|\r\n": true, "\x06\x02\n": false, "\x02\n\x06": false, "\x02|\n|\x06": false} {
		got := false
		output := newHeldOutput(io.Discard, func(event Event) { got = event == LimitConfirmed })
		for frame := range strings.SplitSeq(frames, "|") {
			_, _ = output.Write([]byte(frame))
		}
		if got != want {
			t.Errorf("%q: got %t", frames, got)
		}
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
