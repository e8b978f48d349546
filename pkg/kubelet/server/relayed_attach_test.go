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

package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/tools/remotecommand"
	remotecommandserver "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	kubeletconfiginternal "k8s.io/kubernetes/pkg/kubelet/apis/config"
	"k8s.io/kubernetes/pkg/kubelet/attachments"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/server/stats"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// relayingKubelet treats every container as relayed.
type relayingKubelet struct {
	*fakeKubelet
	tracker  attachments.Tracker
	inFlight atomic.Int32
}

func (k *relayingKubelet) GetAttach(ctx context.Context, podFullName string, podUID types.UID, name string, opts remotecommandserver.Options) (*url.URL, error) {
	k.inFlight.Add(1)
	context.AfterFunc(ctx, func() { k.inFlight.Add(-1) })
	k.tracker.TrackRequest(ctx, podUID, kubecontainer.ContainerID{ID: name})
	k.tracker.TakeOver(ctx, kubecontainer.ContainerID{ID: name})
	return k.fakeKubelet.GetAttach(ctx, podFullName, podUID, name, opts)
}

// flood is endless data, and knows when it was last used.
type flood struct{ lastUse atomic.Pointer[time.Time] }

func (f *flood) Read(p []byte) (int, error) {
	f.lastUse.Store(new(time.Now()))
	return len(p), nil
}

func (f *flood) isBlocked() bool {
	lastUse := f.lastUse.Load()
	return lastUse != nil && time.Since(*lastUse) > 300*time.Millisecond
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestAttachReplacesBlockedConnection(t *testing.T) {
	executors := map[string]func(*rest.Config, *url.URL) (remotecommand.Executor, error){
		"SPDY": func(config *rest.Config, location *url.URL) (remotecommand.Executor, error) {
			return remotecommand.NewSPDYExecutor(config, http.MethodPost, location)
		},
		"WebSocket": func(config *rest.Config, location *url.URL) (remotecommand.Executor, error) {
			return remotecommand.NewWebSocketExecutor(config, http.MethodGet, location.String())
		},
	}
	for protocol, newExecutor := range executors {
		for _, full := range []struct{ input, output bool }{{output: true}, {input: true}, {input: true, output: true}, {}} {
			t.Run(fmt.Sprintf("%s, full: %+v", protocol, full), func(t *testing.T) {
				tCtx := ktesting.Init(t)
				runtime, err := newTestStreamingServer(0)
				require.NoError(t, err)
				defer runtime.testHTTPServer.Close()
				fw := newServerTestWithDebug(tCtx, true, runtime)
				fw.testHTTPServer.Close()
				kubelet := &relayingKubelet{fakeKubelet: fw.fakeKubelet}
				handler := NewServer(tCtx, kubelet, stats.NewResourceAnalyzer(tCtx, kubelet, time.Minute, &record.FakeRecorder{}), nil, nil, fw.fakeAuth,
					&kubeletconfiginternal.KubeletConfiguration{EnableDebuggingHandlers: true})
				server := httptest.NewTLSServer(&handler)
				defer server.Close()
				ctx, cancel := context.WithTimeout(tCtx, wait.ForeverTestTimeout)
				defer cancel()

				// Like containerd, the runtime writes to one client at a time. It never reads input.
				var input, output flood
				var writeLock sync.Mutex
				var attaches atomic.Int32
				runtime.fakeRuntime.attachFunc = func(_ string, _ io.Reader, stdout, _ io.WriteCloser, _ bool, _ <-chan remotecommandserver.TerminalSize) error {
					isFirst := attaches.Add(1) == 1
					writeLock.Lock()
					if !isFirst {
						_, _ = stdout.Write([]byte("hello"))
					} else if full.output {
						_, _ = io.Copy(stdout, &output)
					}
					writeLock.Unlock()
					<-ctx.Done()
					return nil
				}
				location, err := url.Parse(server.URL + "/attach/ns/pod/command?input=1&output=1")
				require.NoError(t, err)
				attach := func(stdin io.Reader, onOutput func()) {
					executor, err := newExecutor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{Insecure: true}}, location)
					require.NoError(t, err)
					stdout := writerFunc(func(p []byte) (int, error) {
						onOutput()
						return len(p), nil
					})
					go func() { _ = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: stdin, Stdout: stdout}) }()
				}
				eventually := func(what string, condition func() bool) {
					require.Eventually(t, condition, wait.ForeverTestTimeout/2, 10*time.Millisecond, what)
				}
				idle, idleWriter := io.Pipe()
				defer func() { assert.NoError(t, idleWriter.Close()) }()

				var firstInput io.Reader = idle
				if full.input {
					firstInput = &input
				}
				attach(firstInput, func() { <-ctx.Done() })
				eventually("the sockets are full", func() bool {
					return attaches.Load() == 1 && input.isBlocked() == full.input && output.isBlocked() == full.output
				})

				var hasOutput atomic.Bool
				attach(idle, func() { hasOutput.Store(true) })
				eventually("the second client has output", hasOutput.Load)
				eventually("the first request has ended", func() bool { return kubelet.inFlight.Load() == 1 })
			})
		}
	}
}
