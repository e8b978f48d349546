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
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/creack/pty"

	"k8s.io/client-go/tools/remotecommand"
)

// hangTimeout only turns a hang into a failure.
const hangTimeout = 2 * time.Minute

// fakeRuntime runs the real holder. Like a runtime, it lets one client after another attach, and
// drops the output while there is none.
type fakeRuntime struct {
	remotecommand.Executor
	cmd    *exec.Cmd
	stdin  io.Writer
	exited chan struct{}
	// dropsOutput makes the runtime drop the output for which its queue has no capacity.
	dropsOutput bool
	// resetAfter resets each connection after that many bytes of output.
	resetAfter int
	// isAway makes each attach fail.
	isAway               atomic.Bool
	connections, dropped atomic.Int32

	mutex  sync.Mutex
	client *attachedClient
}

type attachedClient struct {
	queue chan []byte
	ctx   context.Context
	reset context.CancelFunc
}

// start starts the holder with a shell script.
func (r *fakeRuntime) start(t *testing.T, isTerminal bool, script string, args ...string) *fakeRuntime {
	t.Helper()
	r.cmd, r.exited = exec.Command(program, append([]string{"sh", "-c", script}, args...)...), make(chan struct{})
	var stdout io.Reader
	if isTerminal {
		terminal, err := pty.Start(r.cmd)
		must(t, err)
		t.Cleanup(func() { _ = terminal.Close() })
		r.stdin, stdout = terminal, terminal
	} else {
		var inErr, outErr error
		r.stdin, inErr = r.cmd.StdinPipe()
		stdout, outErr = r.cmd.StdoutPipe()
		must(t, errors.Join(inErr, outErr, r.cmd.Start()))
	}
	go func() {
		_, _ = io.Copy(r, stdout)
		_ = r.cmd.Wait()
		close(r.exited)
	}()
	t.Cleanup(func() { _ = r.cmd.Process.Signal(syscall.SIGTERM) })
	return r
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *fakeRuntime) attached() *attachedClient {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return r.client
}

// Write receives the container's output.
func (r *fakeRuntime) Write(data []byte) (int, error) {
	client := r.attached()
	if client == nil {
		return len(data), nil
	}
	if r.dropsOutput && len(client.queue) == cap(client.queue) {
		r.dropped.Add(1)
		return len(data), nil
	}
	select {
	case client.queue <- bytes.Clone(data):
	case <-client.ctx.Done():
	}
	return len(data), nil
}

func (r *fakeRuntime) StreamWithContext(ctx context.Context, options remotecommand.StreamOptions) error {
	if r.isAway.Load() || isClosed(r.exited) {
		return syscall.ECONNREFUSED
	}
	r.connections.Add(1)
	client := &attachedClient{queue: make(chan []byte, 8)}
	client.ctx, client.reset = context.WithCancel(ctx)
	defer client.reset()
	r.mutex.Lock()
	r.client = client
	r.mutex.Unlock()
	go func() { _, _ = io.Copy(r.stdin, options.Stdin) }()
	for total := 0; r.resetAfter == 0 || total < r.resetAfter; {
		select {
		case data := <-client.queue:
			if r.dropsOutput {
				// The network is slower than the container.
				time.Sleep(200 * time.Microsecond)
			}
			_, _ = options.Stdout.Write(data)
			total += len(data)
		case <-client.ctx.Done():
			return syscall.ECONNRESET
		case <-r.exited:
			if len(client.queue) == 0 {
				return nil
			}
		}
	}
	return syscall.ECONNRESET
}

// leave begins an outage.
func (r *fakeRuntime) leave() {
	r.isAway.Store(true)
	r.attached().reset()
}

func (r *fakeRuntime) relay(ctx context.Context, settings Settings, options remotecommand.StreamOptions) (Report, error) {
	settings.Relay, settings.Stdin, settings.ReportExit = true, options.Stdin != nil, !options.Tty
	settings.GracePeriod = cmp.Or(settings.GracePeriod, time.Hour)
	if options.Stderr == nil {
		options.Stderr = io.Discard
	}
	dial := func() (remotecommand.Executor, error) { return r, nil }
	report, _, err := newSession(options, settings, r.exited).try(ctx, dial, confirmedByRuntime)
	return report, err
}

