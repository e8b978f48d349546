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

package dynamiccontainers

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/internal/transport/transporttest"
)

// throttleFor rejects all patches for the duration.
func (c *fakeCluster) throttleFor(duration time.Duration) {
	began := time.Now()
	c.onPatch = func(clienttesting.PatchAction) error {
		if time.Since(began) < duration {
			return transporttest.StorageNearQuota(71)
		}
		return nil
	}
}

func TestAdditionsWaitForEtcd(t *testing.T) {
	container := newContainer("c", "image")
	methods := map[string]func(context.Context, Client, *v1.Pod) (*v1.Pod, error){
		"Add":   func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Add(ctx, pod, container) },
		"Apply": func(ctx context.Context, c Client, pod *v1.Pod) (*v1.Pod, error) { return c.Apply(ctx, pod, container) },
	}
	for name, tc := range map[string]struct {
		deadline, timeout, wantTime time.Duration
		dryRun, wantErr             bool
		wantReports                 int
	}{
		"etcd is compacted":   {deadline: time.Hour, wantTime: 5 * time.Minute, wantReports: 1},
		"the context is done": {deadline: 5 * time.Second, wantTime: 5 * time.Second, wantErr: true, wantReports: 1},
		"ThrottleTimeout":     {deadline: time.Hour, timeout: 7 * time.Second, wantTime: 7 * time.Second, wantErr: true, wantReports: 1},
		"a dry run":           {deadline: time.Hour, dryRun: true, wantErr: true},
	} {
		for method, add := range methods {
			t.Run(name+"/"+method, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cluster, began, reports := newFakeCluster(running), time.Now(), 0
					cluster.throttleFor(5 * time.Minute)
					client := cluster.client
					client.DryRun, client.ThrottleTimeout = tc.dryRun, tc.timeout
					client.Throttled = func(name, explanation string) {
						if reports++; name != "c" || !strings.Contains(explanation, "etcd uses 71%") || time.Since(began) > 0 {
							t.Errorf("got the report %q for container %s after %v", explanation, name, time.Since(began))
						}
					}
					ctx, cancel := context.WithTimeout(t.Context(), tc.deadline)
					defer cancel()

					_, err := add(ctx, client, cluster.pod)

					if (err != nil) != tc.wantErr || IsStorageNearQuota(err) != tc.wantErr || IsRejected(err) != tc.wantErr {
						t.Errorf("got error %v, want a rejection=%t", err, tc.wantErr)
					}
					if took := time.Since(began); took != tc.wantTime || reports != tc.wantReports {
						t.Errorf("got %d reports in %v, want %d in %v", reports, took, tc.wantReports, tc.wantTime)
					}
				})
			})
		}
	}
}

func TestCanceledRetryIsNoRejection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		cluster, began := newFakeCluster(running), time.Now()
		cluster.onPatch = func(clienttesting.PatchAction) error {
			if time.Since(began) == 0 {
				return transporttest.StorageNearQuota(71)
			}
			cancel()
			return context.Canceled
		}
		if _, err := cluster.client.Add(ctx, cluster.pod, newContainer("c", "image")); err == nil || IsRejected(err) || !strings.Contains(err.Error(), "etcd uses") {
			t.Errorf("got error %v, want an unknown outcome that names the cause of the wait", err)
		}
	})
}

func TestThrottledRunTimesOutWithTheCause(t *testing.T) {
	for name, first := range map[string]error{
		"at once":               transporttest.StorageNearQuota(71),
		"after a lost response": io.ErrUnexpectedEOF,
		"after a denial":        apierrors.NewForbidden(v1.Resource("pods"), "p", errors.New("containers must have logs")),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, began := newFakeCluster(running), time.Now()
				cluster.onPatch = func(patch clienttesting.PatchAction) (err error) {
					if !strings.Contains(string(patch.GetPatch()), `"image"`) {
						return nil
					}
					err, first = first, transporttest.StorageNearQuota(71)
					return err
				}
				var reports []string
				_, err := cluster.client.Run(t.Context(), cluster.pod, Command{
					Container:    v1.Container{Image: "image", Command: []string{"true"}},
					Stdout:       io.Discard,
					StartTimeout: 100 * time.Second,
					Trace: Trace{Waiting: func(_, explanation string) {
						if time.Since(began) <= time.Second {
							reports = append(reports, explanation)
						}
					}},
				})
				if !errors.As(err, new(*StartError)) || !IsStorageNearQuota(err) || !strings.HasPrefix(err.Error(), "timed out after 1m40s: ") {
					t.Errorf("got error %v after %v", err, time.Since(began))
				}
				if want := []string{first.Error()}; !slices.Equal(reports, want) {
					t.Errorf("got the reports %q in the first second, want %q", reports, want)
				}
			})
		})
	}
}

func TestOnlyEtcdRejectionsBypassTheRetriesOfClientGo(t *testing.T) {
	for _, mediaType := range []string{runtime.ContentTypeJSON, runtime.ContentTypeProtobuf} {
		var requests atomic.Int32
		server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				// This is the response of API Priority and Fairness.
				w.Header().Set("Retry-After", "0")
				http.Error(w, "Too many requests, please try again later.", http.StatusTooManyRequests)
			} else if err := transporttest.WriteStorageNearQuota(w, mediaType, 71); err != nil {
				t.Error(err)
			}
		}))
		client := NewForConfigOrDie(&rest.Config{Host: "http://apiserver.test", Transport: server.Client().Transport})
		client.DryRun = true
		_, err := client.Add(t.Context(), newPod("main"), newContainer("c", "image"))
		if !IsStorageNearQuota(err) || requests.Load() != 2 {
			t.Errorf("%s: got error %v after %d requests, want the rejection after 2", mediaType, err, requests.Load())
		}
	}
}
