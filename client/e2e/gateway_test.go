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
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dynamic-containers/client/e2e/framework"
)

// startGateway starts a gateway with the credentials of the administrator, and returns its URL.
func (f *fixture) startGateway(rule framework.GatewayRule) string {
	return f.StartGateway(f.Config, rule)
}

func unavailable(w http.ResponseWriter, _ *http.Request, _ *httputil.ReverseProxy) {
	http.Error(w, "no healthy upstream", http.StatusServiceUnavailable)
}

// A failure that is not a rejection must change neither the result nor the number of runs.
func TestRunToleratesSingleFaults(t *testing.T) {
	framework.SkipIfShort(t)
	t.Parallel()
	f := newFixture(t)
	isSubresource := func(name string) func(*http.Request) bool {
		return func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/"+name) }
	}
	isWatch := func(r *http.Request) bool { return r.URL.Query().Has("watch") }
	for name, tc := range map[string]struct {
		matches func(*http.Request) bool
		count   int32
		fault   framework.GatewayRule
		streams string
	}{
		"attach is unavailable":            {isSubresource("attach"), 1, unavailable, "auto"},
		"attach is unavailable repeatedly": {isSubresource("attach"), 5, unavailable, "auto"},
		"logs are unavailable":             {isSubresource("log"), 1, unavailable, "logs"},
		"addition is stored, but fails": {isSubresource("dynamic"), 1, func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
			server.ServeHTTP(httptest.NewRecorder(), r)
			http.Error(w, "etcdserver: leader changed", http.StatusInternalServerError)
		}, "logs"},
		"response is cut": {isSubresource("dynamic"), 1, func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
			server.ServeHTTP(httptest.NewRecorder(), r)
			w.Header().Set("Content-Length", "100")
		}, "exact"},
		"watch is silent": {isWatch, 2, func(w http.ResponseWriter, r *http.Request, _ *httputil.ReverseProxy) {
			w.Header().Set("Content-Type", "application/json")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}, "exact"},
		"watches are slow": {isWatch, 100, func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
			time.Sleep(12 * time.Second)
			server.ServeHTTP(w, r)
		}, "logs"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := fixture{new(*f.Fixture)}
			f.T = t
			pod := f.Start(framework.NewPod("main"))
			var faults atomic.Int32
			gateway := f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
				if tc.matches(r) && faults.Add(1) <= tc.count {
					tc.fault(w, r, server)
					return
				}
				server.ServeHTTP(w, r)
			})
			const script = "echo run >>/dev/shm/runs; echo out; sleep 2; exit 3"
			stdout, stderr, exitCode := f.plugin("", "run", pod.Name, "--server="+gateway, "--streams="+tc.streams, "--quiet", imageFlag, "--", "sh", "-c", script)
			runs := f.kubectl("exec", pod.Name, "--container=main", "--", "cat", "/dev/shm/runs")
			if stdout != "out\n" || notices.ReplaceAllString(stderr, "") != "" || exitCode != 3 || runs != "run\n" || faults.Load() == 0 {
				t.Errorf("after %d requests, got the output %q, exit code %d and the runs %q:\n%s", faults.Load(), stdout, exitCode, runs, stderr)
			}
			f.expectContainers(pod, "main")
		})
	}
}

// endingConnection closes a WebSocket normally after some frames, as a translator does if it loses
// the runtime.
type endingConnection struct {
	io.ReadWriteCloser
	remaining int
	pending   []byte
	hasEnded  bool
}

func (c *endingConnection) Read(buffer []byte) (n int, err error) {
	switch {
	case len(c.pending) > 0:
	case c.hasEnded:
		return 0, io.EOF
	case c.remaining <= 0:
		const status = "\x03" + `{"status":"Success"}`
		c.pending, c.hasEnded = append(append([]byte{0x82, byte(len(status))}, status...), 0x88, 2, 0x03, 0xe8), true
	default:
		if c.pending, err = readFrame(c.ReadWriteCloser); err != nil {
			return 0, err
		}
		c.remaining -= len(c.pending)
	}
	n = copy(buffer, c.pending)
	c.pending = c.pending[n:]
	return n, nil
}

// readFrame reads a server's WebSocket frame of less than 64 KiB.
func readFrame(reader io.Reader) (frame []byte, err error) {
	read := func(size int) {
		frame = append(frame, make([]byte, size)...)
		_, readErr := io.ReadFull(reader, frame[len(frame)-size:])
		err = errors.Join(err, readErr)
	}
	read(2)
	size := int(frame[1])
	if size == 126 {
		read(2)
		size = int(frame[2])<<8 | int(frame[3])
	}
	read(size)
	return frame, err
}

func TestRunDetectsAWebSocketThatEndsEarly(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pod := f.Start(framework.NewPod("main"))
	gateway := f.startGateway(func(w http.ResponseWriter, r *http.Request, server *httputil.ReverseProxy) {
		server.ModifyResponse = func(response *http.Response) error {
			if response.StatusCode == http.StatusSwitchingProtocols {
				response.Body = &endingConnection{ReadWriteCloser: response.Body.(io.ReadWriteCloser), remaining: 100e3}
			}
			return nil
		}
		framework.RejectSPDY(w, r, server)
	})
	stdout, stderr, exitCode := f.plugin("", "run", pod.Name, "--server="+gateway, "--retain", imageFlag, "--", "seq", "100000")
	if exitCode != 125 || !strings.HasPrefix(stdout, "1\n2\n") || !strings.Contains(stderr, "the output may be incomplete") {
		t.Errorf("got exit code %d after %d bytes, want 125:\n%s", exitCode, len(stdout), stderr)
	}
	if !f.HasHeldCommands() {
		return
	}
	// Without logs, the command resumes.
	stdout, stderr, exitCode = f.plugin("", "run", pod.Name, "--server="+gateway, imageFlag, "--", "seq", "100000")
	if exitCode != 0 || strings.Count(stdout, "\n") != 100000 || !connectionNotices.MatchString(stderr) {
		t.Errorf("got exit code %d after %d bytes, want all output and notices:\n%s", exitCode, len(stdout), stderr)
	}
}
