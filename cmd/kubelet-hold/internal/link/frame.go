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
	"hash/crc32"
	"strconv"
)

const (
	// escape precedes a reserved byte, which is then sent with escapeMask flipped.
	escape     = 0x1e
	escapeMask = 0x40

	checksumLength = 8
	headerFields   = 8
	// maxLineLength is the length of a frame with the largest numbers and only reserved bytes.
	maxLineLength = checksumLength + headerFields*len(" ffffffffffffffff") + len(" ") + 2*pageSize + len("\n")
)

// reserved are the bytes that a payload does not contain. CRI-O detaches after Ctrl-P and Ctrl-Q.
var reserved = [...]byte{'\n', 0x10, escape}

const (
	// flagServer marks the frames of the server, because a terminal can echo those of the client.
	flagServer = 1 << iota
	// flagPing requests an answer.
	flagPing
	// flagEnd means that the stream ends after the payload. The end counts as one more byte.
	flagEnd
	// flagClosed means that the sender has closed the link.
	flagClosed
)

// frame has a part of one channel's stream, and the state of the opposite direction.
type frame struct {
	// session is zero until the client has heard the server.
	session uint64
	flags   uint64
	channel uint64

	// offset is the position of the payload in the stream, also if the payload is empty.
	offset uint64
	// round is the last request that the sender has honored.
	round uint64

	// received is the offset before which the sender has all bytes of the opposite direction, and
	// limit is the offset before which it has capacity.
	received, limit uint64
	// request counts how often the sender has requested everything after received.
	request uint64

	payload []byte
}

func (f *frame) header() [headerFields]*uint64 {
	return [...]*uint64{&f.session, &f.flags, &f.channel, &f.offset, &f.round, &f.received, &f.limit, &f.request}
}

func (f *frame) has(flag uint64) bool {
	return f.flags&flag != 0
}

// appendTo appends the frame's line.
func (f *frame) appendTo(out []byte) []byte {
	start := len(out)
	out = append(out, "00000000"...)
	for _, field := range f.header() {
		out = strconv.AppendUint(append(out, ' '), *field, 16)
	}
	out = appendEscaped(append(out, ' '), f.payload)

	var digits [checksumLength]byte
	checksum := strconv.AppendUint(digits[:0], uint64(crc32.ChecksumIEEE(out[start+checksumLength:])), 16)
	copy(out[start+checksumLength-len(checksum):], checksum)
	return append(out, '\n')
}

// appendEscaped searches for each reserved byte separately, which is several times faster than a
// loop over the payload.
func appendEscaped(out, payload []byte) []byte {
	find := func(b byte, from int) int {
		if i := bytes.IndexByte(payload[from:], b); i >= 0 {
			return from + i
		}
		return len(payload)
	}
	var next [len(reserved)]int
	for i, b := range reserved {
		next[i] = find(b, 0)
	}
	for done := 0; ; {
		first := 0
		for i := range next {
			if next[i] < next[first] {
				first = i
			}
		}
		out = append(out, payload[done:next[first]]...)
		if next[first] == len(payload) {
			return out
		}
		out = append(out, escape, reserved[first]^escapeMask)
		done = next[first] + 1
		next[first] = find(reserved[first], done)
	}
}

// parseFrame parses a line without its newline. The payload overwrites a part of the line.
func parseFrame(line []byte) (f frame, isValid bool) {
	number := func() (uint64, bool) {
		digits, rest, found := bytes.Cut(line, []byte{' '})
		if !found || len(digits) > 16 {
			return 0, false
		}
		line = rest
		n, err := strconv.ParseUint(string(digits), 16, 64)
		return n, err == nil
	}
	checked := line[min(checksumLength, len(line)):]
	if checksum, ok := number(); !ok || checksum != uint64(crc32.ChecksumIEEE(checked)) {
		return frame{}, false
	}
	for _, field := range f.header() {
		if *field, isValid = number(); !isValid {
			return frame{}, false
		}
	}
	f.payload, isValid = unescape(line)
	return f, isValid && f.channel < Channels
}

// unescape decodes a payload in place.
func unescape(text []byte) (payload []byte, isValid bool) {
	payload = text[:0]
	for {
		i := bytes.IndexByte(text, escape)
		if i < 0 {
			return append(payload, text...), true
		}
		if i == len(text)-1 {
			return nil, false
		}
		payload = append(append(payload, text[:i]...), text[i+1]^escapeMask)
		text = text[i+2:]
	}
}

// IsGreeting returns whether a line without its newline is the frame of a client that has not heard
// a server yet.
func IsGreeting(line string) bool {
	f, isValid := parseFrame([]byte(line))
	return isValid && f.session == 0 && f.flags == flagPing
}

// lineWriter passes the frames of one connection on, and ignores all other lines.
type lineWriter struct {
	handle func(frame)
	// line is the incomplete line, up to maxLineLength.
	line []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0; {
		var part []byte
		var isComplete bool
		part, rest, isComplete = bytes.Cut(rest, []byte{'\n'})
		w.line = append(w.line, part[:min(len(part), maxLineLength-len(w.line))]...)
		if !isComplete {
			break
		}
		if f, isValid := parseFrame(w.line); isValid {
			w.handle(f)
		}
		w.line = w.line[:0]
	}
	return len(data), nil
}
