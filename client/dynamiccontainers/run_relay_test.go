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
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

func TestLease(t *testing.T) {
	for name, tc := range map[string]struct {
		isRelayed         bool
		expiry, age, want time.Duration
	}{
		"not relayed":       {want: 2 * time.Minute},
		"relayed":           {isRelayed: true, age: time.Minute, want: 10 * time.Minute},
		"relayed and old":   {isRelayed: true, age: 5 * time.Minute, want: 15 * time.Minute},
		"explicit, relayed": {isRelayed: true, expiry: time.Minute, want: time.Minute},
	} {
		a := &attempt{cmd: &Command{Expiry: tc.expiry}, plan: &plan{isRelayed: tc.isRelayed}}
		if got := a.lease(tc.age); got != tc.want {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestNodeSetEvictsANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var nodes nodeSet
		nodes.add("a")
		nodes.add("b")
		time.Sleep(time.Minute)
		nodes.add("b")
		time.Sleep(relayRetryPeriod - time.Second)
		if nodes.has("a") || !nodes.has("b") || nodes.has("c") {
			t.Errorf("got a: %t, b: %t and c: %t, want only b", nodes.has("a"), nodes.has("b"), nodes.has("c"))
		}
	})
}

func TestReconnectCheck(t *testing.T) {
	started := newPod("main")
	started.Status.ContainerStatuses = []v1.ContainerStatus{{Name: "w", ContainerID: "1", State: running}}
	isNil := func(err error) bool { return err == nil }
	for name, tc := range map[string]struct {
		modify func(*v1.Pod)
		isWant func(error) bool
	}{
		"same container":    {func(*v1.Pod) {}, isNil},
		"no status":         {func(pod *v1.Pod) { pod.Status.ContainerStatuses = nil }, isNil},
		"another pod":       {func(pod *v1.Pod) { pod.UID += "2" }, apierrors.IsNotFound},
		"another container": {func(pod *v1.Pod) { pod.Status.ContainerStatuses[0].ContainerID = "2" }, func(err error) bool { return errors.As(err, new(*Failure)) }},
	} {
		t.Run(name, func(t *testing.T) {
			current := started.DeepCopy()
			tc.modify(current)
			var connections sync.Map
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
				if _, isReused := connections.LoadOrStore(request.RemoteAddr, true); isReused || request.ProtoMajor != 2 {
					t.Errorf("got a request over %s, want a new HTTP/2 connection after a check", request.Proto)
				}
				w.Header().Set("Content-Type", "application/json")
				_ = json.NewEncoder(w).Encode(current)
			}))
			server.EnableHTTP2 = true
			server.StartTLS()
			defer server.Close()
			client := NewForConfigOrDie(&rest.Config{Host: server.URL, Insecure: true})
			check := (&attempt{client: client, container: &v1.Container{Name: "w"}}).reconnectCheck(started)
			for range 2 {
				if err := check(t.Context()); !tc.isWant(err) {
					t.Errorf("got error %v", err)
				}
			}
		})
	}
}

func TestWaitDelayOfARelay(t *testing.T) {
	for name, tc := range map[string]struct{ isFinished, isCanceled, isOverLimit, isBlocked, want bool }{
		"canceled":            {isFinished: true, isCanceled: true, isBlocked: true, want: true},
		"over the limit":      {isFinished: true, isOverLimit: true, isBlocked: true, want: true},
		"exited in time":      {isFinished: true, isBlocked: true},
		"still terminating":   {isCanceled: true, isBlocked: true},
		"only a lost network": {isFinished: true, isOverLimit: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			channel := func(isClosed bool) chan struct{} {
				c := make(chan struct{})
				if isClosed {
					close(c)
				}
				return c
			}
			ctx, cancel := context.WithCancelCause(t.Context())
			s := &stream{finished: channel(tc.isFinished), overLimit: channel(tc.isOverLimit), done: channel(false), cancel: cancel}
			defer close(s.done)
			if tc.isBlocked {
				s.writes.Add(1)
			}
			go s.enforceWaitDelay(time.Second, channel(tc.isCanceled))
			time.Sleep(time.Minute)
			if got := ctx.Err() != nil; got != tc.want {
				t.Errorf("%s: the stream was canceled: %t", name, got)
			}
		})
	}
}
