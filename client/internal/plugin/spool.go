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

package plugin

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

// maxSpooled is the maximum size of the buffered output, in bytes.
const maxSpooled = 128 << 20

// spool buffers output in memory and writes it to Out asynchronously. The container keeps writing
// logs even if Out is slow. Without the buffer, the kubelet could rotate the logs before the
// command reads them.
type spool struct {
	genericiooptions.IOStreams
	// canceled is closed when the command is canceled. The spool calls cancel if a write fails.
	canceled <-chan struct{}
	cancel   context.CancelCauseFunc
	warning  sync.Once

	lock    sync.Mutex
	pending []byte
	// drained is closed when the buffer becomes empty. It is nil while there is nothing to write.
	drained chan struct{}
}

// Write buffers the data. It blocks only if the buffer exceeds maxSpooled.
func (s *spool) Write(data []byte) (int, error) {
	s.lock.Lock()
	s.pending = append(s.pending, data...)
	isFull := len(s.pending) > maxSpooled
	if s.drained == nil {
		s.drained = make(chan struct{})
		go s.drain()
	}
	s.lock.Unlock()
	if isFull {
		s.warning.Do(func() {
			fmt.Fprintln(s.ErrOut, "warning: stdout is being read too slowly, so some output may be lost; redirect the output to a file") //nolint:errcheck
		})
		s.flush()
	}
	return len(data), nil
}

func (s *spool) drain() {
	for data := s.take(); len(data) > 0; data = s.take() {
		if _, err := s.Out.Write(data); err != nil {
			s.cancel(fmt.Errorf("failed to write output: %w", err))
		}
	}
}

// take empties the buffer and returns its contents. If the buffer was already empty, take marks the
// spool as drained.
func (s *spool) take() (data []byte) {
	s.lock.Lock()
	defer s.lock.Unlock()
	if data, s.pending = s.pending, nil; len(data) == 0 {
		close(s.drained)
		s.drained = nil
	}
	return data
}

// flush blocks until all buffered output is written or the command is canceled.
func (s *spool) flush() {
	s.lock.Lock()
	drained := s.drained
	s.lock.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-s.canceled:
		}
	}
}
