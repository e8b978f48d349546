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

package e2e

import (
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/clientcmd"
)

// faultyProxy is a TCP load balancer in front of the API server. Each field adds a failure.
type faultyProxy struct {
	// idleTimeout closes a connection that has no traffic in either direction.
	idleTimeout time.Duration
	// cutAfter closes a connection after this many bytes.
	cutAfter int64
	// reset closes connections with RST instead of FIN.
	reset bool
}

// start serves until the end of the test, and returns the proxy's address.
func (p *faultyProxy) start(f *fixture) string {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("CLIENT_KUBECONFIG"))
	f.Must(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.Must(err)
	f.T.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", strings.TrimPrefix(config.Host, "https://"))
			if err != nil {
				_ = client.Close()
				continue
			}
			go p.forward(client.(*net.TCPConn), server.(*net.TCPConn))
		}
	}()
	return listener.Addr().String()
}

func (p *faultyProxy) forward(client, server *net.TCPConn) {
	defer client.Close() //nolint:errcheck
	defer server.Close() //nolint:errcheck
	var total atomic.Int64
	pipe := func(to, from *net.TCPConn) {
		for buffer := make([]byte, 32<<10); ; {
			if p.idleTimeout > 0 {
				_ = client.SetDeadline(time.Now().Add(p.idleTimeout))
				_ = server.SetDeadline(time.Now().Add(p.idleTimeout))
			}
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			if p.cutAfter > 0 && total.Add(int64(n)) > p.cutAfter {
				if p.reset {
					_ = client.SetLinger(0)
				}
				_ = server.Close()
				return
			}
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
		}
	}
	go func() {
		pipe(server, client)
		_ = server.CloseWrite()
	}()
	pipe(client, server)
}
