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

package attachments

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"k8s.io/apimachinery/pkg/util/proxy"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// beginRequest returns the stream of a new request to a relayed container.
func beginRequest(ctx context.Context, tracker *Tracker, id string) *Stream {
	ctx, stream := NewStream(ctx)
	tracker.TrackRequest(ctx, "pod", kubecontainer.ContainerID{ID: id})
	tracker.TakeOver(ctx, kubecontainer.ContainerID{ID: id})
	return stream
}

func TestTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker Tracker
		firstCtx, endFirst := context.WithCancel(t.Context())
		ctx, endAll := context.WithCancel(t.Context())
		first, other := beginRequest(firstCtx, &tracker, "a"), beginRequest(ctx, &tracker, "b")
		second := beginRequest(ctx, &tracker, "a")
		assert.True(t, first.isClosed)

		late, peer := net.Pipe()
		first.add(late)
		_, err := peer.Read(make([]byte, 1))
		require.ErrorIs(t, err, io.EOF, "the request was replaced before it had connected")

		endFirst()
		beginRequest(firstCtx, &tracker, "a")
		synctest.Wait()
		assert.False(t, second.isClosed, "the new request had already ended")
		beginRequest(ctx, &tracker, "a")
		assert.True(t, second.isClosed)
		assert.False(t, other.isClosed)

		endAll()
		synctest.Wait()
		assert.Empty(t, tracker.streams)
	})
}

type pipeResponse struct {
	http.ResponseWriter
	conn net.Conn
}

func (r pipeResponse) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return r.conn, bufio.NewReadWriter(bufio.NewReader(r.conn), bufio.NewWriter(r.conn)), nil
}

func TestSilentClient(t *testing.T) {
	for name, tc := range map[string]struct {
		isNotRelayed, readsBuffer bool
		want                      time.Duration
	}{
		"the proxy reads the connection": {want: time.Hour + ReconnectTimeout},
		"the proxy reads the buffer":     {readsBuffer: true, want: time.Hour + ReconnectTimeout},
		"not relayed":                    {isNotRelayed: true, want: 2 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, stream := NewStream(t.Context())
				if !tc.isNotRelayed {
					stream = beginRequest(t.Context(), &Tracker{}, "a")
				}
				client, server := net.Pipe()
				go func() {
					for range 60 {
						time.Sleep(time.Minute)
						_, err := client.Write([]byte("ping"))
						assert.NoError(t, err)
					}
					time.Sleep(time.Hour)
					assert.NoError(t, client.Close())
				}()

				began := time.Now()
				stream.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					conn, buffer, err := w.(http.Hijacker).Hijack()
					assert.NoError(t, err)
					var input io.Reader = conn
					if tc.readsBuffer {
						input = buffer
					}
					_, _ = io.ReadAll(input)
				})).ServeHTTP(pipeResponse{conn: server}, httptest.NewRequest(http.MethodPost, "/attach", nil))
				assert.Equal(t, tc.want, time.Since(began))
				time.Sleep(2 * time.Hour)
			})
		})
	}
}

func TestTransportVerifiesCertificates(t *testing.T) {
	runtime := httptest.NewTLSServer(http.NotFoundHandler())
	defer runtime.Close()
	location, err := url.Parse(runtime.URL)
	require.NoError(t, err)
	_, err = proxy.DialURL(t.Context(), location, beginRequest(t.Context(), &Tracker{}, "a").Transport())
	assert.ErrorContains(t, err, "certificate")
}
