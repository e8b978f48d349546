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
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"

	"dynamic-containers/client/dynamiccontainers"
)

func TestClientsLearnThatEtcdIsNearItsQuota(t *testing.T) {
	rejection := apierrors.NewTooManyRequests("etcd uses 71% of its quota", 2)
	rejection.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: "StorageNearQuota"}}
	for name, tc := range map[string]struct {
		attach     bool
		wantTime   time.Duration
		wantStderr string
	}{
		"with streams":    {attach: true, wantTime: time.Hour, wantStderr: "waiting for container task: etcd uses 71% of its quota\n"},
		"without streams": {wantTime: throttleTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				pod := testPod.DeepCopy()
				pod.ObjectMeta = metav1.ObjectMeta{Namespace: "default", Name: "pod", UID: "uid"}
				clientset := fake.NewSimpleClientset(pod)
				clientset.PrependReactor("patch", "pods", func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, rejection })
				b := &broker{client: dynamiccontainers.NewForConfigOrDie(&rest.Config{Host: "http://localhost"}), pod: pod}
				b.client.Pods = clientset.CoreV1()
				var stderr strings.Builder
				cmd := dynamiccontainers.Command{Container: v1.Container{Name: "task", Image: "image", Command: []string{"true"}}}
				if tc.attach {
					cmd.Stderr = &stderr
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				began := time.Now()

				result, err := b.run(ctx, cmd)

				// With a reason, the launcher of Ray would blame the image.
				if !dynamiccontainers.IsStorageNearQuota(err) || result.Reason != "" {
					t.Errorf("got error %v and the reason %q", err, result.Reason)
				}
				if took := time.Since(began); took != tc.wantTime || stderr.String() != tc.wantStderr {
					t.Errorf("got the stderr %q in %v, want %q in %v", &stderr, took, tc.wantStderr, tc.wantTime)
				}
			})
		})
	}
}
