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
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"
)

var (
	errStreamClosed = errors.New("the connection to the container was lost")
	errShellExited  = errors.New(string(Shell) + " exited")
	errNoEndMarker  = errors.New("the output may be incomplete: the connection was lost, or the container was killed")
)

// confirmation is what shows that the output is complete. Its value begins the release line.
type confirmation string

const (
	confirmedByRuntime confirmation = ""
	// A proxy that translates WebSockets reports a lost connection to the runtime as a success.
	confirmedByMarkers confirmation = "+"
)

// session has what all connections to one held container share.
type session struct {
	options remotecommand.StreamOptions
	exited  <-chan struct{}
}

// stream makes one connection. If it has not released the command, it has not used the streams of
// the options, and the error is not nil.
func (s session) stream(ctx context.Context, executor remotecommand.Executor, confirmation confirmation) (released bool, err error) {
	// The executor only logs errors of the streams. The cause of this context returns them instead.
	ctx, cancel := context.WithCancelCause(klog.NewContext(ctx, klog.Logger{}))
	defer cancel(nil)
	// The pipe lets the input end while a read of stdin is blocked.
	unread, feed := io.Pipe()
	defer unread.Close() //nolint:errcheck

	options := s.options
	line := string(confirmation) + rand.String(markerLength)
	end := &endMarkers{text: line}
	if !options.Tty {
		end.onComplete = func() { _ = feed.Close() }
	}
	var stdout io.Writer = checkedWriter{options.Stdout, cancel}
	if confirmation == confirmedByMarkers {
		stdout = end.expectIn(stdout)
	}
	outputs := []*heldOutput{newHeldOutput(stdout)}
	options.Stdout = outputs[0]
	if !options.Tty {
		outputs = append(outputs, newHeldOutput(end.expectIn(checkedWriter{options.Stderr, cancel})))
		options.Stderr = outputs[1]
	}
	handshake := newHandshake(outputs)
	options.Stdin = io.MultiReader(handshake, strings.NewReader(line+"\n"), unread)

	go func() {
		select {
		case <-handshake.released:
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
		if confirmation == confirmedByMarkers && end.isComplete() {
			err = nil
		}
		if err == nil {
			err = end.flush()
		}
	case <-ctx.Done():
	}
	err = cmp.Or(context.Cause(ctx), err)
	switch {
	case handshake.cancel():
		return false, cmp.Or(err, errShellExited)
	case ctx.Err() != nil || confirmation != confirmedByMarkers || end.isComplete():
		return true, err
	case err != nil:
		return true, fmt.Errorf("%w: %w", errNoEndMarker, err)
	}
	return true, errNoEndMarker
}

// feedInput copies the input of a released command.
func (s session) feedInput(feed io.WriteCloser, confirmation confirmation, cancel context.CancelCauseFunc) {
	if s.options.Stdin != nil {
		_, _ = io.Copy(feed, checkedReader{s.options.Stdin, cancel})
	} else if confirmation == confirmedByMarkers {
		// The open input keeps the shell running until its end markers have arrived.
		return
	}
	_ = feed.Close()
}

// limitHandshake cancels a connection to a shell that will not answer.
func (s session) limitHandshake(ctx context.Context, handshake *handshake, cancel context.CancelCauseFunc) {
	cause := errShellExited
	select {
	case <-ctx.Done():
		return
	case <-s.exited:
	case <-time.After(releaseTimeout):
		cause = fmt.Errorf("%s did not respond in %v", Shell, releaseTimeout)
	}
	if handshake.cancel() {
		cancel(cause)
	}
}

// endMarkers removes the shell's end marker from output streams.
type endMarkers struct {
	text string
	// onComplete can be nil.
	onComplete func()
	filters    []*markerFilter
	found      atomic.Int32
}

func (e *endMarkers) expectIn(out io.Writer) io.Writer {
	filter := newMarkerFilter(out, e.text, func() {
		if e.found.Add(1); e.isComplete() && e.onComplete != nil {
			e.onComplete()
		}
	})
	e.filters = append(e.filters, filter)
	return filter
}

func (e *endMarkers) isComplete() bool {
	return int(e.found.Load()) == len(e.filters)
}

func (e *endMarkers) flush() (err error) {
	for _, filter := range e.filters {
		err = cmp.Or(err, filter.flush())
	}
	return err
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
