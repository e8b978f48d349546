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

// Code generated from cmd/kubelet-hold/internal/link by 'make update'. DO NOT EDIT.

// Package link carries reliable byte streams between a client and a server, over a series of
// connections that can drop, cut, repeat and corrupt data. It does no I/O and has no timers. The
// caller moves the bytes, and a client's caller also decides when to ping.
//
// A frame is one line, with hexadecimal numbers and an escaped payload. The checksum is the CRC-32
// of the rest of the line. Any other line is ignored.
//
//	checksum session flags channel offset round received limit request payload
//
// The client begins with pings that have the session number 0, and the server's answers have the
// number for all later frames. A sender keeps each byte until the receiver has acknowledged it, and
// sends nothing beyond the receiver's limit, so that a frame never waits for a reader. A receiver
// that sees a gap requests everything after its offset. Pings and their answers repeat the whole
// state, and so reveal a lost last frame.
package link

import (
	"errors"
	"io"
	"sync"
	"time"
)

// Channels is the number of channels. Each has a stream in both directions, and a stream that is
// not read delays no other one.
const Channels = 2

// The sizes of each channel's buffers, which are the same on both sides. A stream carries at most
// its size in each round trip.
var (
	toServer = [Channels]int{512 << 10, pageSize}
	toClient = [Channels]int{1 << 20, 256 << 10}
)

var (
	// ErrClosed means that one of the sides has closed the link.
	ErrClosed = errors.New("the link is closed")
	// ErrOtherSession means that the client has reached the server of another client.
	ErrOtherSession = errors.New("the connection leads to another session")
)

// Link is one side of a link. All methods can be called concurrently.
type Link struct {
	isServer bool
	channels [Channels]Channel
	// pending has a value if AppendFrames may have something to append.
	pending chan struct{}
	// See the methods of the same names.
	established, delivered, received, done chan struct{}

	mutex     sync.Mutex
	session   uint64
	lastHeard time.Time
	// err is why done is closed.
	err error
}

// Channel is a pair of streams. Read and Write block while a buffer is empty or full.
type Channel struct {
	link *Link
	// The link's mutex guards the remaining fields.
	readable, writable sync.Cond
	sender             sender
	receiver           receiver
	// mustSend is true if a frame is due even without a payload. Then it also has these flags.
	mustSend bool
	flags    uint64
}

// NewClient returns the side that connects.
func NewClient() *Link {
	return newLink(0, toServer, toClient)
}

// NewServer returns the side that answers. The session number must be random, and not zero.
func NewServer(session uint64) *Link {
	return newLink(session, toClient, toServer)
}

func newLink(session uint64, sendSizes, receiveSizes [Channels]int) *Link {
	l := &Link{
		isServer: session != 0, session: session, pending: make(chan struct{}, 1),
		established: make(chan struct{}), delivered: make(chan struct{}), received: make(chan struct{}), done: make(chan struct{}),
	}
	for i := range l.channels {
		c := &l.channels[i]
		c.link, c.readable.L, c.writable.L = l, &l.mutex, &l.mutex
		c.sender.buffer, c.receiver.buffer = newBuffer(sendSizes[i]), newBuffer(receiveSizes[i])
		c.sender.limit, c.receiver.reportedLimit = c.sender.buffer.limit(), c.receiver.buffer.limit()
	}
	return l
}

// Channel returns the channel with an index below Channels.
func (l *Link) Channel(index int) *Channel { return &l.channels[index] }

// Established is closed after a frame of the session has arrived.
func (l *Link) Established() <-chan struct{} { return l.established }

// Delivered is closed after the other side has acknowledged the ends of all outgoing streams.
func (l *Link) Delivered() <-chan struct{} { return l.delivered }

// Received is closed after the ends of all incoming streams have arrived.
func (l *Link) Received() <-chan struct{} { return l.received }

// Done is closed after the link was closed, or has failed.
func (l *Link) Done() <-chan struct{} { return l.done }

// Pending yields a value if AppendFrames may have something to append.
func (l *Link) Pending() <-chan struct{} { return l.pending }

// LastHeard returns when the last frame of the session has arrived.
func (l *Link) LastHeard() time.Time {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return l.lastHeard
}

// Progress returns the number of bytes that are known to have arrived, on both sides.
func (l *Link) Progress() (total uint64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for i := range l.channels {
		total += l.channels[i].sender.acknowledged + l.channels[i].receiver.received()
	}
	return total
}

// Ping makes both sides send their state.
func (l *Link) Ping() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for i := range l.channels {
		l.channels[i].send(flagPing)
	}
}

