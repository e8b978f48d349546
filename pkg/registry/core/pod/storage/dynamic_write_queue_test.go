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

package storage

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/registry/rest"
)

func TestWriteQueue(t *testing.T) {
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		pods              []string
		duration, timeout time.Duration
		wantStarts        []time.Duration
	}{
		"writes to one pod run in order": {pods: []string{"a", "a", "a"}, duration: 10 * ms, timeout: time.Minute, wantStarts: []time.Duration{0, 10 * ms, 20 * ms}},
		"another pod does not wait":      {pods: []string{"a", "b", "a"}, duration: 10 * ms, timeout: time.Minute, wantStarts: []time.Duration{0, 0, 10 * ms}},
		"a webhook hangs":                {pods: []string{"a", "a"}, duration: time.Minute, timeout: time.Minute, wantStarts: []time.Duration{0, maxSlotDuration}},
		"the request times out":          {pods: []string{"a", "a"}, duration: 10 * ms, timeout: ms, wantStarts: []time.Duration{0, ms}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var queue writeQueue
				ctx, cancel := context.WithTimeout(t.Context(), tc.timeout)
				defer cancel()
				start := time.Now()
				starts := make([]time.Duration, len(tc.pods))
				for i, pod := range tc.pods {
					go func() {
						defer queue.acquire(ctx, types.NamespacedName{Name: pod})()
						starts[i] = time.Since(start)
						time.Sleep(tc.duration)
					}()
					synctest.Wait()
				}
				time.Sleep(time.Hour)
				synctest.Wait()
				if diff := cmp.Diff(tc.wantStarts, starts); diff != "" {
					t.Errorf("unexpected start times (-want +got):\n%s", diff)
				}
				for pod := range queue.last.Range {
					t.Errorf("%v is still in the queue", pod)
				}
			})
		})
	}
}

func TestDynamicUpdateWaitsForPreviousWrite(t *testing.T) {
	storage, _, _, server := newStorage(t)
	defer server.Terminate(t)
	defer storage.Store.DestroyFunc()
	dynamic := newDynamicREST(*storage.Store)
	pod := validNewPod()
	ctx := genericapirequest.WithNamespace(t.Context(), pod.Namespace)

	start := time.Now()
	defer dynamic.writes.acquire(ctx, types.NamespacedName{Namespace: pod.Namespace, Name: pod.Name})()
	_, _, err := dynamic.Update(ctx, pod.Name, rest.DefaultUpdatedObjectInfo(pod), nil, nil, false, &metav1.UpdateOptions{})
	if took := time.Since(start); !apierrors.IsNotFound(err) || took < maxSlotDuration {
		t.Errorf("got error %v after %v, want NotFound after %v", err, took, maxSlotDuration)
	}
}
