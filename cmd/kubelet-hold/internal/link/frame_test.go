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
	"fmt"
	"hash/crc32"
	"math"
	"reflect"
	"strings"
	"testing"
)

// A client and a holder of different releases must agree on this line.
func TestFrameFormat(t *testing.T) {
	f := frame{session: 0xabc, flags: flagServer | flagEnd, channel: 1, offset: 16, round: 2, received: 3, limit: 255, request: 4, payload: []byte("a\n\x10\x1e b")}
	const text = " abc 5 1 10 2 3 ff 4 a\x1eJ\x1eP\x1e^ b"
	if got, want := string(f.appendTo(nil)), fmt.Sprintf("%08x%s\n", crc32.ChecksumIEEE([]byte(text)), text); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLargestFrameArrivesAfterAnEndlessLine(t *testing.T) {
	f := frame{payload: bytes.Repeat([]byte{'\n'}, pageSize)}
	for _, field := range f.header() {
		*field = math.MaxUint64
	}
	f.channel = Channels - 1
	var got []frame
	w := &lineWriter{handle: func(f frame) { got = append(got, f) }}
	_, _ = w.Write(make([]byte, 10*maxLineLength))
	if len(w.line) > maxLineLength {
		t.Errorf("the writer has kept %d bytes", len(w.line))
	}
	_, _ = w.Write(f.appendTo([]byte("\n")))
	if !reflect.DeepEqual(got, []frame{f}) {
		t.Errorf("got %d frames, want the one that was sent", len(got))
	}
}

func TestIsGreeting(t *testing.T) {
	line := func(f frame) string { return strings.TrimSuffix(string(f.appendTo(nil)), "\n") }
	for text, want := range map[string]bool{
		line(frame{flags: flagPing}):             true,
		line(frame{flags: flagPing, session: 1}): false,
		line(frame{flags: flagClosed}):           false,
		"":                                       false,
		"marker=bcdfghjklmnpqrst":                false,
	} {
		if got := IsGreeting(text); got != want {
			t.Errorf("%q: got %t", text, got)
		}
	}
}

// FuzzParseFrame uses the input as a payload, as a line, and as a line with a valid checksum.
func FuzzParseFrame(f *testing.F) {
	for _, seed := range []string{"", "\n\x10\x1e", " 1 0 0 0 0 0 8000 0 a\x1eJ", " 1 4 1 ffffffffffffffff 0 ffffffffffffffff 0 1 a", " 1 0 2 0 0 0 0 0 ", " 1 0 0 0 0 0 0 0 \x1e"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		checkRoundTrip(t, frame{session: 1, payload: input})

		signed := fmt.Appendf(nil, "%08x%s", crc32.ChecksumIEEE(input), input)
		for _, line := range [][]byte{input, signed} {
			if parsed, isValid := parseFrame(bytes.Clone(line)); isValid {
				checkRoundTrip(t, parsed)
			}
			// No frame can crash a link, or make it exceed a buffer.
			l := newLink(1, testSizes, testSizes)
			_, _ = l.Channel(0).Write([]byte("abc"))
			_, _ = fmt.Fprintf(l.NewWriter(), "%s\n%[1]s\n", line)
			l.AppendFrames(nil)
			checkBuffers(t, l)
		}
	})
}

func checkRoundTrip(t *testing.T, want frame) {
	t.Helper()
	line, _ := bytes.CutSuffix(want.appendTo(nil), []byte("\n"))
	if bytes.ContainsAny(line, "\n\x10") {
		t.Fatalf("the line %q has a reserved byte", line)
	}
	got, isValid := parseFrame(line)
	isSamePayload := bytes.Equal(got.payload, want.payload)
	got.payload, want.payload = nil, nil
	if !isValid || !isSamePayload || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v; valid: %t, same payload: %t", got, want, isValid, isSamePayload)
	}
}