// Close gives up the streams. Only what has already arrived can still be read. One last frame tells
// the other side, unless that frame is lost.
func (l *Link) Close() {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.err == nil {
		l.fail(ErrClosed)
		l.channels[0].send(flagClosed)
	}
}

func (l *Link) fail(err error) {
	l.err = err
	close(l.done)
	for i := range l.channels {
		l.channels[i].readable.Broadcast()
		l.channels[i].writable.Broadcast()
	}
}

// AppendFrames appends at most one frame for each channel, which the caller must write to the
// connection. It does not block.
func (l *Link) AppendFrames(out []byte) []byte {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	// The last channel has the least data, which should not wait for that of the others.
	for i := Channels - 1; i >= 0; i-- {
		c := &l.channels[i]
		f := frame{session: l.session, flags: c.flags, channel: uint64(i)}
		if l.isServer {
			f.flags |= flagServer
		}
		f.offset, f.round = c.sender.next, c.sender.round
		hasData := l.err == nil && isClosed(l.established) && c.sender.fill(&f)
		if hasData {
			l.wake()
		}
		if hasData || c.mustSend {
			c.receiver.fill(&f)
			c.mustSend, c.flags = false, 0
			out = f.appendTo(out)
		}
	}
	return out
}

// NewWriter returns the writer for what one connection receives. It never blocks or fails.
func (l *Link) NewWriter() io.Writer {
	return &lineWriter{handle: l.handle}
}

func (l *Link) handle(f frame) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.err != nil || f.has(flagServer) == l.isServer {
		return
	}
	c := &l.channels[f.channel]
	if l.session == 0 && f.channel > 0 {
		return
	}
	// A server that has already exchanged data has another client.
	if l.session == 0 && f.offset == 0 && f.received == 0 {
		l.session = f.session
		c.send(0)
	}
	switch {
	case f.session == l.session:
	case l.isServer:
		// The answer gives a new client the session number, and makes any other client fail.
		c.send(0)
		return
	default:
		l.fail(ErrOtherSession)
		return
	}

	l.lastHeard = time.Now()
	c.sender.handle(&f)
	if mustAnswer := c.receiver.handle(&f); mustAnswer || f.has(flagPing) {
		c.send(0)
	}
	l.publish(c)
	if f.has(flagClosed) {
		l.fail(ErrClosed)
	}
}

// publish wakes the goroutines that a frame of the channel may have unblocked.
func (l *Link) publish(changed *Channel) {
	changed.readable.Broadcast()
	changed.writable.Broadcast()
	l.wake()

	isDelivered, isReceived := true, true
	for i := range l.channels {
		isDelivered = isDelivered && l.channels[i].sender.isDelivered()
		isReceived = isReceived && l.channels[i].receiver.isEnded
	}
	closeOnce(l.established)
	if isDelivered {
		closeOnce(l.delivered)
	}
	if isReceived {
		closeOnce(l.received)
	}
}

func closeOnce(channel chan struct{}) {
	if !isClosed(channel) {
		close(channel)
	}
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

func (l *Link) wake() {
	select {
	case l.pending <- struct{}{}:
	default:
	}
}

func (c *Channel) send(flags uint64) {
	c.mustSend = true
	c.flags |= flags
	c.link.wake()
}

// Read returns io.EOF only after the other side has called CloseWrite.
func (c *Channel) Read(data []byte) (int, error) {
	c.link.mutex.Lock()
	defer c.link.mutex.Unlock()
	for c.receiver.buffer.start == c.receiver.buffer.end {
		if c.receiver.isEnded {
			return 0, io.EOF
		}
		if c.link.err != nil {
			return 0, c.link.err
		}
		c.readable.Wait()
	}
	n, mustAnswer := c.receiver.read(data)
	if mustAnswer {
		c.send(0)
	}
	return n, nil
}

// Write returns after all data is in the buffer.
func (c *Channel) Write(data []byte) (n int, err error) {
	c.link.mutex.Lock()
	defer c.link.mutex.Unlock()
	for c.link.err == nil {
		if c.sender.isEnded {
			return n, io.ErrClosedPipe
		}
		n += c.sender.buffer.write(data[n:])
		c.link.wake()
		if n == len(data) {
			return n, nil
		}
		c.writable.Wait()
	}
	return n, c.link.err
}

// CloseWrite ends the outgoing stream.
func (c *Channel) CloseWrite() {
	c.link.mutex.Lock()
	defer c.link.mutex.Unlock()
	c.sender.isEnded = true
	c.link.wake()
}
