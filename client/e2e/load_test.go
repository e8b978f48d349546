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
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// Together, the clients send up to 200 requests per second.
	loadClients  = 20
	loadInterval = 100 * time.Millisecond
)

// echoClient sends requests to agnhost's /echo. Unlike http.Client, it never retries a request.
type echoClient struct {
	address   string
	keepAlive bool
	dialer    net.Dialer
	conn      net.Conn
}

func (c *echoClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// echo returns an error unless the server responds with the message.
func (c *echoClient) echo(method, message string) (err error) {
	reuse := false
	defer func() {
		if !reuse {
			c.close()
		}
	}()
	url := "http://" + c.address + "/echo"
	body := "msg=" + message
	if method == http.MethodGet {
		url = url + "?" + body
		body = ""
	}
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Close = !c.keepAlive
	if c.conn == nil {
		c.dialer.Timeout = 30 * time.Second
		if c.conn, err = c.dialer.Dial("tcp", c.address); err != nil {
			return err
		}
	}
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second))
	if err := request.Write(c.conn); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(c.conn), request)
	if err != nil {
		return err
	}
	defer response.Body.Close() //nolint:errcheck
	if got, err := io.ReadAll(response.Body); err != nil || string(got) != message {
		return fmt.Errorf("got %s with body %q and error %w", response.Status, got, err)
	}
	reuse = c.keepAlive && !response.Close
	return nil
}

// load is traffic to a Service.
type load struct {
	f *fixture
	// stop waits until no request is in progress.
	stop               func()
	requests, failures atomic.Int64
	// minReady is the lowest number of ready endpoints so far.
	minReady int
}

// startLoad waits until the Service has the replicas. It then sends GETs and POSTs, on new and on
// keep-alive connections, through the Service's node port.
func startLoad(f *fixture, serviceName string, replicas int) *load {
	f.T.Helper()
	service, err := f.Client.CoreV1().Services(f.Namespace).Get(f.T.Context(), serviceName, metav1.GetOptions{})
	f.Must(err)
	hostIP := f.List("")[0].Status.HostIP
	address := net.JoinHostPort(hostIP, fmt.Sprint(service.Spec.Ports[0].NodePort))
	// On loopback, a connection that kube-proxy rejects before it knows an endpoint leaves a conntrack
	// entry without NAT for two minutes. A later connection from the same address and port would be
	// rejected, so poll from an address that the load does not use.
	poller := &echoClient{address: address}
	if net.ParseIP(hostIP).IsLoopback() {
		poller.dialer.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}
	}
	slices := f.Client.DiscoveryV1().EndpointSlices(f.Namespace)
	selector := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + serviceName}
	f.Eventually("the Service to respond", func() bool {
		list, err := slices.List(f.T.Context(), metav1.ListOptions{LabelSelector: selector.LabelSelector})
		f.Must(err)
		selector.ResourceVersion = list.ResourceVersion
		return len(list.Items) == 1 && readyEndpoints(&list.Items[0]) == replicas && poller.echo(http.MethodGet, "x") == nil
	})
	watcher, err := slices.Watch(f.T.Context(), selector)
	f.Must(err)

	ctx, cancel := context.WithCancel(f.T.Context())
	var wg sync.WaitGroup
	l := &load{f: f, minReady: replicas}
	wg.Go(func() {
		for event := range watcher.ResultChan() {
			if slice, ok := event.Object.(*discoveryv1.EndpointSlice); ok {
				l.minReady = min(l.minReady, readyEndpoints(slice))
			}
		}
		if ctx.Err() == nil {
			f.T.Error("the watch of the EndpointSlice was closed")
		}
	})
	for i := range loadClients {
		wg.Go(func() {
			client := &echoClient{address: address, keepAlive: i%2 == 0}
			method := []string{http.MethodGet, http.MethodPost}[i/2%2]
			defer client.close()
			time.Sleep(time.Duration(i) * loadInterval / loadClients)
			for tick := time.Tick(loadInterval); ctx.Err() == nil; <-tick {
				if err := client.echo(method, fmt.Sprint(l.requests.Add(1))); err != nil && l.failures.Add(1) <= 5 {
					f.T.Logf("%s: %s with keepAlive=%t: %v", time.Now().Format(time.StampMilli), method, client.keepAlive, err)
				}
			}
		})
	}
	l.stop = func() {
		cancel()
		watcher.Stop()
		wg.Wait()
		f.T.Logf("%d requests, %d failed; at least %d ready endpoints", l.requests.Load(), l.failures.Load(), l.minReady)
	}
	return l
}

// expectNoFailure stops the load. The test fails if a request has failed, or if the Service ever
// had fewer ready endpoints than minReady.
func (l *load) expectNoFailure(minReady int) {
	l.stop()
	if l.failures.Load() > 0 || l.minReady < minReady {
		l.f.T.Error("the Service was disrupted")
	}
	if l.requests.Load() == 0 {
		l.f.T.Error("no request was sent")
	}
}

func readyEndpoints(slice *discoveryv1.EndpointSlice) (count int) {
	for _, endpoint := range slice.Endpoints {
		if *endpoint.Conditions.Ready {
			count++
		}
	}
	return count
}
