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

package link

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"strconv"
	"testing"
)

var (
	firstSeed = flag.Uint64("first-seed", 1, "the first seed of TestStreamsAreExact")
	seeds     = flag.Uint64("seeds", 100, "the number of seeds of TestStreamsAreExact")
)

var testSizes = [Channels]int{3 * pageSize, pageSize}

func checkBuffers(t *testing.T, l *Link) {
	t.Helper()
	for i := range l.channels {
		for _, b := range []buffer{l.channels[i].sender.buffer, l.channels[i].receiver.buffer} {
			if b.start > b.end || b.end > b.limit() {
				t.Fatalf("a buffer of %d bytes has the offsets %d to %d", b.size(), b.start, b.end)
			}
		}
	}
}

// exchange moves frames without loss until neither side has any.
func exchange(a, b *Link) {
	for isBusy := true; isBusy; {
		fromA, fromB := a.AppendFrames(nil), b.AppendFrames(nil)
		_, _ = b.NewWriter().Write(fromA)
		_, _ = a.NewWriter().Write(fromB)
		isBusy = len(fromA)+len(fromB) > 0
	}
}

func connectedPair() (client, server *Link) {
	client, server = NewClient(), NewServer(7)
	client.Ping()
	exchange(client, server)
	return client, server
}

// wire is one direction of a series of bad connections.
type wire struct {
	random   *rand.Rand
	from, to *Link
	// lossRate is the probability that a write is damaged.
	lossRate float64
	writer   io.Writer
	// underway has the bytes that have not arrived, and history has earlier writes.
	underway []byte
	history  [][]byte
}

// send takes frames only if the link has signaled them, as a caller does.
func (w *wire) send() {
	select {
	case <-w.from.Pending():
	default:
		return
	}
	data := w.from.AppendFrames(nil)
	if len(data) == 0 {
		return
	}
	w.history = append(w.history, bytes.Clone(data))
	if w.random.Float64() < w.lossRate {
		data = w.damage(data)
	}
	w.underway = append(w.underway, data...)
}

func (w *wire) damage(data []byte) []byte {
	at := w.random.IntN(len(data))
	switch w.random.IntN(8) {
	case 0:
		return nil
	case 1:
		return data[:at]
	case 2:
		return data[at:]
	case 3:
		return append(data, w.history[w.random.IntN(len(w.history))]...)
	case 4:
		data[at] ^= byte(1 + w.random.IntN(255))
	case 5:
		return bytes.Join([][]byte{data[:at], data[at:]}, []byte("typed by a stranger\n"))
	case 6:
		// A terminal echoes.
		_, _ = w.from.NewWriter().Write(data)
	default:
		// The connection is replaced.
		w.underway, w.writer = nil, w.to.NewWriter()
	}
	return data
}

func (w *wire) deliver() {
	n := min(len(w.underway), w.random.IntN(4*pageSize))
	_, _ = w.writer.Write(w.underway[:n])
	w.underway = w.underway[n:]
}

// transfer is one stream. Its methods do only what cannot block.
type transfer struct {
	random    *rand.Rand
	from, to  *Channel
	data      []byte
	written   int
	got       []byte
	isClosed  bool
	isAtEnd   bool
	chunkSize int
}

func newTransfer(random *rand.Rand, from, to *Channel) *transfer {
	data := make([]byte, []int{0, 1, pageSize, 3 * pageSize, random.IntN(10 * pageSize)}[random.IntN(5)])
	// The smaller alphabet has only reserved bytes and their escaped forms.
	alphabet := []string{"", "\n\x10\x1eJP^"}[random.IntN(2)]
	for i := range data {
		if data[i] = byte(random.Uint32()); alphabet != "" {
			data[i] = alphabet[int(data[i])%len(alphabet)]
		}
	}
	return &transfer{random: random, from: from, to: to, data: data, chunkSize: 1000 << random.IntN(8)}
}

func (s *transfer) write() {
	b := &s.from.sender.buffer
	if n := min(len(s.data)-s.written, int(b.limit()-b.end), s.random.IntN(s.chunkSize)); n > 0 {
		n, _ = s.from.Write(s.data[s.written : s.written+n])
		s.written += n
	} else if s.written == len(s.data) && !s.isClosed {
		s.isClosed = true
		s.from.CloseWrite()
	}
}

func (s *transfer) read() {
	if r := &s.to.receiver; r.buffer.start == r.buffer.end && !r.isEnded {
		return
	}
	buffer := make([]byte, 1+s.random.IntN(s.chunkSize))
	n, err := s.to.Read(buffer)
	s.got, s.isAtEnd = append(s.got, buffer[:n]...), errors.Is(err, io.EOF)
}

