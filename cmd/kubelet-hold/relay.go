//go:build linux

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

package main

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"k8s.io/kubernetes/cmd/kubelet-hold/internal/link"
)

const (
	// mainChannel carries stdin and stdout. sideChannel carries the window sizes and stderr.
	mainChannel = 0
	sideChannel = 1

	// pipeSize is the usual capacity of a pipe.
	pipeSize = 64 << 10
	// batchPause is the pause after a small read of an output.
	batchPause = time.Millisecond
	// maxPipeSize is the largest capacity that an unprivileged command can give a pipe by default.
	maxPipeSize = 1 << 20
	// clientCheckPeriod is how often a container that is being stopped checks for its client.
	clientCheckPeriod = 100 * time.Millisecond
)

// relay connects the file descriptors 0 to 2 to a link, which uses the container's streams.
type relay struct {
	link *link.Link
	ends relayEnds
	// isInputOpen is true while the command's stdin is a pipe that the client has not ended.
	isInputOpen atomic.Bool
}

// startRelay replaces the file descriptors 0 to 2, and answers the client's greeting. After an
// error, the streams are unchanged.
func startRelay(greeting string, isTerminal bool) (*relay, error) {
	ends, err := replaceStreams(isTerminal)
	if err != nil {
		return nil, err
	}
	r := &relay{link: link.NewServer(rand.Uint64() | 1), ends: ends}
	r.isInputOpen.Store(!isTerminal)
	go r.receiveFrames(greeting)
	go r.sendFrames()
	go r.copyInput(isTerminal)
	for channel, output := range ends.outputs {
		go copyOutput(r.link.Channel(channel), output, isTerminal)
	}
	if isTerminal {
		go r.copyWindowSizes()
	}
	return r, nil
}

func (r *relay) receiveFrames(greeting string) {
	frames := r.link.NewWriter()
	_, _ = io.WriteString(frames, greeting+"\n")
	_ = copyAll(frames, r.ends.fromClient)
	// The runtime has closed the container's stdin, so no client can be heard again.
	r.link.Close()
}

func (r *relay) sendFrames() {
	var frames []byte
	for range r.link.Pending() {
		// A second frame keeps the end of a full one from traveling alone.
		if frames = r.link.AppendFrames(r.link.AppendFrames(frames[:0])); len(frames) > 0 {
			// The client requests the frames of a failed write again.
			_, _ = r.ends.toClient.Write(frames)
		}
	}
}

// copyInput closes the command's stdin only at the client's request. A terminal has no end.
func (r *relay) copyInput(isTerminal bool) {
	if err := copyAll(r.ends.input, r.link.Channel(mainChannel)); err == nil && !isTerminal {
		r.isInputOpen.Store(false)
		_ = r.ends.input.Close()
	}
}

// copyWindowSizes applies records of the width and the height, each as two bytes in big-endian
// order.
func (r *relay) copyWindowSizes() {
	for {
		var record [4]byte
		if _, err := io.ReadFull(r.link.Channel(sideChannel), record[:]); err != nil {
			return
		}
		size := unix.Winsize{Col: uint16(record[0])<<8 | uint16(record[1]), Row: uint16(record[2])<<8 | uint16(record[3])}
		// The command can run without a size.
		_ = unix.IoctlSetWinsize(stdout, unix.TIOCSWINSZ, &size)
	}
}

// copyOutput copies an output until its read deadline, and then what is left in it. It cannot wait
// for the end of the file, because a process that the program may not kill can have it open. After
// the link has closed, it discards the output, as a runtime does without a client.
func copyOutput(channel *link.Channel, output *os.File, isTerminal bool) {
	buffer := make([]byte, pipeSize)
	var batcher batcher
	for {
		n, err := output.Read(buffer)
		if err != nil {
			break
		}
		_, _ = channel.Write(buffer[:n])
		// A terminal has too little capacity for a pause.
		if !isTerminal && batcher.observe(n) {
			time.Sleep(batchPause)
		}
	}
	raw, err := output.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		for left := maxPipeSize; left > 0; {
			n, err := syscall.Read(int(fd), buffer)
			if errors.Is(err, syscall.EINTR) {
				continue
			}
			if n <= 0 {
				break
			}
			_, _ = channel.Write(buffer[:n])
			left -= n
		}
		channel.CloseWrite()
	})
}

// batcher lets small writes collect in a pipe. Each frame costs CPU time at every hop.
type batcher struct {
	// credit is the number of bytes to read before the next pause.
	credit int
	// hasPaused is true if a pause has preceded the current read.
	hasPaused bool
}

// observe notes a read of n bytes, and returns whether to pause.
func (b *batcher) observe(n int) (mustPause bool) {
	// A command that fills the pipe during a pause would be slowed down by the next one.
	if b.hasPaused && n > pipeSize*3/4 {
		b.credit = 16 * pipeSize
	}
	b.credit = max(b.credit-n, 0)
	b.hasPaused = b.credit == 0 && n < pipeSize/4
	return b.hasPaused
}

// copyAll hides the methods with which package os would try splice.
func copyAll(to io.Writer, from io.Reader) error {
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, pipeSize))
	return err
}

// end ends the outputs after what has been written to them, and waits until the client has
// acknowledged that, or has closed the link.
func (r *relay) end() {
	for _, output := range r.ends.outputs {
		_ = output.SetReadDeadline(time.Now())
	}
	if len(r.ends.outputs) < link.Channels {
		r.link.Channel(sideChannel).CloseWrite()
	}
	select {
	case <-r.link.Delivered():
	case <-r.link.Done():
	}
}

// endOfClientWait returns when the client counts as gone, unless it is heard again.
func (r *relay) endOfClientWait() time.Time {
	return r.link.LastHeard().Add(timeouts.silentClient)
}

// unblockStop closes the link if the client is gone and an output is full. A command that is being
// stopped could otherwise never finish its signal handler.
func (r *relay) unblockStop() {
	for !hasPassed(r.endOfClientWait()) || !isOutputFull() {
		time.Sleep(clientCheckPeriod)
	}
	r.link.Close()
}
