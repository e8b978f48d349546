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
	"sync"
	"time"
)

const (
	ack = 0o006
	stx = 0o002
	// pingPeriod is how often an unanswered empty line is repeated.
	pingPeriod = 100 * time.Millisecond
)

// heldOutput discards a stream up to the beginning of the command's output.
type heldOutput struct {
	out          io.Writer
	acknowledged chan struct{}
	acknowledge  func()
	notify       func(Event)
	// awaited are the bytes that must still arrive, in this order, before the command's output.
	awaited []byte
}

func newHeldOutput(out io.Writer, notify func(Event)) *heldOutput {
	acknowledged := make(chan struct{})
	acknowledge := sync.OnceFunc(func() { close(acknowledged) })
	return &heldOutput{out: out, acknowledged: acknowledged, acknowledge: acknowledge, notify: notify, awaited: []byte{stx, '\n'}}
}

func (o *heldOutput) Write(data []byte) (int, error) {
	output := data
	for ; len(o.awaited) > 0; o.awaited = o.awaited[1:] {
		skipped, rest, found := bytes.Cut(output, o.awaited[:1])
		switch {
		case bytes.IndexByte(skipped, ack) < 0:
		case o.awaited[0] == stx:
			o.acknowledge()
		default:
			o.notify(LimitConfirmed)
		}
		if output = rest; !found {
			break
		}
	}
	if len(output) == 0 {
		return len(data), nil
	}
	n, err := o.out.Write(output)
	return len(data) - len(output) + n, err
}

// handshake is the input before the release. It yields empty lines until all outputs have
// acknowledged one.
type handshake struct {
	outputs []*heldOutput
	// repeat is nil until the first line.
	repeat <-chan time.Time

	// Only one of the channels is ever closed. released is closed before Read returns io.EOF.
	decide             sync.Once
	released, canceled chan struct{}
}

func newHandshake(outputs []*heldOutput) *handshake {
	return &handshake{outputs: outputs, released: make(chan struct{}), canceled: make(chan struct{})}
}

func (h *handshake) Read(buffer []byte) (int, error) {
	for h.repeat != nil && len(h.outputs) > 0 {
		select {
		case <-h.outputs[0].acknowledged:
			h.outputs = h.outputs[1:]
		case <-h.repeat:
			h.repeat = nil
		case <-h.canceled:
			return 0, errStreamClosed
		}
	}
	if len(h.outputs) > 0 {
		h.repeat = time.After(pingPeriod)
		return copy(buffer, "\n"), nil
	}
	if h.decide.Do(func() { close(h.released) }); isClosed(h.canceled) {
		return 0, errStreamClosed
	}
	return 0, io.EOF
}

// cancel prevents the release. It returns false if the command has already been released.
func (h *handshake) cancel() bool {
	h.decide.Do(func() { close(h.canceled) })
	return isClosed(h.canceled)
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
