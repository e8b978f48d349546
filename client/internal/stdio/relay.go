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
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/klog/v2"

	"dynamic-containers/client/internal/link"
)

const (
	// mainChannel carries stdin and stdout. sideChannel carries the window sizes and stderr.
	mainChannel = 0
	sideChannel = 1

	ctrlC = 0x03
)

// ErrNoRelay means that the holder does not relay, and has not released its command.
var ErrNoRelay = errors.New("kubelet-hold cannot relay the streams")

// ErrInterrupted means that the user has pressed Ctrl-C in a terminal during an outage.
var ErrInterrupted = fmt.Errorf("%w by Ctrl-C while the connection to the container was lost", context.Canceled)

var errOtherContainer = errors.New("the container's name belongs to another command")

// relay is like stream for a holder that relays. The first connection uses the executor, and each
// further one the dialer.
func (s session) relay(ctx context.Context, executor remotecommand.Executor, dial dialer) (_ Report, err error) {
	// The executor logs each lost connection.
	ctx, cancel := context.WithCancelCause(klog.NewContext(ctx, klog.Logger{}))
	defer func() {
		// After a success, the holder can still need the acknowledgment of its end.
		if err != nil {
			cancel(err)
		}
	}()
	l := link.NewClient()
	context.AfterFunc(ctx, l.Close)
	// The first size then precedes the release.
	if s.sizes != nil {
		s.sizes.sendTo(l)
	}

	first := connect(ctx, l, executor, s.options.Tty)
	if err := s.awaitHolder(ctx, l, first); err != nil {
		return Report{}, err
	}
	r := &reconnector{session: s, link: l, dial: dial}
	failure := make(chan error, 1)
	go func() {
		failure <- r.run(ctx, first)
		l.Close()
	}()

	markers := &markers{text: rand.String(markerLength), notify: s.settings.notify}
	outputs := s.outputs(markers, cancel)
	_, _ = io.WriteString(l.Channel(mainChannel), s.settings.releaseLine(markers.text)+"\n")
	s.settings.notify(Released)
	go s.copyInput(l.Channel(mainChannel), r, cancel)
	copied := make(chan error, 1)
	go func() { copied <- cmp.Or(s.copyOutputs(l, outputs), markers.flush()) }()

	select {
	case err = <-copied:
	case <-ctx.Done():
	}
	report, _ := markers.collected()
	report.IsReleased = true
	switch {
	case ctx.Err() != nil:
		return report, context.Cause(ctx)
	case errors.Is(err, link.ErrOtherSession):
		return report, errOtherContainer
	case !errors.Is(err, link.ErrClosed):
		return report, err
	}
	if err = <-failure; errors.Is(err, errHolderExited) {
		report.IsIncomplete = true
		return report, nil
	}
	return report, err
}

// awaitHolder waits for the answer to the greeting. A starved node can need minutes for that.
func (s session) awaitHolder(ctx context.Context, l *link.Link, first *connection) error {
	timeout := time.After(ReleaseTimeout)
	for {
		select {
		case <-l.Established():
			return context.Cause(ctx)
		case <-first.acknowledged:
			return ErrNoRelay
		case <-first.done:
			if !isClosed(l.Established()) {
				return cmp.Or(first.err, errStreamClosed)
			}
		case <-l.Done():
			return cmp.Or(context.Cause(ctx), errOtherContainer)
		case <-s.exited:
			return errHolderExited
		case <-timeout:
			return errNoResponse
		}
	}
}

// copyInput ends the command's input only if the caller's input has ended.
func (s session) copyInput(channel *link.Channel, r *reconnector, cancel context.CancelCauseFunc) {
	if s.options.Stdin != nil {
		input := s.options.Stdin
		if s.options.Tty {
			input = interruptibleReader{input, r, cancel}
		}
		if _, err := io.Copy(channel, checkedReader{input, cancel}); err != nil {
			return
		}
	}
	channel.CloseWrite()
}

// interruptibleReader gives up at a Ctrl-C during an outage. A raw terminal sends no signal.
type interruptibleReader struct {
	keys        io.Reader
	reconnector *reconnector
	cancel      context.CancelCauseFunc
}

func (r interruptibleReader) Read(buffer []byte) (int, error) {
	n, err := r.keys.Read(buffer)
	if r.reconnector.isLost.Load() && bytes.IndexByte(buffer[:n], ctrlC) >= 0 {
		r.cancel(ErrInterrupted)
		return 0, ErrInterrupted
	}
	return n, err
}

// copyOutputs returns nil after the ends of both channels.
func (s session) copyOutputs(l *link.Link, outputs []*heldOutput) error {
	var stderr io.Writer = io.Discard
	if len(outputs) > sideChannel {
		stderr = outputs[sideChannel]
	}
	var stderrErr error
	var copying sync.WaitGroup
	copying.Go(func() {
		if _, stderrErr = io.Copy(stderr, l.Channel(sideChannel)); stderrErr == nil {
			s.settings.notify(Finished)
		}
	})
	_, err := io.Copy(outputs[mainChannel], l.Channel(mainChannel))
	copying.Wait()
	return cmp.Or(err, stderrErr)
}

// windowSizes passes the sizes of a terminal to one link after another, because an attempt that
// fails before the release must not use up a size.
type windowSizes struct {
	mutex sync.Mutex
	// record is the latest size as the holder reads it, or nil.
	record []byte
	link   *link.Link
}

// follow returns at the end of the queue.
func (w *windowSizes) follow(queue remotecommand.TerminalSizeQueue) {
	for size := queue.Next(); size != nil; size = queue.Next() {
		w.mutex.Lock()
		w.record = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, size.Width), size.Height)
		w.send()
		w.mutex.Unlock()
	}
}

// sendTo sends the latest size, and all later ones.
func (w *windowSizes) sendTo(l *link.Link) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	w.link = l
	w.send()
}

func (w *windowSizes) send() {
	if w.link != nil {
		// A closed link needs no size.
		_, _ = w.link.Channel(sideChannel).Write(w.record)
	}
}
