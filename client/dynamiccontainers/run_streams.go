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

package dynamiccontainers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/stdio"
)

// exitReportDelay is how long to wait for the pod status to report an exit after a stream closed.
const exitReportDelay = 5 * time.Second

// streamer connects a running container to the command's streams, and returns after the end of its
// output. exited is closed when the pod status reports the exit. succeeded is true only if the
// streams themselves show that the command has succeeded.
type streamer func(ctx context.Context, pod *v1.Pod, name string, exited <-chan struct{}) (succeeded bool, err error)

func noStreams(context.Context, *v1.Pod, string, <-chan struct{}) (bool, error) {
	return false, nil
}

// stream is a running streamer.
type stream struct {
	// done is closed after succeeded and err are set. err is nil or a *StreamError.
	done      chan struct{}
	succeeded bool
	err       error

	noteExit, cancel func()
}

// startStream starts the streamer. The stream outlasts the context, because a canceled command can
// write output while it terminates.
func startStream(ctx context.Context, streamer streamer, pod *v1.Pod, name string) *stream {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	exited := make(chan struct{})
	s := &stream{done: make(chan struct{}), noteExit: sync.OnceFunc(func() { close(exited) }), cancel: cancel}
	go func() {
		defer close(s.done)
		succeeded, err := streamer(ctx, pod, name, exited)
		s.succeeded = succeeded
		if err != nil {
			s.err = &StreamError{Err: err}
		}
	}()
	return s
}

// wait returns the error of a terminated container's stream. If the timeout is zero, it has none.
func (s *stream) wait(timeout time.Duration) error {
	var timedOut <-chan time.Time
	if timeout > 0 {
		timedOut = time.After(timeout)
	}
	select {
	case <-timedOut:
		return &StreamError{Err: fmt.Errorf("the remaining output was not copied within %v", timeout)}
	case <-s.done:
	}
	// If the container has terminated before its command started, there is no output to lose.
	if errors.Is(s.err, stdio.ErrNotStarted) {
		return nil
	}
	return s.err
}

// exactStreamer returns the streamer for a held container, and can change that container.
func (r *run) exactStreamer(held *v1.Container) streamer {
	options := remotecommand.StreamOptions{Stdin: r.cmd.Stdin, Stdout: r.cmd.Stdout, Stderr: r.cmd.Stderr}
	var detector *stdio.SuccessDetector
	// If the container stays, the caller may expect its status to show the exit.
	if r.cmd.Terminal == nil && !r.cmd.Keep {
		detector = stdio.DetectSuccess(held, r.cmd.Stderr)
		options.Stderr = detector
	}
	return func(ctx context.Context, pod *v1.Pod, name string, _ <-chan struct{}) (bool, error) {
		if err := r.attach(ctx, pod, name, options, stdio.Stream); err != nil || detector == nil {
			return false, err
		}
		return detector.Finish()
	}
}

type attachFunc func(context.Context, *rest.Config, *url.URL, remotecommand.StreamOptions) error

// attach attaches stdin, and the output streams that the options have.
func (r *run) attach(ctx context.Context, pod *v1.Pod, name string, options remotecommand.StreamOptions, connect attachFunc) error {
	if r.cmd.Terminal != nil {
		options.Tty = true
		options.Stderr = nil
	}
	parameters := &v1.PodAttachOptions{Container: name, Stdin: true, Stdout: options.Stdout != nil, Stderr: options.Stderr != nil, TTY: options.Tty}
	request := r.client.rest.Post().Namespace(pod.Namespace).Resource("pods").Name(pod.Name).SubResource("attach")
	attach := func(sizes remotecommand.TerminalSizeQueue) error {
		options.TerminalSizeQueue = sizes
		return connect(ctx, r.client.config, request.VersionedParams(parameters, scheme.ParameterCodec).URL(), options)
	}
	if r.cmd.Terminal == nil {
		return attach(nil)
	}
	return r.cmd.Terminal(attach)
}

// streamLogs is the streamer for a container that is not held. It copies the output from the logs,
// because attaching would miss its beginning. Only a terminal receives its output through attach.
func (r *run) streamLogs(ctx context.Context, pod *v1.Pod, name string, exited <-chan struct{}) (bool, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// A stream can fail or close only because the container has exited.
	failUnlessExited := func(err error) {
		select {
		case <-exited:
		case <-ctx.Done():
		case <-time.After(exitReportDelay):
			cancel(err)
		}
	}
	if r.cmd.Terminal != nil {
		r.warn(errors.New("if you don't see a command prompt, try pressing enter"))
		err := r.attach(ctx, pod, name, remotecommand.StreamOptions{Stdin: r.cmd.Stdin, Stdout: r.cmd.Stdout}, stdio.Attach)
		if err == nil {
			return false, nil
		}
		failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
	} else if r.cmd.Stdin != nil {
		go func() {
			if err := r.attach(ctx, pod, name, remotecommand.StreamOptions{Stdin: r.cmd.Stdin}, stdio.Attach); err != nil {
				failUnlessExited(fmt.Errorf("failed to attach to the container: %w", err))
			}
		}()
	}

	logs, err := r.client.Pods.Pods(pod.Namespace).GetLogs(pod.Name, &v1.PodLogOptions{Container: name, Follow: true}).Stream(ctx)
	if err == nil {
		defer logs.Close() //nolint:errcheck
		_, err = io.Copy(r.cmd.Stdout, logs)
	}
	switch {
	case apierrors.IsForbidden(err):
		r.warn(fmt.Errorf("the output is not available: %w", err))
		// Returning would end the input.
		select {
		case <-exited:
		case <-ctx.Done():
		}
		return false, context.Cause(ctx)
	case err != nil:
		return false, cmp.Or(context.Cause(ctx), fmt.Errorf("failed to copy the logs of container %s: %w", name, err))
	}
	failUnlessExited(fmt.Errorf("the connection to the logs of container %s was lost", name))
	return false, context.Cause(ctx)
}

// guardWriters wraps the command's writers, so that they get no concurrent writes, and none after
// stop has returned. A nil writer discards its output.
func guardWriters(cmd *Command) (stop func()) {
	stdout, stderr := newGuardedWriter(cmd.Stdout), newGuardedWriter(cmd.Stderr)
	if cmd.Stdout != nil && reflect.ValueOf(cmd.Stdout).Comparable() && cmd.Stdout == cmd.Stderr {
		stderr = stdout
	}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	return func() {
		stdout.close()
		stderr.close()
	}
}

type guardedWriter struct {
	out io.Writer
	// writing has a value during a write.
	writing chan struct{}
	closed  atomic.Bool
}

func newGuardedWriter(out io.Writer) *guardedWriter {
	if out == nil {
		out = io.Discard
	}
	return &guardedWriter{out: out, writing: make(chan struct{}, 1)}
}

func (w *guardedWriter) Write(data []byte) (int, error) {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()
	if w.closed.Load() {
		return 0, io.ErrClosedPipe
	}
	return w.out.Write(data)
}

// close waits for a write in progress. A write that blocks cannot be canceled, so close gives up.
func (w *guardedWriter) close() {
	w.closed.Store(true)
	select {
	case w.writing <- struct{}{}:
		<-w.writing
	case <-time.After(time.Second):
	}
}
