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
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
)

// keepAlivePeriod is how often an idle connection sends a frame. The first can take twice as long.
const keepAlivePeriod = 2 * time.Second

// keepAliveConnection keeps load balancers from closing the connection of a silent command.
//
// Unconditional pings would lose output. If a frame arrives after the server has closed its socket,
// the server resets the connection, and discards what a slow reader has not received yet. The
// connection therefore sends a frame only while nothing can be pending: every output stream has
// been waiting for data for a whole period.
type keepAliveConnection struct {
	httpstream.Connection

	mutex   sync.Mutex
	outputs []*outputStream
}

func (c *keepAliveConnection) CreateStream(headers http.Header) (httpstream.Stream, error) {
	stream, err := c.Connection.CreateStream(headers)
	if err != nil {
		return nil, err
	}
	switch headers.Get(v1.StreamType) {
	case v1.StreamTypeError:
		go c.keepAlive(stream)
	case v1.StreamTypeStdout, v1.StreamTypeStderr:
		output := &outputStream{Stream: stream}
		c.mutex.Lock()
		defer c.mutex.Unlock()
		c.outputs = append(c.outputs, output)
		return output, nil
	}
	return stream, nil
}

// keepAlive sends empty frames, which the runtime ignores, until the connection is closed.
func (c *keepAliveConnection) keepAlive(stream httpstream.Stream) {
	for {
		select {
		case <-c.CloseChan():
			return
		case <-time.After(keepAlivePeriod):
		}
		if c.isIdle() {
			// If the connection has failed, the executor reports that.
			_, _ = stream.Write(nil)
		}
	}
}

func (c *keepAliveConnection) isIdle() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, output := range c.outputs {
		if since := output.waitingSince.Load(); since == nil || time.Since(*since) < keepAlivePeriod {
			return false
		}
	}
	return true
}

// outputStream records whether its reader is waiting for data.
type outputStream struct {
	httpstream.Stream
	// waitingSince is nil outside of Read.
	waitingSince atomic.Pointer[time.Time]
}

func (s *outputStream) Read(buffer []byte) (int, error) {
	s.waitingSince.Store(new(time.Now()))
	defer s.waitingSince.Store(nil)
	return s.Stream.Read(buffer)
}