func (r *fakeRuntime) expectExit(t *testing.T, want int) {
	t.Helper()
	await(t, r.exited)
	if got := r.cmd.ProcessState.ExitCode(); got != want {
		t.Errorf("the holder has exited with %d, want %d", got, want)
	}
}

func await[T any](t *testing.T, channel <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-channel:
	case <-time.After(hangTimeout):
		t.Fatal("timed out")
	}
	return value
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

// triggerWriter calls a function before its first write.
type triggerWriter struct {
	out     io.Writer
	trigger func()
}

func (w *triggerWriter) Write(data []byte) (int, error) {
	if trigger := w.trigger; trigger != nil {
		w.trigger = nil
		trigger()
	}
	return w.out.Write(data)
}

func TestRelayOutlastsResets(t *testing.T) {
	t.Parallel()
	input := randomBytes(5e6)
	runtime := (&fakeRuntime{resetAfter: 500e3}).start(t, false, "tee /dev/stderr; exit 0")
	var out, errOut bytes.Buffer
	var mutex sync.Mutex
	var events strings.Builder
	settings := Settings{OnConnection: func(lost error) {
		mutex.Lock()
		defer mutex.Unlock()
		events.WriteString(map[bool]string{true: "lost ", false: "restored "}[lost != nil])
	}}
	report, err := runtime.relay(t.Context(), settings, remotecommand.StreamOptions{Stdin: bytes.NewReader(input), Stdout: &out, Stderr: &errOut})
	if err != nil || report.ExitCode == nil || !bytes.Equal(out.Bytes(), input) || !bytes.Equal(errOut.Bytes(), input) {
		t.Errorf("got %+v, %d and %d bytes, and error %v, want the input twice", report, out.Len(), errOut.Len(), err)
	}
	runtime.expectExit(t, 0)
	mutex.Lock()
	defer mutex.Unlock()
	if got := events.String(); got != strings.Repeat("lost restored ", max(strings.Count(got, "lost"), 8)) {
		t.Errorf("got the events %q, want at least eight pairs", got)
	}
}

// conmon drops attached output if the client is slower than the container.
func TestRelayRepeatsOutputThatTheRuntimeDrops(t *testing.T) {
	t.Parallel()
	want, path := randomBytes(20e6), filepath.Join(t.TempDir(), "data")
	must(t, os.WriteFile(path, want, 0o600))
	runtime := (&fakeRuntime{dropsOutput: true}).start(t, false, `cat "$0"`, path)
	var out bytes.Buffer
	slowReader := &triggerWriter{&out, func() { time.Sleep(500 * time.Millisecond) }}
	report, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdout: slowReader})
	if err != nil || report.ExitCode == nil || !bytes.Equal(out.Bytes(), want) {
		t.Errorf("got %+v, %d of %d bytes, and error %v", report, out.Len(), len(want), err)
	}
	if runtime.dropped.Load() == 0 {
		t.Error("the runtime has dropped nothing")
	}
}

// The time limit is no stop, so the holder waits for a client that it has not heard for long.
func TestRelayWaitsForItsClientAfterTheExit(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]time.Duration{"exit": 0, "time limit": 2 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runtime := (&fakeRuntime{}).start(t, false, `trap 'echo b; exit 0' TERM; echo a; sleep $0 & wait; echo b`, map[bool]string{true: "1", false: "600"}[limit == 0])
			var out bytes.Buffer
			var isOverLimit atomic.Bool
			settings := Settings{TimeLimit: limit, OnEvent: func(event Event) { isOverLimit.CompareAndSwap(false, event == LimitExceeded) }}
			report, err := runtime.relay(t.Context(), settings, remotecommand.StreamOptions{Stdout: &triggerWriter{&out, func() {
				runtime.leave()
				time.AfterFunc(6*time.Second, func() { runtime.isAway.Store(false) })
			}}})
			if err != nil || report.IsIncomplete || out.String() != "a\nb\n" || isOverLimit.Load() != (limit > 0) {
				t.Errorf("got %+v, %q and error %v; over the limit: %t", report, &out, err, isOverLimit.Load())
			}
			runtime.expectExit(t, 0)
		})
	}
}

