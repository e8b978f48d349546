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
	"io"
)

// markerLength makes it unlikely that a command writes a marker by accident.
const markerLength = 16

// markerFilter removes a marker, which is ETX followed by a random text, from a stream.
type markerFilter struct {
	out     io.Writer
	marker  []byte
	onFound func()
	// value is the valueLength bytes that follow the marker, which the filter also removes.
	value       string
	valueLength int
	// pending is output that could be the beginning of the marker.
	pending []byte
}

func newMarkerFilter(out io.Writer, text string, onFound func()) *markerFilter {
	return &markerFilter{out: out, marker: []byte("\x03" + text), onFound: onFound}
}

func (f *markerFilter) Write(data []byte) (int, error) {
	output := append(f.pending, data...)
	if before, after, ok := bytes.Cut(output, f.marker); ok && len(after) >= f.valueLength {
		f.value = string(after[:f.valueLength])
		output = append(before, after[f.valueLength:]...)
		f.onFound()
	}
	f.pending = nil
	if i := bytes.LastIndexByte(output, f.marker[0]); i >= 0 && f.isIncomplete(output[i:]) {
		output, f.pending = output[:i], output[i:]
	}
	if err := f.write(output); err != nil {
		return 0, err
	}
	return len(data), nil
}

// isIncomplete returns true if more output could make the tail a marker with its value.
func (f *markerFilter) isIncomplete(tail []byte) bool {
	isShort := len(tail) < len(f.marker)+f.valueLength
	return isShort && bytes.HasPrefix(f.marker, tail[:min(len(tail), len(f.marker))])
}

// flush writes the pending output at the end of the stream.
func (f *markerFilter) flush() error {
	return f.write(f.pending)
}

func (f *markerFilter) write(output []byte) (err error) {
	// Even an empty write fails if the stream is closed.
	if len(output) > 0 {
		_, err = f.out.Write(output)
	}
	return err
}
