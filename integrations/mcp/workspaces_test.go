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
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"dynamic-containers/client/dynamiccontainers"
)

func TestWorkspacesAreLimited(t *testing.T) {
	const limit, calls = 10, 30
	s := &server{client: dynamiccontainers.Client{Pods: fake.NewClientset().CoreV1()}, namespace: "ns", expireAfter: time.Minute, maxWorkspaces: limit}
	for i := range calls {
		pod := &v1.Pod{
			Name: fmt.Sprint("pod-", i), Labels: map[string]string{label: idle}, CreationTimestamp: metav1.Now(),
			Status: v1.PodStatus{Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}},
		}
		if _, err := s.pods().Create(t.Context(), pod, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	var created atomic.Int32
	var last atomic.Value
	var wg sync.WaitGroup
	for range calls {
		wg.Go(func() {
			if ref, err := s.createWorkspace(t.Context(), struct{}{}); err == nil {
				created.Add(1)
				last.Store(ref)
			} else if !strings.Contains(err.Error(), "call release_workspace") {
				t.Errorf("got error %v, want one that names the fix", err)
			}
		})
	}
	wg.Wait()
	if created.Load() != limit {
		t.Fatalf("created %d workspaces, want %d", created.Load(), limit)
	}

	if _, err := s.releaseWorkspace(t.Context(), last.Load().(workspaceRef)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.createWorkspace(t.Context(), struct{}{}); err != nil {
		t.Errorf("after a release: %v", err)
	}
}
