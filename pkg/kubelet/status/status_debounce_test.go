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

package status

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/component-helpers/podcontainers"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/kubernetes/test/utils/ktesting"
)

func TestStatusDebounce(t *testing.T) {
	running := func(name string, ready bool) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, Ready: ready, State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}
	}
	waiting := func(name, reason string) v1.ContainerStatus {
		return v1.ContainerStatus{Name: name, State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: reason}}}
	}
	terminated := v1.ContainerStatus{Name: "old", State: v1.ContainerState{Terminated: &v1.ContainerStateTerminated{}}}
	type statuses = []v1.ContainerStatus
	main := running("main", true)
	old := running("old", true)
	stopping := running("old", false)
	creating := waiting("a", "ContainerCreating")
	for name, tc := range map[string]struct {
		// The updates follow the ready status {main, old}, 100 ms apart. The allocated spec has lost
		// old if removed is true.
		updates   []statuses
		removed   bool
		discarded bool
		// notReady applies to all updates, and wasNotReady also to the status before them.
		notReady    bool
		wasNotReady bool
		wantDelay   time.Duration
	}{
		"addition":           {updates: []statuses{{main, old, creating}}, wantDelay: time.Second},
		"removal":            {updates: []statuses{{main, stopping}}, removed: true, wantDelay: time.Second},
		"series":             {updates: []statuses{{main, old, creating}, {main, old, creating, waiting("b", "ContainerCreating")}}, wantDelay: 900 * time.Millisecond},
		"start completes":    {updates: []statuses{{main, old, creating}, {main, old, running("a", true)}}},
		"start fails":        {updates: []statuses{{main, old, waiting("a", "ErrImagePull")}}},
		"neighbor changes":   {updates: []statuses{{running("main", false), old, creating}}},
		"earlier one unsent": {updates: []statuses{{running("main", false), old}, {running("main", false), old, creating}}},

		"addition makes the pod not ready":     {updates: []statuses{{main, old, creating}}, notReady: true, wantDelay: time.Second},
		"removal makes the pod not ready":      {updates: []statuses{{main, stopping}}, removed: true, notReady: true, wantDelay: 250 * time.Millisecond},
		"removal follows such an addition":     {updates: []statuses{{main, old, creating}, {main, stopping, creating}}, removed: true, notReady: true, wantDelay: 250 * time.Millisecond},
		"removal from a pod that is not ready": {updates: []statuses{{main, stopping}}, removed: true, wasNotReady: true, wantDelay: time.Second},

		"retained container exits":             {updates: []statuses{{main, stopping}, {main, terminated}}, removed: true},
		"discarded container exits":            {updates: []statuses{{main, stopping}, {main, terminated}}, removed: true, discarded: true, wantDelay: 900 * time.Millisecond},
		"discard makes the pod not ready":      {updates: []statuses{{main, terminated}}, removed: true, discarded: true, notReady: true, wantDelay: 250 * time.Millisecond},
		"discard completes":                    {updates: []statuses{{main, terminated}, {main}}, removed: true, discarded: true},
		"discard completes during an addition": {updates: []statuses{{main, terminated}, {main, creating}}, removed: true, discarded: true},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, true)
			synctest.Test(t, func(t *testing.T) {
				tCtx := ktesting.Init(t)
				pod := getTestPod()
				pod.Spec.Containers = []v1.Container{{Name: "main"}, {Name: "old"}, {Name: "a"}, {Name: "b"}}
				m := newTestManager(fake.NewSimpleClientset(pod))
				setStatus := func(containers statuses, notReady bool) {
					ready := v1.PodCondition{Type: v1.PodReady, Status: v1.ConditionTrue}
					if notReady {
						ready.Status = v1.ConditionFalse
					}
					m.SetPodStatus(tCtx.Logger(), pod, v1.PodStatus{Phase: v1.PodRunning, Conditions: []v1.PodCondition{ready}, ContainerStatuses: containers})
				}
				setStatus(statuses{main, old}, tc.wasNotReady)
				assert.Equal(t, 1, m.consumeUpdates(tCtx))
				if tc.removed {
					pod.Spec.Containers = slices.Delete(pod.Spec.Containers, 1, 2)
				}
				if tc.discarded {
					pod.Annotations = map[string]string{podcontainers.DiscardAnnotationPrefix + "old": "true"}
				}
				for _, update := range tc.updates {
					time.Sleep(100 * time.Millisecond)
					setStatus(update, tc.notReady || tc.wasNotReady)
				}

				var delay time.Duration
				for ; m.consumeUpdates(tCtx) == 0 && delay < 2*time.Second; delay += time.Millisecond {
					time.Sleep(time.Millisecond)
					synctest.Wait()
				}
				assert.Equal(t, tc.wantDelay, delay)
			})
		})
	}
}

// A condition must not wait because a removed container is still terminating.
func TestStatusDuringRemovalIsNotTransient(t *testing.T) {
	pod := &v1.Pod{Spec: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}}}
	previous := &v1.PodStatus{Phase: v1.PodRunning, ContainerStatuses: []v1.ContainerStatus{{Name: "old", State: v1.ContainerState{Running: &v1.ContainerStateRunning{}}}}}
	next := previous.DeepCopy()
	next.Conditions = []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionFalse}}
	assert.False(t, isTransient(pod, previous, next))
}
