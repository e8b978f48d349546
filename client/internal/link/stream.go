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

package link

// pageSize is the unit in which a buffer is allocated, and the largest payload.
const pageSize = 32 << 10

// buffer has the bytes of a stream from the offset start to the offset end, in a ring of pages.
type buffer struct {
	pages      []*[pageSize]byte
	start, end uint64
}

func newBuffer(size int) buffer {
	return buffer{pages: make([]*[pageSize]byte, size/pageSize)}
}

func (b *buffer) size() uint64 {
	return uint64(len(b.pages)) * pageSize
}

// limit returns the offset at which the buffer is full.
func (b *buffer) limit() uint64 {
	return b.start + b.size()
}

// slice returns the bytes between two offsets, but only as far as they are in one page.
func (b *buffer) slice(from, to uint64) []byte {
	if from >= to {
		return nil
	}
	page := &b.pages[from%b.size()/pageSize]
	if *page == nil {
		*page = new([pageSize]byte)
	}
	rest := (*page)[from%pageSize:]
	return rest[:min(uint64(len(rest)), to-from)]
}

// write appends as much as fits.
func (b *buffer) write(data []byte) (n int) {
	for n < len(data) && b.end < b.limit() {
		copied := copy(b.slice(b.end, b.limit()), data[n:])
		n += copied
		b.end += uint64(copied)
	}
	return n
}

// sender is the sending end of a stream. Its buffer has the bytes that are not acknowledged.
type sender struct {
	buffer buffer
	// isEnded is true if nothing follows the buffer's bytes.
	isEnded bool
	// next is the offset to send, acknowledged is what the receiver has, and limit is what it accepts.
	next, acknowledged, limit uint64
	round                     uint64
}

// length includes the end of the stream.
func (s *sender) length() uint64 {
	if s.isEnded {
		return s.buffer.end + 1
	}
	return s.buffer.end
}

func (s *sender) isDelivered() bool {
	return s.isEnded && s.acknowledged == s.length()
}

// fill puts the next part of the stream into a frame with the next offset,
// and returns whether there is one.
func (s *sender) fill(f *frame) bool {
	f.payload = s.buffer.slice(s.next, min(s.buffer.end, s.limit))
	s.next += uint64(len(f.payload))
	if s.isEnded && s.next == s.buffer.end {
		f.flags |= flagEnd
		s.next++
	}
	return s.next > f.offset
}

// handle applies the receiver's state. The frame can be stale.
func (s *sender) handle(f *frame) {
	s.acknowledged = max(s.acknowledged, min(f.received, s.length()))
	s.buffer.start = min(s.acknowledged, s.buffer.end)
	s.limit = max(s.limit, f.limit)
	s.next = max(s.next, s.acknowledged)
	if f.request > s.round {
		s.round, s.next = f.request, s.acknowledged
	}
}

// receiver is the receiving end of a stream. Its buffer has the bytes that are not read.
type receiver struct {
	buffer buffer
	// isEnded is true if nothing follows the buffer's bytes.
	isEnded bool
	request uint64
	// reportedLimit is the limit in the last frame to the sender.
	reportedLimit uint64
}

// received includes the end of the stream.
func (r *receiver) received() uint64 {
	if r.isEnded {
		return r.buffer.end + 1
	}
	return r.buffer.end
}

// fill puts the receiver's state into the frame.
func (r *receiver) fill(f *frame) {
	f.received, f.limit, f.request = r.received(), r.buffer.limit(), r.request
	r.reportedLimit = f.limit
}

// handle stores what is new in the frame, and returns whether the sender needs an answer.
func (r *receiver) handle(f *frame) (mustAnswer bool) {
	if r.isEnded {
		return false
	}
	if f.offset > r.buffer.end {
		// The frames that were already underway at the last request show the same gap.
		if f.round < r.request {
			return false
		}
		r.request++
		return true
	}
	if known := r.buffer.end - f.offset; known < uint64(len(f.payload)) {
		r.buffer.write(f.payload[known:])
	}
	r.isEnded = f.has(flagEnd) && r.buffer.end == f.offset+uint64(len(f.payload))
	return r.isEnded
}

// read takes bytes from the buffer, and returns whether the sender should learn the new limit.
func (r *receiver) read(data []byte) (n int, mustAnswer bool) {
	n = copy(data, r.buffer.slice(r.buffer.start, r.buffer.end))
	r.buffer.start += uint64(n)
	return n, !r.isEnded && r.buffer.limit()-r.reportedLimit >= r.buffer.size()/4
}
