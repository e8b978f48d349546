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
	"net/http"
	"net/url"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
)

// LogsCaveat describes the alternative to exact streams, in a message that names it.
const LogsCaveat = "the container's logs, which can alter or lose output, merge stderr into stdout, and are readable with the view role"

// Attach attaches to a container that is not held, so it misses the earlier output. Like kubectl,
// it prefers WebSockets. Tests replace it.
var Attach = func(ctx context.Context, config *rest.Config, attachURL *url.URL, options remotecommand.StreamOptions) error {
	overSPDY, err := remotecommand.NewSPDYExecutor(config, http.MethodPost, attachURL)
	if err != nil {
		return err
	}
	overWebSocket, err := remotecommand.NewWebSocketExecutor(config, http.MethodGet, attachURL.String())
	if err != nil {
		return err
	}
	executor, err := remotecommand.NewFallbackExecutor(overWebSocket, overSPDY, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
	if err != nil {
		return err
	}
	return executor.StreamWithContext(ctx, options)
}