// TestStreamsAreExact interleaves all steps of both sides at random, over connections that drop,
// cut, repeat and corrupt frames. Without any damage, the streams must need no further ping.
func TestStreamsAreExact(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			client, server := newLink(0, testSizes, testSizes), newLink(random.Uint64()|1, testSizes, testSizes)
			lossRate := []float64{0, 0.02, 0.2, 0.6}[seed%4]
			var steps []func()
			var transfers []*transfer
			for _, sides := range [][2]*Link{{client, server}, {server, client}} {
				w := &wire{random: random, from: sides[0], to: sides[1], lossRate: lossRate, writer: sides[1].NewWriter()}
				steps = append(steps, w.send, w.send, w.deliver, w.deliver)
				for i := range Channels {
					s := newTransfer(random, sides[0].Channel(i), sides[1].Channel(i))
					steps, transfers = append(steps, s.write, s.read), append(transfers, s)
				}
			}
			isComplete := func() bool {
				for _, s := range transfers {
					if !s.isAtEnd {
						return false
					}
				}
				return isClosed(client.Delivered()) && isClosed(server.Delivered())
			}

			for step := 0; !isComplete(); step++ {
				if step == 1e6 {
					t.Fatal("the streams are stuck")
				}
				if step == 0 || (lossRate > 0 && step%100 == 0) {
					client.Ping()
				}
				steps[random.IntN(len(steps))]()
				checkBuffers(t, client)
				checkBuffers(t, server)
				if isClosed(server.Delivered()) && !isClosed(client.Received()) {
					t.Fatal("the server could exit before the client has its streams")
				}
			}
			for i, s := range transfers {
				if !bytes.Equal(s.got, s.data) {
					t.Errorf("stream %d: got %d bytes that differ from the %d that were written", i, len(s.got), len(s.data))
				}
			}
		})
	}
}

func TestOneGapCausesOneRepetition(t *testing.T) {
	client, server := connectedPair()
	const size = 20 * pageSize
	_, _ = server.Channel(0).Write(make([]byte, size))
	server.AppendFrames(nil)
	// Each of the frames that are underway shows the gap, and the client could answer each one.
	var underway [][]byte
	for frames := server.AppendFrames(nil); len(frames) > 0; frames = server.AppendFrames(nil) {
		underway = append(underway, frames)
	}
	answers := 0
	for _, frames := range underway {
		_, _ = client.NewWriter().Write(frames)
		answer := client.AppendFrames(nil)
		answers += bytes.Count(answer, []byte("\n"))
		_, _ = server.NewWriter().Write(answer)
	}
	exchange(client, server)
	if answers != 1 || client.Progress() != size {
		t.Errorf("got %d answers and %d bytes, want 1 and %d", answers, client.Progress(), size)
	}
}

func TestFullChannelBlocksOnlyItsWriter(t *testing.T) {
	client, server := connectedPair()
	written := make(chan error)
	go func() {
		_, err := server.Channel(0).Write(make([]byte, 3*toClient[0]))
		written <- err
	}()
	for client.Progress() < uint64(toClient[0]) {
		exchange(client, server)
	}
	_, _ = server.Channel(1).Write([]byte("a"))
	server.Channel(1).CloseWrite()
	exchange(client, server)
	if got, err := io.ReadAll(client.Channel(1)); string(got) != "a" || err != nil {
		t.Errorf("got %q and error %v", got, err)
	}
	client.Close()
	exchange(client, server)
	if err := <-written; !errors.Is(err, ErrClosed) {
		t.Errorf("got error %v from the blocked write, want %v", err, ErrClosed)
	}
}

func TestCloseIsNoEndOfStream(t *testing.T) {
	client, server := connectedPair()
	_, _ = client.Channel(0).Write([]byte("half"))
	exchange(client, server)
	client.Close()
	exchange(client, server)
	if got, err := io.ReadAll(server.Channel(0)); string(got) != "half" || !errors.Is(err, ErrClosed) {
		t.Errorf("got %q and error %v, want half and %v", got, err, ErrClosed)
	}
}

func TestClientRejectsAnotherSession(t *testing.T) {
	client, server := connectedPair()
	_, _ = client.Channel(0).Write([]byte("a"))
	exchange(client, server)
	_, _ = client.Channel(0).Write([]byte("b"))

	for name, pair := range map[string][2]*Link{"another server": {client, NewServer(8)}, "another client": {NewClient(), server}} {
		progress, lastHeard := pair[1].Progress(), pair[1].LastHeard()
		pair[0].Ping()
		exchange(pair[0], pair[1])
		if _, err := pair[0].Channel(0).Read(make([]byte, 1)); !errors.Is(err, ErrOtherSession) {
			t.Errorf("%s: got error %v, want %v", name, err, ErrOtherSession)
		}
		if pair[1].Progress() != progress || !pair[1].LastHeard().Equal(lastHeard) || isClosed(pair[1].Done()) {
			t.Errorf("%s: the client has affected the server", name)
		}
	}
}

func TestBuffersAreSmallAndAllocatedOnUse(t *testing.T) {
	_, server := connectedPair()
	_, _ = server.Channel(0).Write([]byte("a"))
	var pages, allocated int
	for i := range server.channels {
		for _, b := range []buffer{server.channels[i].sender.buffer, server.channels[i].receiver.buffer} {
			for _, page := range b.pages {
				if pages++; page != nil {
					allocated++
				}
			}
		}
	}
	if pages*pageSize > 2<<20 || allocated != 1 {
		t.Errorf("got %d pages, of which %d are allocated", pages, allocated)
	}
}
