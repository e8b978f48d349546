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

// Package transport adapts the HTTP transport of a client to commands that run for a long time.
package transport

import (
	"net/http"
	"sync/atomic"
	"time"
)

// ServerClock follows the Date header of the API server's responses. Clients with different clocks
// must agree on whether a container has expired. A nil ServerClock is the local clock.
type ServerClock struct {
	offset atomic.Int64
}

// Now returns the API server's time, to about one second.
func (c *ServerClock) Now() time.Time {
	if c == nil {
		return time.Now()
	}
	return time.Now().Add(time.Duration(c.offset.Load()))
}

// Wrap is an argument for rest.Config.Wrap.
func (c *ServerClock) Wrap(next http.RoundTripper) http.RoundTripper {
	return clockRoundTripper{clock: c, next: next}
}

type clockRoundTripper struct {
	clock *ServerClock
	next  http.RoundTripper
}

func (t clockRoundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err == nil {
		if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
			t.clock.offset.Store(int64(time.Until(date)))
		}
	}
	return response, err
}
