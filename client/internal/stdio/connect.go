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
// exited. Stream returns nil only if the output is complete.
//
// Until the command is released, Stream retries each failure that is not a rejection. It prefers
// SPDY, over which the runtime confirms the end of the streams even if the holder was killed.
func Stream(ctx context.Context, config *rest.Config, attachURL *url.URL, options remotecommand.StreamOptions, settings Settings, exited <-chan struct{}) (Report, error) {
	s := session{options: options, settings: settings, exited: exited}
	deadline := time.Now().Add(transport.RetryTimeout)
	for attempt := 1; ; attempt++ {
		overSPDY, err := newSPDYExecutor(config, attachURL)
		if err != nil {
			return Report{}, err
		}
		report, spdyErr := s.stream(ctx, overSPDY, confirmedByRuntime)
		if report.IsReleased {
			return report, spdyErr
		}
		overWebSocket, err := remotecommand.NewWebSocketExecutor(config, http.MethodGet, attachURL.String())
		if err != nil {
			return Report{}, err
		}
		report, webSocketErr := s.stream(ctx, overWebSocket, confirmedByMarkers)
		if report.IsReleased {
			return report, webSocketErr
		}

		err = fmt.Errorf("over SPDY: %w; over WebSockets: %w", spdyErr, webSocketErr)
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
