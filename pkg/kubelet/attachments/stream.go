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

package attachments

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"k8s.io/klog/v2"
)

// Stream holds the two connections of an attach request: from the client, and to the runtime.
// Canceling the request would not close them, because the proxies ignore its context or can block
// in a write. A Stream changes nothing about a request that was not passed to Tracker.TakeOver.
type Stream struct {
	// isRelayed is only used by the request's goroutine.
	isRelayed bool

	lock     sync.Mutex
	conns    []net.Conn
	isClosed bool
}

type streamKey struct{}

// NewStream returns a stream, and the context that makes it available to Tracker.TakeOver.
func NewStream(ctx context.Context) (context.Context, *Stream) {
	s := &Stream{}
	return context.WithValue(ctx, streamKey{}, s), s
}

// Transport returns the transport with which a proxy must dial the runtime. It can be nil.
func (s *Stream) Transport() http.RoundTripper {
	if !s.isRelayed {
		return nil
	}
	return &http.Transport{
		// With a dialer and without a configuration, the proxies would not verify certificates.
		TLSClientConfig: &tls.Config{},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil {
				s.add(conn)
			}
			return conn, err
		},
	}
}

// Handler wraps the proxy that serves the request.
//
// The client of a relayed container sends pings. If none arrives for ReconnectTimeout, the client
// is gone or has given up, so the handler closes the stream. Otherwise, a load balancer that holds
// the connection open would keep the command running.
func (s *Stream) Handler(proxy http.Handler) http.Handler {
	if !s.isRelayed {
		return proxy
	}
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		silence := time.AfterFunc(ReconnectTimeout, func() {
			klog.FromContext(req.Context()).V(2).Info("Closing an attach request because its client is silent", "path", req.URL.Path, "timeout", ReconnectTimeout)
			s.close()
		})
		defer silence.Stop()
		proxy.ServeHTTP(&hijacker{ResponseWriter: w, stream: s, silence: silence}, req)
	})
}

func (s *Stream) add(conn net.Conn) {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.conns = append(s.conns, conn)
	if s.isClosed {
		reset(conn)
	}
}

// close resets the stream's connections, including those that it gets later. It does not block.
func (s *Stream) close() {
	s.lock.Lock()
	defer s.lock.Unlock()
	s.isClosed = true
	for _, conn := range s.conns {
		reset(conn)
	}
}

// reset closes a connection without sending what is queued. In an orderly close of TLS or TCP, the
// last message would wait behind that data, and the peer would not notice the close.
func reset(conn net.Conn) {
	if tlsConn, ok := conn.(*tls.Conn); ok {
		conn = tlsConn.NetConn()
	}
	// These calls fail only if the proxy has already closed the connection.
	if tcpConn, ok := conn.(*net.TCPConn); ok {
		_ = tcpConn.SetLinger(0)
	}
	_ = conn.Close()
}

// hijacker adds the client's connection to the stream when the proxy upgrades the request.
type hijacker struct {
	http.ResponseWriter
	stream  *Stream
	silence *time.Timer
}

func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffered, err := http.NewResponseController(h.ResponseWriter).Hijack()
	if err != nil {
		return nil, nil, err
	}
	h.stream.add(conn)
	// The proxy for SPDY reads the connection, and the one for WebSockets reads the buffer.
	client := &clientConn{Conn: conn, reader: buffered.Reader, silence: h.silence}
	return client, bufio.NewReadWriter(bufio.NewReader(client), buffered.Writer), nil
}

// clientConn restarts a timer whenever the client has sent something.
type clientConn struct {
	net.Conn
	reader  io.Reader
	silence *time.Timer
}

func (c *clientConn) Read(p []byte) (int, error) {
	n, err := c.reader.Read(p)
	// A read that outlasts the request must not start the timer again.
	if n > 0 && c.silence.Stop() {
		c.silence.Reset(ReconnectTimeout)
	}
	return n, err
}
