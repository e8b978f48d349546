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

package dynamiccontainers

import (
	"io"
	"reflect"
	"sync/atomic"
	"time"
)

// guardWriters wraps the command's writers, so that they get no concurrent writes, and none after
// stop has returned. A nil writer discards its output.
func guardWriters(cmd *Command) (stop func()) {
	stdout, stderr := newGuardedWriter(cmd.Stdout), newGuardedWriter(cmd.Stderr)
	if cmd.Stdout != nil && reflect.ValueOf(cmd.Stdout).Comparable() && cmd.Stdout == cmd.Stderr {
		stderr = stdout
	}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	return func() {
		stdout.close()
		stderr.close()
	}
}

type guardedWriter struct {
	out io.Writer
	// writing has a value during a write.
	writing chan struct{}
	closed  atomic.Bool
}

func newGuardedWriter(out io.Writer) *guardedWriter {
	if out == nil {
		out = io.Discard
	}
	return &guardedWriter{out: out, writing: make(chan struct{}, 1)}
}

func (w *guardedWriter) Write(data []byte) (int, error) {
	w.writing <- struct{}{}
	defer func() { <-w.writing }()
	if w.closed.Load() {
		return 0, io.ErrClosedPipe
	}
	return w.out.Write(data)
}

// close waits for a write in progress. A write that blocks cannot be canceled, so close gives up.
func (w *guardedWriter) close() {
	w.closed.Store(true)
	select {
	case w.writing <- struct{}{}:
		<-w.writing
	case <-time.After(time.Second):
	}
}

// trackedWriter counts the writes that are in progress.
type trackedWriter struct {
	out    io.Writer
	writes *atomic.Int32
}

func (w trackedWriter) Write(data []byte) (int, error) {
	w.writes.Add(1)
	defer w.writes.Add(-1)
	return w.out.Write(data)
}
