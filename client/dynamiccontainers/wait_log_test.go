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
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
)

// The plugin's log is the stderr of the user's command.
func TestWaitLogsNoError(t *testing.T) {
	for name, forbidden := range map[string]bool{"canceled": false, "watch is forbidden": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true)))
				ctx, cancel := context.WithCancel(klog.NewContext(t.Context(), logger))
				defer cancel()
				server := httptest.NewTestServer(t, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
					if forbidden {
						http.Error(response, "", http.StatusForbidden)
						return
					}
					cancel()
					<-request.Context().Done()
				}))
				client := Client{Pods: corev1client.NewForConfigOrDie(&rest.Config{Host: "http://apiserver.test", Transport: server.Client().Transport})}
				pod := &v1.Pod{Name: "pod", ResourceVersion: "1"}
				if _, err := client.Wait(ctx, pod, "a", func(*v1.Pod, string) (bool, error) { return false, nil }); err == nil {
					t.Error("got no error")
				}
				// The watcher's goroutine outlasts Wait.
				synctest.Sleep(time.Minute)
				for _, entry := range logger.GetSink().(ktesting.Underlier).GetBuffer().Data() {
					if entry.Type == ktesting.LogError {
						t.Errorf("logged %q: %v", entry.Message, entry.Err)
					}
				}
			})
		})
	}
}
