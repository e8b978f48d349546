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
	"cmp"
	"io"
	"strconv"
	"sync"
)

const (
	// markerLength makes it unlikely that a command writes a marker by accident.
	markerLength = 16
	// valueLength is the length of a marker's value, which is an exit code or one of those below.
	valueLength = 3

	// valueStopped means that the holder has forwarded a stop signal.
	valueStopped = "sig"
	// valueOverLimit and valueWaitsForFilters stand for LimitExceeded and WaitsForFilters.
	valueOverLimit       = "lim"
	valueWaitsForFilters = "flt"
	// valueCut means that the holder kills processes that could still write output.
	valueCut = "cut"
	// valueEnd means that the stream is complete.
	valueEnd = "end"
)

// markers removes the holder's markers from the output streams of one connection, and collects
// their values.
type markers struct {
	text string
	// onEnd is called after each stream that needs an end marker has had one. It can be nil.
	onEnd   func()
	notify  func(Event)
	filters []*markerFilter

	mutex  sync.Mutex
	ended  int
	report Report
}

// filter returns a writer that removes the markers, and that needs an end marker.
func (m *markers) filter(out io.Writer) io.Writer {
	filter := &markerFilter{out: out, marker: []byte("\x03" + m.text), onFound: m.note}
	m.filters = append(m.filters, filter)
	return filter
}

func (m *markers) note(value string) {
	// The receiver of an event can block, so it must not have the mutex.
	switch value {
	case valueOverLimit:
		m.notify(LimitExceeded)
	case valueWaitsForFilters:
		m.notify(WaitsForFilters)
	default:
		m.collect(value)
	}
}

func (m *markers) collect(value string) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	switch value {
	case valueStopped:
		m.report.IsStopped = true
	case valueCut:
		m.report.IsCut = true
	case valueEnd:
		if m.ended++; m.ended == len(m.filters) && m.onEnd != nil {
			m.onEnd()
		}
	default:
		if code, err := strconv.ParseUint(value, 10, 8); err == nil {
			m.report.ExitCode = new(int(code))
		}
	}
}

// collected returns the values so far, and true if each stream has had its end marker.
func (m *markers) collected() (_ Report, isComplete bool) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	return m.report, m.ended == len(m.filters)
}

func (m *markers) flush() (err error) {
	for _, filter := range m.filters {
		err = cmp.Or(err, filter.flush())
	}
	return err
}

// markerFilter removes each marker, which is ETX, a random text and a value, from a stream.
type markerFilter struct {
	out     io.Writer
	marker  []byte
	onFound func(value string)
	// pending is output that could be the beginning of a marker.
	pending []byte
}

func (f *markerFilter) Write(data []byte) (int, error) {
	output := data
	// Most writes have no marker, and need no copy.
	if len(f.pending) > 0 || bytes.Contains(data, f.marker) {
		output = append(f.pending, data...)
	}
	for {
		before, after, ok := bytes.Cut(output, f.marker)
		if !ok || len(after) < valueLength {
			break
		}
		f.onFound(string(after[:valueLength]))
		output = append(before, after[valueLength:]...)
	}
	f.pending = nil
	if i := bytes.LastIndexByte(output, f.marker[0]); i >= 0 && f.isIncomplete(output[i:]) {
		output, f.pending = output[:i], bytes.Clone(output[i:])
	}
	if err := f.write(output); err != nil {
		return 0, err
	}
	return len(data), nil
}

// isIncomplete returns true if more output could make the tail a marker with its value.
func (f *markerFilter) isIncomplete(tail []byte) bool {
	isShort := len(tail) < len(f.marker)+valueLength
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
