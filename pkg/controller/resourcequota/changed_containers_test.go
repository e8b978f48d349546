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

package resourcequota

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
)

func TestQuotaIsRecheckedAfterContainersChanged(t *testing.T) {
	pod := func(names ...string) *v1.Pod {
		pod := &v1.Pod{}
		for _, name := range names {
			pod.Spec.Containers = append(pod.Spec.Containers, v1.Container{Name: name})
		}
		return pod
	}
	for name, tc := range map[string]struct {
		old, new any
		want     int
	}{
		"container added":      {pod("a"), pod("a", "b"), 1},
		"container removed":    {pod("a", "b"), pod("a"), 1},
		"containers reordered": {pod("a", "b"), pod("b", "a"), 0},
		"not a pod":            {&v1.Service{}, &v1.Service{}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				qm := NewMonitor(nil, nil, nil, nil, nil, nil, nil)
				defer qm.resourceChanges.ShutDown()
				qm.recheckChangedContainers(&event{oldObj: tc.old, obj: tc.new})
				time.Sleep(recheckDelay - time.Second)
				synctest.Wait()
				if got := qm.resourceChanges.Len(); got != 0 {
					t.Errorf("got %d queued events before the delay elapsed, want 0", got)
				}
				time.Sleep(time.Second)
				synctest.Wait()
				if got := qm.resourceChanges.Len(); got != tc.want {
					t.Errorf("got %d queued events, want %d", got, tc.want)
				}
			})
		})
	}
}