// The filter works for longer than the time limit, but only because its output is full.
func TestOutageDoesNotCountForAFilter(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, false, `exec bash -c 'exec > >(cat; head -c 5000000 /dev/zero); echo'`)
	var out bytes.Buffer
	report, err := runtime.relay(t.Context(), Settings{TimeLimit: 4 * time.Second}, remotecommand.StreamOptions{Stdout: &triggerWriter{&out, func() {
		runtime.leave()
		time.AfterFunc(6*time.Second, func() { runtime.isAway.Store(false) })
	}}})
	if err != nil || report.ExitCode == nil || out.Len() != 5000001 {
		t.Errorf("got %+v, %d bytes and error %v", report, out.Len(), err)
	}
}

func TestRelayEndsTheInputOnlyOnRequest(t *testing.T) {
	t.Parallel()
	for name, isConnected := range map[string]bool{"input fails": true, "client dies": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "committed")
			// The handler writes more than the buffers take, and must finish without a client.
			runtime := (&fakeRuntime{}).start(t, false, `trap 'head -c 5000000 /dev/zero; exit 7' TERM; exec 3<&0; { cat <&3 && : >"$0"; } & wait`, path)
			input, feed := io.Pipe()
			go func() { _, _ = io.WriteString(feed, "half") }()
			_, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdin: input, Stdout: &triggerWriter{io.Discard, func() {
				if !isConnected {
					runtime.leave()
					must(t, runtime.stdin.(io.Closer).Close())
				}
				_ = feed.CloseWithError(os.ErrPermission)
			}}})
			if !errors.Is(err, os.ErrPermission) {
				t.Errorf("got error %v", err)
			}
			time.Sleep(500 * time.Millisecond)
			must(t, runtime.cmd.Process.Signal(syscall.SIGTERM))
			runtime.expectExit(t, 7)
			if _, err := os.Stat(path); err == nil {
				t.Error("the command has seen an end of input")
			}
		})
	}
}

// The runtime's SIGKILL would close the input before the kernel kills the command.
func TestStopKillsACommandBeforeItsInputEnds(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, false, `trap '' TERM; echo; cat`)
	input, feed := io.Pipe()
	defer feed.Close() //nolint:errcheck
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := runtime.relay(ctx, Settings{GracePeriod: time.Second}, remotecommand.StreamOptions{Stdin: input, Stdout: &triggerWriter{io.Discard, func() {
		_ = runtime.cmd.Process.Signal(syscall.SIGTERM)
	}}})
	must(t, err)
	runtime.expectExit(t, 137)
}

func TestReloadSignalDoesNotEndTheWaitForTheClient(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, false, `trap : USR1; echo a; kill -USR1 $PPID; sleep 1; echo b`)
	var out bytes.Buffer
	report, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdout: &triggerWriter{&out, func() {
		runtime.leave()
		time.AfterFunc(7*time.Second, func() { runtime.isAway.Store(false) })
	}}})
	if err != nil || report.IsIncomplete || out.String() != "a\nb\n" {
		t.Errorf("got %+v, %q and error %v", report, &out, err)
	}
}

func TestStopDoesNotWaitForASilentClient(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]string{"little output": "1", "full buffers": "5000000"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runtime := (&fakeRuntime{}).start(t, false, `trap 'head -c $0 /dev/zero; exit 0' TERM; echo; while :; do sleep 0.1; done`, size)
			report, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdout: &triggerWriter{io.Discard, func() {
				runtime.leave()
				_ = runtime.cmd.Process.Signal(syscall.SIGTERM)
			}}})
			if err != nil || !report.IsIncomplete {
				t.Errorf("got %+v and error %v, want incomplete output", report, err)
			}
			runtime.expectExit(t, 0)
		})
	}
}

