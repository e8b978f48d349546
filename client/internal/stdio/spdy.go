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
	"net/url"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/httpstream"
	httpstreamspdy "k8s.io/apimachinery/pkg/util/httpstream/spdy"
	remotecommandconsts "k8s.io/apimachinery/pkg/util/remotecommand"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/transport/spdy"
)

// newSPDYExecutor returns an executor that fails unless the container runtime has confirmed the end
// of the streams.
func newSPDYExecutor(config *rest.Config, attachURL *url.URL) (remotecommand.Executor, error) {
	tlsConfig, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	// This upgrader sends no pings. See keepAliveConnection.
	upgrader, err := httpstreamspdy.NewRoundTripperWithConfig(httpstreamspdy.RoundTripperConfig{TLS: tlsConfig, Proxier: config.Proxy})
	if err != nil {
		return nil, err
	}
	transport, err := rest.HTTPWrappersForConfig(config, upgrader)
	if err != nil {
		return nil, err
	}
	return remotecommand.NewSPDYExecutorForProtocols(transport, confirmingUpgrader{upgrader}, http.MethodPost, attachURL, remotecommandconsts.StreamProtocolV4Name)
}

type confirmingUpgrader struct {
	spdy.Upgrader
}

func (u confirmingUpgrader) NewConnection(response *http.Response) (httpstream.Connection, error) {
	connection, err := u.Upgrader.NewConnection(response)
	if err != nil {
		status := metav1.Status{Code: int32(response.StatusCode), Message: err.Error()}
		return nil, &apierrors.StatusError{ErrStatus: status}
	}
	return confirmingConnection{&keepAliveConnection{Connection: connection}}, nil
}

type confirmingConnection struct {
	httpstream.Connection
}

func (c confirmingConnection) CreateStream(headers http.Header) (httpstream.Stream, error) {
	stream, err := c.Connection.CreateStream(headers)
	if err != nil || headers.Get(v1.StreamType) != v1.StreamTypeError {
		return stream, err
	}
	return &statusStream{Stream: stream}, nil
}

// statusStream is the stream on which the runtime sends its final status. The executor would treat
// an empty stream as a success.
type statusStream struct {
	httpstream.Stream
	hasData bool
}

func (s *statusStream) Read(buffer []byte) (int, error) {
	n, err := s.Stream.Read(buffer)
	if s.hasData = s.hasData || n > 0; err != nil && !s.hasData {
		return 0, errStreamClosed
	}
	return n, err
}
