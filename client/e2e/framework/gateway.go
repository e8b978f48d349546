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

package framework

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"

	"k8s.io/client-go/rest"
)

// GatewayRule handles a request, and can pass it on to the API server.
type GatewayRule func(w http.ResponseWriter, request *http.Request, server *httputil.ReverseProxy)

// StartGateway serves an HTTP proxy for the API server until the end of the test, and returns its
// URL. The proxy sends every request with the credentials in config.
func (f *Fixture) StartGateway(config *rest.Config, rule GatewayRule) string {
	config = rest.CopyConfig(config)
	// HTTP/2 cannot upgrade a connection.
	config.NextProtos = []string{"http/1.1"}
	transport, err := rest.TransportFor(config)
	f.Must(err)
	target, err := url.Parse(config.Host)
	f.Must(err)
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		rule(w, request, &httputil.ReverseProxy{
			Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(target) },
			Transport: transport, FlushInterval: -1, ErrorLog: log.New(io.Discard, "", 0),
		})
	}))
	f.T.Cleanup(gateway.Close)
	return gateway.URL
}

// RejectSPDY is the rule of a gateway that supports only WebSockets.
func RejectSPDY(w http.ResponseWriter, request *http.Request, server *httputil.ReverseProxy) {
	if strings.HasPrefix(request.Header.Get("Upgrade"), "SPDY") {
		http.Error(w, "upgrade not allowed", http.StatusForbidden)
		return
	}
	server.ServeHTTP(w, request)
}
