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
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

type detectorKey struct{}

type detector struct {
	text  string
	found atomic.Bool
}

// DetectWarning returns a context, and a function that reports whether a request with that context
// has received a warning that contains the text. The client must be wrapped with WrapForWarnings.
func DetectWarning(ctx context.Context, text string) (_ context.Context, hasWarned func() bool) {
	d := &detector{text: text}
	return context.WithValue(ctx, detectorKey{}, d), d.found.Load
}

// WrapForWarnings is an argument for rest.Config.Wrap. Unlike a warning handler, it does not
// replace the caller's.
func WrapForWarnings(next http.RoundTripper) http.RoundTripper {
	return warningRoundTripper{next}
}

type warningRoundTripper struct {
	next http.RoundTripper
}

func (t warningRoundTripper) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	d, ok := request.Context().Value(detectorKey{}).(*detector)
	if ok && err == nil && slices.ContainsFunc(response.Header.Values("Warning"), func(w string) bool { return strings.Contains(w, d.text) }) {
		d.found.Store(true)
	}
	return response, err
}
