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
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
	httpstreamspdy "k8s.io/apimachinery/pkg/util/httpstream/spdy"
	"k8s.io/apimachinery/pkg/util/rand"
	remotecommandconsts "k8s.io/apimachinery/pkg/util/remotecommand"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/klog/v2"
)

// releaseTimeout limits the time to connect to the shell.
const releaseTimeout = 30 * time.Second

var (
	// ErrNotStarted is wrapped by an error of Stream if the command has not started and never will.
	ErrNotStarted = errors.New("cannot attach to the container")

	errStreamClosed = errors.New("the connection to the container was lost")
)

// Stream starts the command of a held container, and copies its streams until the command has
// exited. attachURL is a URL of pods/attach. Stream returns nil only if the output is
// complete.
func Stream(ctx context.Context, config *rest.Config, attachURL *url.URL, options remotecommand.StreamOptions) error {
	executor, err := newExecutor(config, attachURL)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	return stream(ctx, executor, options)
}

func stream(ctx context.Context, executor remotecommand.Executor, options remotecommand.StreamOptions) error {
	// The executor only logs errors of the streams. The cause of this context returns them instead.
	ctx, cancel := context.WithCancelCause(klog.NewContext(ctx, klog.Logger{}))
	defer cancel(nil)

	unread, feed := io.Pipe()
	defer unread.Close() //nolint:errcheck
	exitText := rand.String(markerLength)
	stderr := newMarkerFilter(checkedWriter{options.Stderr, cancel}, exitText, func() { _ = feed.Close() })
	outputs := []*heldOutput{newHeldOutput(checkedWriter{options.Stdout, cancel})}
	options.Stdout = outputs[0]
	if !options.Tty {
		outputs = append(outputs, newHeldOutput(stderr))
		options.Stderr = outputs[1]
	}
	input, released := release(ctx, outputs, exitText)
	// The pipe lets the input end while a read of stdin is blocked. If the command never starts, the
	// caller can still use stdin.
	go func(stdin io.Reader) {
		defer feed.Close() //nolint:errcheck
		select {
		case <-released:
			if stdin != nil {
				_, _ = io.Copy(feed, checkedReader{stdin, cancel})
			}
		case <-ctx.Done():
		}
	}(options.Stdin)
	options.Stdin = io.MultiReader(input, unread)
	isReleased := func() bool {
		select {
		case <-released:
			return true
		default:
			return false
		}
	}
	defer time.AfterFunc(releaseTimeout, func() {
		if !isReleased() {
			cancel(fmt.Errorf("%s did not respond in %v", Shell, releaseTimeout))
		}
	}).Stop()

	// The executor cannot close its connection while a write of input is blocked.
	done := make(chan error, 1)
	go func() { done <- executor.StreamWithContext(ctx, options) }()
	var err error
	select {
	case err = <-done:
		if err == nil {
			err = stderr.flush()
		}
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	switch {
	case isReleased():
		return err
	case err == nil:
		return fmt.Errorf("%w: %s exited", ErrNotStarted, Shell)
	default:
		return fmt.Errorf("%w: %w", ErrNotStarted, err)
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

// newExecutor returns an executor that fails unless the container runtime has confirmed the end of
// the streams. It uses SPDY, because a proxy that translates WebSockets reports a lost connection
// to the runtime as a success.
func newExecutor(config *rest.Config, attachURL *url.URL) (remotecommand.Executor, error) {
	tlsConfig, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	// This upgrader sends no pings. See keepAliveConnection.
	upgrader, err := httpstreamspdy.NewRoundTripperWithConfig(httpstreamspdy.RoundTripperConfig{TLS: tlsConfig, Proxier: config.Proxy})
	if err != nil {
		return nil, err
	}
	transport, err := rest.HTTPWrappersForConfig(config, upgrader)
	if err != nil {
		return nil, err
	}
	return remotecommand.NewSPDYExecutorForProtocols(transport, confirmingUpgrader{upgrader}, http.MethodPost, attachURL, remotecommandconsts.StreamProtocolV4Name)
}

type confirmingUpgrader struct {
	spdy.Upgrader
}

func (u confirmingUpgrader) NewConnection(response *http.Response) (httpstream.Connection, error) {
	connection, err := u.Upgrader.NewConnection(response)
	if err != nil {
		return nil, err
	}
	return confirmingConnection{&keepAliveConnection{Connection: connection}}, nil
}

type confirmingConnection struct {
	httpstream.Connection
}

func (c confirmingConnection) CreateStream(headers http.Header) (httpstream.Stream, error) {
	stream, err := c.Connection.CreateStream(headers)
	if err != nil || headers.Get(v1.StreamType) != v1.StreamTypeError {
		return stream, err
	}
	return &statusStream{Stream: stream}, nil
}

// statusStream is the stream on which the runtime sends its final status. The executor would treat
// an empty stream as a success.
type statusStream struct {
	httpstream.Stream
	hasData bool
}

func (s *statusStream) Read(buffer []byte) (int, error) {
	n, err := s.Stream.Read(buffer)
	if s.hasData = s.hasData || n > 0; err != nil && !s.hasData {
		return 0, errStreamClosed
	}
	return n, err
}
