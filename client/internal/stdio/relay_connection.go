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
	"io"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/remotecommand"

	"dynamic-containers/client/internal/link"
)

const (
	// maxPingPeriod is the time between the pings of an idle link.
	maxPingPeriod = 2 * time.Second
	// closeDelay is the time in which the last frame of a closed link can leave.
	closeDelay = time.Second
)

// connection is one attach that carries the frames of a link.
type connection struct {
	link  *link.Link
	close context.CancelFunc
	// done is closed after err is set. A blocked write can delay that long after close.
	done chan struct{}
	err  error
	// acknowledged is closed if a holder without a relay has answered the greeting.
	acknowledged chan struct{}
	// heard is closed after the first line has arrived.
	heard chan struct{}
	// bytes counts what has arrived, also in incomplete frames.
	bytes atomic.Uint64
}

// connect starts a connection, which lasts until it fails or is closed, or until closeDelay after
// the link has ended.
func connect(ctx context.Context, l *link.Link, executor remotecommand.Executor, isTerminal bool) *connection {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &connection{link: l, close: cancel, done: make(chan struct{}), acknowledged: make(chan struct{}), heard: make(chan struct{})}
	options := remotecommand.StreamOptions{
		Stdin:  &frameReader{link: l, closed: ctx.Done()},
		Stdout: &frameWriter{connection: c, frames: l.NewWriter()},
		Tty:    isTerminal,
	}
	if !isTerminal {
		options.Stderr = io.Discard
	}
	go func() {
		defer cancel()
		c.err = executor.StreamWithContext(ctx, options)
		close(c.done)
	}()
	go c.ping(ctx)
	return c
}

// ping pings often at the beginning, because a runtime can connect stdout after stdin. It also does
// so while data flows, because only a ping reveals that the last frames were dropped.
func (c *connection) ping(ctx context.Context) {
	period, progress := pingPeriod, c.link.Progress()
	for {
		c.link.Ping()
		select {
		case <-ctx.Done():
			return
		case <-c.link.Done():
			time.AfterFunc(closeDelay, c.close)
			return
		case <-time.After(period):
		}
		previous := progress
		if progress = c.link.Progress(); progress != previous {
			period = pingPeriod
		} else {
			period = min(period+period/2, maxPingPeriod)
		}
	}
}

// frameReader is the stdin of a connection.
type frameReader struct {
	link   *link.Link
	closed <-chan struct{}
	// unread is the rest of frames.
	frames, unread []byte
}

// Read fills the buffer as far as it can without waiting. A full frame is slightly larger than the
// executor's buffer, and its rest would otherwise be a message of its own.
func (r *frameReader) Read(buffer []byte) (n int, err error) {
	for n < len(buffer) && !isClosed(r.closed) {
		if len(r.unread) == 0 {
			r.refill()
		}
		if len(r.unread) == 0 && n > 0 {
			break
		}
		if len(r.unread) == 0 {
			select {
			case <-r.closed:
			case <-r.link.Pending():
			}
		}
		copied := copy(buffer[n:], r.unread)
		n, r.unread = n+copied, r.unread[copied:]
	}
	if isClosed(r.closed) {
		return 0, io.EOF
	}
	return n, nil
}

func (r *frameReader) refill() {
	r.frames = r.link.AppendFrames(r.frames[:0])
	// A holder without a relay ignores the greeting, and answers the empty line.
	if len(r.frames) > 0 && !isClosed(r.link.Established()) {
		r.frames = append(r.frames, '\n')
	}
	r.unread = r.frames
}

// frameWriter is the stdout of a connection.
type frameWriter struct {
	connection *connection
	frames     io.Writer
}

func (w *frameWriter) Write(data []byte) (int, error) {
	c := w.connection
	c.bytes.Add(uint64(len(data)))
	n, err := w.frames.Write(data)
	if bytes.IndexByte(data, '\n') >= 0 {
		closeOnce(c.heard)
	}
	// Before the release, no frame has a payload that could contain this byte.
	if !isClosed(c.link.Established()) && bytes.IndexByte(data, ack) >= 0 {
		closeOnce(c.acknowledged)
	}
	return n, err
}

// closeOnce closes a channel that no other goroutine closes.
func closeOnce(channel chan struct{}) {
	if !isClosed(channel) {
		close(channel)
	}
}
