//go:build linux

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
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func TestRemovalIsRepeatedAfterRunHasGivenUp(t *testing.T) {
	ctx, disconnect := context.WithCancel(t.Context())
	defer disconnect()
	pod := testPod.DeepCopy()
	pod.ObjectMeta = metav1.ObjectMeta{Namespace: "default", Name: "pod", UID: "uid"}
	pod.Status.Phase = v1.PodRunning
	withTask := pod.DeepCopy()
	withTask.Spec.Containers = append(withTask.Spec.Containers, v1.Container{Name: "task"})
	var current atomic.Pointer[v1.Pod]
	current.Store(pod)
	var removals atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.Method != http.MethodPatch:
		case strings.Contains(string(body), "task-image"):
			current.Store(withTask)
			disconnect()
		case removals.Add(1) == 1:
			// Unlike an outage, a rejection makes Run give up at once.
			w.WriteHeader(http.StatusBadRequest)
			return
		default:
			current.Store(pod)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(current.Load())
	}))
	defer server.Close()
	b := &broker{client: dynamiccontainers.NewForConfigOrDie(&rest.Config{Host: server.URL}), pod: pod}

	_, err := b.run(ctx, dynamiccontainers.Command{Container: v1.Container{Name: "task", Image: "task-image"}, Retain: true})
	if err == nil || removals.Load() == 0 || current.Load() != pod {
		t.Errorf("got error %v and containers %v after %d removals, want an error and no task", err, current.Load().Spec.Containers, removals.Load())
	}
}
