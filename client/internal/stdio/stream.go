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
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/transport"
)

var (
	errStreamClosed = errors.New("the connection to the container was lost")
	errHolderExited = errors.New("the container has exited")
	errNoResponse   = fmt.Errorf("the container did not respond in %v", ReleaseTimeout)
	errNoEndMarker  = errors.New("the output may be incomplete: the connection was lost, or the container was killed")
)

// confirmation is what shows that a connection without end markers has ended with its container.
type confirmation int

const (
	confirmedByRuntime confirmation = iota
	// A proxy that translates WebSockets reports a lost connection to the runtime as a success.
	confirmedByMarkers
)

// Report is what Stream has learned about a command.
type Report struct {
	// IsReleased is false if the command has not started and never will.
	IsReleased bool
	// ExitCode is nil without Settings.ReportExit, and if the pod status can say more about the exit:
	// after a stop signal, or if a failed command was killed, has run out of memory, or has written a
	// termination message to the default path.
	ExitCode *int
	// IsCut is true if the holder has signaled or killed processes that had an output stream open.
	IsCut bool
	// IsStopped is true if the holder has received SIGTERM, SIGINT or SIGQUIT before the command and
	// its filters had exited. The exit code then does not show that the command has done its work.
	IsStopped bool
	// IsIncomplete is true if the container has exited before the end of its output had arrived, for
	// example because the holder was killed.
	IsIncomplete bool
}

// session has what all connections to one held container share.
type session struct {
	options  remotecommand.StreamOptions
	settings Settings
	exited   <-chan struct{}
	// sizes is nil unless a relay has a terminal with a size.
	sizes *windowSizes
}

func newSession(options remotecommand.StreamOptions, settings Settings, exited <-chan struct{}) session {
	s := session{options: options, settings: settings, exited: exited}
	if settings.Relay && options.TerminalSizeQueue != nil {
		s.sizes = &windowSizes{}
		go s.sizes.follow(options.TerminalSizeQueue)
	}
	return s
}

// stream makes one connection. If it has not released the command, it has not used the streams of
// the options, and the error is not nil.
func (s session) stream(ctx context.Context, executor remotecommand.Executor, confirmation confirmation) (_ Report, err error) {
	// The executor only logs errors of the streams. The cause of this context returns them instead.
	ctx, cancel := context.WithCancelCause(klog.NewContext(ctx, klog.Logger{}))
	defer cancel(nil)
	// The pipe lets the input end while a read of stdin is blocked.
	unread, feed := io.Pipe()
	defer unread.Close() //nolint:errcheck

	options := s.options
	markers := &markers{text: rand.String(markerLength), notify: s.settings.notify}
	if !options.Tty {
		markers.onEnd = func() { _ = feed.Close() }
	}
	outputs := s.outputs(markers, cancel)
	options.Stdout = outputs[0]
	if !options.Tty {
		options.Stderr = outputs[1]
	}
	line := s.settings.releaseLine(markers.text)
	handshake := newHandshake(outputs)
	options.Stdin = io.MultiReader(handshake, strings.NewReader(line+"\n"), unread)

	go func() {
		select {
		case <-handshake.released:
			s.settings.notify(Released)
			s.feedInput(feed, confirmation, cancel)
		case <-handshake.canceled:
		}
	}()
	go s.limitHandshake(ctx, handshake, cancel)

	// The executor cannot close its connection while a write of input is blocked.
	done := make(chan error, 1)
	go func() { done <- executor.StreamWithContext(ctx, options) }()
	select {
	case err = <-done:
		if _, isComplete := markers.collected(); confirmation == confirmedByMarkers && isComplete {
			err = nil
		}
		if err == nil {
			err = markers.flush()
		}
	case <-ctx.Done():
	}
	err = cmp.Or(context.Cause(ctx), err)
	if handshake.cancel() {
		return Report{}, cmp.Or(err, errHolderExited)
	}
	report, isComplete := markers.collected()
	report.IsReleased = true
	switch {
	case ctx.Err() != nil || isComplete:
		return report, err
	case err != nil && confirmation == confirmedByRuntime:
		return report, err
	case err != nil:
		return report, fmt.Errorf("%w: %w", errNoEndMarker, err)
	case confirmation == confirmedByRuntime && s.exitsSoon(ctx):
		report.IsIncomplete = true
		return report, nil
	}
	return report, errNoEndMarker
}

// outputs returns the writers for stdout and, without a terminal, for stderr. They pass on only the
// command's output.
func (s session) outputs(markers *markers, cancel context.CancelCauseFunc) (outputs []*heldOutput) {
	writers := []io.Writer{s.options.Stdout}
	if !s.options.Tty {
		writers = append(writers, s.options.Stderr)
	}
	for _, writer := range writers {
		outputs = append(outputs, newHeldOutput(markers.filter(checkedWriter{writer, cancel}), s.settings.notify))
	}
	return outputs
}

// exitsSoon tells a killed holder from a runtime that has only closed the connection.
func (s session) exitsSoon(ctx context.Context) bool {
	select {
	case <-s.exited:
		return true
	case <-ctx.Done():
	case <-time.After(transport.RetryTimeout):
	}
	return false
}

// feedInput copies the input of a released command.
func (s session) feedInput(feed io.WriteCloser, confirmation confirmation, cancel context.CancelCauseFunc) {
	if s.options.Stdin != nil {
		_, _ = io.Copy(feed, checkedReader{s.options.Stdin, cancel})
	} else if confirmation == confirmedByMarkers {
		// The open input keeps the holder running until its end markers have arrived.
		return
	}
	_ = feed.Close()
}

// limitHandshake cancels a connection to a holder that will not answer.
func (s session) limitHandshake(ctx context.Context, handshake *handshake, cancel context.CancelCauseFunc) {
	cause := errHolderExited
	select {
	case <-ctx.Done():
		return
	case <-s.exited:
	case <-time.After(ReleaseTimeout):
		cause = errNoResponse
	}
	if handshake.cancel() {
		cancel(cause)
	}
}

type checkedWriter struct {
	io.Writer
	cancel context.CancelCauseFunc
}

func (w checkedWriter) Write(data []byte) (int, error) {
	n, err := w.Writer.Write(data)
	if err != nil {
		w.cancel(fmt.Errorf("failed to write output: %w", err))
	}
	return n, err
}

type checkedReader struct {
	reader io.Reader
	cancel context.CancelCauseFunc
}

func (r checkedReader) Read(buffer []byte) (int, error) {
	n, err := r.reader.Read(buffer)
	if err != nil && !errors.Is(err, io.EOF) {
		r.cancel(fmt.Errorf("failed to read input: %w", err))
	}
	return n, err
}
