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

package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"dynamic-containers/client/dynamiccontainers"
)

func TestAdditionIsNotRetriedForAClientThatHasGone(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	clientCtx, disconnect := context.WithCancel(ctx)
	var additions, removals atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "slow-image") {
			additions.Add(1)
			disconnect()
			w.WriteHeader(http.StatusGatewayTimeout)
			return
		}
		if r.Method == http.MethodPatch {
			removals.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "default", "name": "pod", "uid": "uid"}}`)
	}))
	defer server.Close()
	pod := testPod.DeepCopy()
	pod.Name = "pod"
	pod.Namespace = "default"
	b := &broker{client: dynamiccontainers.NewForConfigOrDie(&rest.Config{Host: server.URL}), pod: pod}

	_, err := b.run(clientCtx, dynamiccontainers.Command{Container: v1.Container{Name: "task", Image: "slow-image"}})
	if err == nil || additions.Load() != 1 || removals.Load() == 0 {
		t.Errorf("got error %v after %d additions and %d removals, want an error after one addition and a removal", err, additions.Load(), removals.Load())
	}
}
