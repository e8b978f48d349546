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
	"cmp"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// faultyProxy is a TCP load balancer in front of the API server. The first group of fields
// configures it, and a test can cause further failures while it runs.
type faultyProxy struct {
	// target is the address of a gateway to use instead of the API server.
	target string
	// idleTimeout closes a connection that has no traffic in either direction.
	idleTimeout time.Duration
	// cutAfter closes a connection after this many bytes.
	cutAfter int64
	// reset closes connections with RST instead of FIN.
	reset bool
	// roundTrip delays the handshake by this time, and each byte by half of it. It does not limit the
	// bandwidth.
	roundTrip time.Duration

	// isDown makes the proxy reset each new connection.
	isDown atomic.Bool
	// connections has the open connections as its keys.
	connections sync.Map
}

// proxyConnection is a client's connection, together with the proxy's connection to the server.
type proxyConnection struct {
	client, server *net.TCPConn
	// ctx is canceled by close.
	ctx   context.Context
	close context.CancelFunc
	// bytes counts both directions.
	bytes atomic.Int64
	// A frozen direction forwards neither data nor the end of the connection.
	isInputFrozen, isOutputFrozen atomic.Bool
}

// start serves until the end of the test, and returns the proxy's address.
func (p *faultyProxy) start(f *fixture) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.Must(err)
	f.T.Cleanup(func() { _ = listener.Close() })
	target, ctx := cmp.Or(p.target, strings.TrimPrefix(f.Config.Host, "https://")), f.T.Context()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(ctx, client.(*net.TCPConn), target)
		}
	}()
	return listener.Addr().String()
}

// flags starts the proxy, and returns the flags with which kubectl connects through it.
func (p *faultyProxy) flags(f *fixture) []string {
	if p.target != "" {
		return []string{"--server=http://" + p.start(f)}
	}
	return []string{"--server=https://" + p.start(f), "--tls-server-name=kubernetes"}
}

// each calls the function for each open connection.
func (p *faultyProxy) each(do func(*proxyConnection)) {
	for c := range p.connections.Range {
		do(c.(*proxyConnection))
	}
}

// resetAll resets each open connection at both ends.
func (p *faultyProxy) resetAll() {
	p.each(func(c *proxyConnection) {
		_ = c.client.SetLinger(0)
		_ = c.server.SetLinger(0)
		c.close()
	})
}

func (p *faultyProxy) serve(ctx context.Context, client *net.TCPConn, target string) {
	defer client.Close() //nolint:errcheck
	if p.isDown.Load() {
		_ = client.SetLinger(0)
		return
	}
	time.Sleep(p.roundTrip)
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close() //nolint:errcheck
	c := &proxyConnection{client: client, server: server.(*net.TCPConn)}
	c.ctx, c.close = context.WithCancel(ctx)
	p.connections.Store(c, nil)
	defer p.connections.Delete(c)
	go func() {
		p.forward(c, c.server, c.client, &c.isInputFrozen)
		_ = c.server.CloseWrite()
	}()
	go func() {
		p.forward(c, c.client, c.server, &c.isOutputFrozen)
		c.close()
	}()
	<-c.ctx.Done()
}

// forward copies one direction of the connection until its end.
func (p *faultyProxy) forward(c *proxyConnection, to, from *net.TCPConn, isFrozen *atomic.Bool) {
	var writer io.Writer = to
	if p.roundTrip > 0 {
		delayed := newDelayedWriter(to, p.roundTrip/2)
		defer delayed.close()
		writer = delayed
	}
	for buffer := make([]byte, 32<<10); ; {
		if p.idleTimeout > 0 {
			_ = c.client.SetDeadline(time.Now().Add(p.idleTimeout))
			_ = c.server.SetDeadline(time.Now().Add(p.idleTimeout))
		}
		n, err := from.Read(buffer)
		if isFrozen.Load() {
			<-c.ctx.Done()
			return
		}
		if err != nil {
			return
		}
		if total := c.bytes.Add(int64(n)); p.cutAfter > 0 && total > p.cutAfter {
			if p.reset {
				_ = c.client.SetLinger(0)
			}
			c.close()
			return
		}
		if _, err := writer.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// delayedWriter passes on each write after a delay, without blocking the following writes.
type delayedWriter struct {
	delay  time.Duration
	writes chan delayedWrite
	sender sync.WaitGroup
}

type delayedWrite struct {
	data []byte
	due  time.Time
}

func newDelayedWriter(to io.Writer, delay time.Duration) *delayedWriter {
	// The queue holds more than loopback carries during the delay.
	w := &delayedWriter{delay: delay, writes: make(chan delayedWrite, 4096)}
	w.sender.Go(func() {
		for write := range w.writes {
			time.Sleep(time.Until(write.due))
			// After a failure, the other direction closes the connection.
			_, _ = to.Write(write.data)
		}
	})
	return w
}

func (w *delayedWriter) Write(data []byte) (int, error) {
	w.writes <- delayedWrite{bytes.Clone(data), time.Now().Add(w.delay)}
	return len(data), nil
}

// close returns after the last write has been passed on.
func (w *delayedWriter) close() {
	close(w.writes)
	w.sender.Wait()
}
