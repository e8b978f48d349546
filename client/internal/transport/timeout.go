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

package transport

import (
	"context"
	"io"
	"net/http"
	"time"

	"k8s.io/client-go/rest"
)

// RetryTimeout is how long a command repeats a request whose failure is not a rejection.
const RetryTimeout = 30 * time.Second

// ForStreams returns a copy of the configuration whose Timeout does not end watches, logs and
// attachments. They must last as long as the container.
func ForStreams(config *rest.Config) *rest.Config {
	config = rest.CopyConfig(config)
	if timeout := config.Timeout; timeout != 0 {
		config.Timeout = 0
		config.Wrap(func(next http.RoundTripper) http.RoundTripper { return timeoutRoundTripper{next, timeout} })
	}
	return config
}

// timeoutRoundTripper limits the time of each request that is not a stream.
type timeoutRoundTripper struct {
	next    http.RoundTripper
	timeout time.Duration
}

func (t timeoutRoundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	if query := request.URL.Query(); query.Has("watch") || query.Has("follow") || query.Has("stdin") {
		return t.next.RoundTrip(request)
	}
	ctx, cancel := context.WithTimeout(request.Context(), t.timeout)
	response, err := t.next.RoundTrip(request.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	response.Body = cancelingBody{response.Body, cancel}
	return response, nil
}

// cancelingBody releases the context of a request after its response was read.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

func (b cancelingBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}
