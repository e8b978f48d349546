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
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/streaming/pkg/httpstream"

	"dynamic-containers/client/internal/transport"
)

// maxUnexplainedRejections limits the attempts if a gateway rejects SPDY, and answers WebSockets
// with its own error page. client-go does not report the status code of such a page.
const maxUnexplainedRejections = 3

// Stream starts the command of a held container, and copies its streams until the command has
// exited. attachURL is a URL of pods/attach. The caller closes exited after the container has
// exited. If Stream returns nil, the output is complete unless the report says otherwise.
//
// A relay keeps using the context after Stream has returned, until the container has exited.
//
// Until the command is released, Stream retries each failure that is not a rejection. It prefers
// SPDY, over which the runtime confirms the end of the streams even if the holder was killed.
func Stream(ctx context.Context, config *rest.Config, attachURL *url.URL, options remotecommand.StreamOptions, settings Settings, exited <-chan struct{}) (Report, error) {
	s := newSession(options, settings, exited)
	overSPDY := func() (remotecommand.Executor, error) { return newSPDYExecutor(config, attachURL) }
	overWebSocket := func() (remotecommand.Executor, error) {
		return remotecommand.NewWebSocketExecutor(config, http.MethodGet, attachURL.String())
	}
	deadline := time.Now().Add(transport.RetryTimeout)
	for attempt := 1; ; attempt++ {
		report, isFinal, spdyErr := s.try(ctx, overSPDY, confirmedByRuntime)
		if isFinal {
			return report, spdyErr
		}
		report, isFinal, webSocketErr := s.try(ctx, overWebSocket, confirmedByMarkers)
		if isFinal {
			return report, webSocketErr
		}

		err := fmt.Errorf("over SPDY: %w; over WebSockets: %w", spdyErr, webSocketErr)
		isRejected := isRejection(spdyErr) && isWebSocketRejection(webSocketErr, attempt)
		if isRejected || time.Now().After(deadline) {
			return Report{}, err
		}
		select {
		case <-exited:
			return Report{}, errHolderExited
		case <-ctx.Done():
			return Report{}, err
		case <-time.After(time.Second):
		}
	}
}

// dialer returns the executor for one connection.
type dialer func() (remotecommand.Executor, error)

// try tries to release the command over one protocol. Unless the result is final, it has not used
// the streams of the options.
func (s session) try(ctx context.Context, dial dialer, confirmation confirmation) (report Report, isFinal bool, err error) {
	executor, err := dial()
	if err != nil {
		return Report{}, true, err
	}
	if s.settings.Relay {
		report, err = s.relay(ctx, executor, dial)
	} else {
		report, err = s.stream(ctx, executor, confirmation)
	}
	return report, report.IsReleased || errors.Is(err, ErrNoRelay) || errors.Is(err, errOtherContainer), err
}

// isRejection returns true if repeating the request would not help. A kubelet that has just started
// answers with NotFound.
func isRejection(err error) bool {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		return false
	}
	code := int(status.ErrStatus.Code)
	transient := []int{http.StatusNotFound, http.StatusRequestTimeout, http.StatusTooManyRequests}
	return code < http.StatusInternalServerError && !slices.Contains(transient, code)
}

func isWebSocketRejection(err error, attempt int) bool {
	upgrade, ok := errors.AsType[*httpstream.UpgradeFailureError](err)
	switch {
	case !ok:
		return httpstream.IsHTTPSProxyError(err)
	case errors.As(upgrade.Cause, new(*apierrors.StatusError)):
		return isRejection(upgrade.Cause)
	}
	return attempt >= maxUnexplainedRejections
}