func TestStopWaitsForASlowClient(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, false, `trap 'head -c 1500000 /dev/zero; exit 0' TERM; echo; while :; do sleep 0.1; done`)
	var out bytes.Buffer
	report, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdout: &triggerWriter{&out, func() {
		_ = runtime.cmd.Process.Signal(syscall.SIGTERM)
		time.Sleep(6 * time.Second)
	}}})
	if err != nil || !report.IsStopped || report.IsIncomplete || out.Len() != 1500001 {
		t.Errorf("got %+v, %d bytes and error %v", report, out.Len(), err)
	}
}

func TestRelayReportsAKilledHolder(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, false, "kill -KILL $PPID")
	report, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Stdout: io.Discard})
	if err != nil || !report.IsIncomplete || report.ExitCode != nil {
		t.Errorf("got %+v and error %v, want incomplete output", report, err)
	}
}

// sizeQueue is a TerminalSizeQueue.
type sizeQueue chan *remotecommand.TerminalSize

func (q sizeQueue) Next() *remotecommand.TerminalSize { return <-q }

func TestRelayedTerminalOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, true, `stty -echo; stty size; read line; stty size; echo "$line" >/dev/tty; stat -L -c %a /dev/stdout; exit 3`)
	keys, typist := io.Pipe()
	sizes := make(sizeQueue)
	defer close(sizes)
	go func() { sizes <- &remotecommand.TerminalSize{Width: 300, Height: 31} }()
	var out bytes.Buffer
	_, err := runtime.relay(t.Context(), Settings{}, remotecommand.StreamOptions{Tty: true, Stdin: keys, TerminalSizeQueue: sizes, Stdout: &triggerWriter{&out, func() {
		runtime.leave()
		// The second size is taken only after the first one has been passed on.
		for range 2 {
			sizes <- &remotecommand.TerminalSize{Width: 80, Height: 24}
		}
		_, _ = io.WriteString(typist, "ab\x7fc\x10\r")
		runtime.isAway.Store(false)
	}}})
	if want := "31 300\r\n24 80\r\nac\x10\r\n666\r\n"; err != nil || out.String() != want {
		t.Errorf("got %q and error %v, want %q", &out, err, want)
	}
	runtime.expectExit(t, 3)
}

func TestCtrlCGivesUpDuringAnOutage(t *testing.T) {
	t.Parallel()
	runtime := (&fakeRuntime{}).start(t, true, "echo; exec sleep 600")
	keys, typist := io.Pipe()
	settings := Settings{OnConnection: func(error) { _, _ = typist.Write([]byte{ctrlC}) }}
	_, err := runtime.relay(t.Context(), settings, remotecommand.StreamOptions{Tty: true, Stdin: keys, Stdout: &triggerWriter{io.Discard, runtime.leave}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v, want a cancellation", err)
	}
}

// The loop stands for each holder that answers an empty line, and ignores the greeting.
func TestHolderWithoutARelayReleasesNothing(t *testing.T) {
	t.Parallel()
	executor := executorFunc(func(ctx context.Context, options remotecommand.StreamOptions) error {
		cmd := exec.CommandContext(ctx, "sh", "-c", `while read -r line; do case $line in '') printf '\006' ;; *=*) exit 9 ;; esac; done`)
		cmd.Stdin, cmd.Stdout = iotest.OneByteReader(options.Stdin), options.Stdout
		return cmd.Run()
	})
	s := newSession(remotecommand.StreamOptions{Stdin: iotest.ErrReader(os.ErrPermission)}, Settings{Relay: true}, nil)
	report, isFinal, err := s.try(t.Context(), executor.dial, confirmedByRuntime)
	if report.IsReleased || !isFinal || !errors.Is(err, ErrNoRelay) {
		t.Errorf("got %+v and error %v, want %v; final: %t", report, err, ErrNoRelay, isFinal)
	}
}
