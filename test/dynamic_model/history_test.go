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

package dynamicmodel

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

// statusUnknown is the reason that the kubelet reports if it cannot determine how a container
// terminated.
const statusUnknown = "ContainerStatusUnknown"

// history observes every status update of the test's pods and every EndpointSlice update, so that
// it also catches transient violations.
type history struct {
	lock sync.Mutex
	// observed is the latest observedGeneration of each pod.
	observed map[types.UID]int64
	// terminated holds the terminated state of each container, by container ID.
	terminated map[string]v1.ContainerStateTerminated
	// deleted holds the pods whose deletion, and therefore every status update, has been observed.
	deleted sets.Set[types.UID]
	// ports holds every port that has ever been a Service endpoint.
	ports sets.Set[servicePort]
	// violation holds the violations found since the last call to check.
	violation error
}

func newHistory() *history {
	return &history{
		observed: map[types.UID]int64{}, terminated: map[string]v1.ContainerStateTerminated{},
		deleted: sets.New[types.UID](), ports: sets.New[servicePort](),
	}
}

// watch starts informers that update the history until the test completes.
func (h *history) watch(t *testing.T, c *cluster) error {
	factory := informers.NewSharedInformerFactoryWithOptions(c.client, 0, informers.WithNamespace(c.namespace))
	_, err := factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { h.observePod(obj.(*v1.Pod)) },
		UpdateFunc: func(_, obj any) { h.observePod(obj.(*v1.Pod)) },
		DeleteFunc: func(obj any) {
			if unknown, ok := obj.(cache.DeletedFinalStateUnknown); ok {
				obj = unknown.Obj
			}
			h.markDeleted(obj.(*v1.Pod).UID)
		},
	})
	if err != nil {
		return err
	}
	_, err = factory.Discovery().V1().EndpointSlices().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(obj any) { h.observeEndpoints(obj.(*discoveryv1.EndpointSlice)) },
		UpdateFunc: func(_, obj any) { h.observeEndpoints(obj.(*discoveryv1.EndpointSlice)) },
	})
	factory.StartWithContext(t.Context())
	return err
}

// observePod validates a pod's status against its earlier statuses.
func (h *history) observePod(pod *v1.Pod) {
	h.lock.Lock()
	defer h.lock.Unlock()
	var errs []error
	if observed := pod.Status.ObservedGeneration; observed < h.observed[pod.UID] {
		errs = append(errs, fmt.Errorf("observedGeneration decreased from %d to %d", h.observed[pod.UID], observed))
	}
	h.observed[pod.UID] = pod.Status.ObservedGeneration
	for _, s := range allStatuses(pod) {
		errs = append(errs, h.observeContainer(&s))
	}
	if err := errors.Join(errs...); err != nil {
		h.violation = errors.Join(h.violation, fmt.Errorf("status of %s: %w", pod.Name, err))
	}
}

func (h *history) observeContainer(s *v1.ContainerStatus) error {
	if s.ContainerID == "" {
		return nil
	}
	terminated := s.State.Terminated
	if before, hasTerminated := h.terminated[s.ContainerID]; hasTerminated && before.Reason != statusUnknown {
		switch {
		case s.State.Running != nil:
			return fmt.Errorf("container %s (%s) terminated with exit code %d, but is running again", s.Name, s.ContainerID, before.ExitCode)
		case terminated != nil && terminated.ExitCode != before.ExitCode:
			return fmt.Errorf("the exit code of container %s (%s) changed from %d to %d", s.Name, s.ContainerID, before.ExitCode, terminated.ExitCode)
		}
	}
	if terminated != nil {
		h.terminated[s.ContainerID] = *terminated
	}
	return nil
}

func (h *history) markDeleted(uid types.UID) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.deleted.Insert(uid)
}

func (h *history) isDeleted(uid types.UID) bool {
	h.lock.Lock()
	defer h.lock.Unlock()
	return h.deleted.Has(uid)
}

// terminatedState returns the terminated state of the container with the given ID, if one was
// reported.
func (h *history) terminatedState(id string) (v1.ContainerStateTerminated, bool) {
	h.lock.Lock()
	defer h.lock.Unlock()
	termination, hasTerminated := h.terminated[id]
	return termination, hasTerminated
}

// check returns and clears the violations found since the last call.
func (h *history) check() error {
	h.lock.Lock()
	defer h.lock.Unlock()
	violation := h.violation
	h.violation = nil
	return violation
}

func TestHistory(t *testing.T) {
	running := v1.ContainerState{Running: &v1.ContainerStateRunning{}}
	waiting := v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	terminated := func(exitCode int32, reason string) v1.ContainerState {
		return v1.ContainerState{Terminated: &v1.ContainerStateTerminated{ExitCode: exitCode, Reason: reason}}
	}
	for name, tc := range map[string]struct {
		generations []int64
		states      []v1.ContainerState
		want        string
	}{
		"container runs and terminates":   {[]int64{1, 2, 2}, []v1.ContainerState{running, terminated(3, "Error"), waiting}, ""},
		"observedGeneration decreases":    {[]int64{2, 1, 2}, []v1.ContainerState{running, running, running}, "observedGeneration decreased from 2 to 1"},
		"exit code changes":               {[]int64{1, 1, 1}, []v1.ContainerState{running, terminated(0, "Completed"), terminated(137, statusUnknown)}, "changed from 0 to 137"},
		"terminated container runs again": {[]int64{1, 1, 1}, []v1.ContainerState{terminated(0, "Completed"), waiting, running}, "is running again"},
		"unknown status is corrected":     {[]int64{1, 1, 1}, []v1.ContainerState{running, terminated(137, statusUnknown), terminated(0, "Completed")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory()
			for i, state := range tc.states {
				h.observePod(&v1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Status: v1.PodStatus{
					ObservedGeneration: tc.generations[i],
					ContainerStatuses:  []v1.ContainerStatus{{Name: "c", ContainerID: "containerd://1", State: state}},
				}})
			}
			if err := h.check(); (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %v, want %q", err, tc.want)
			}
			if err := h.check(); err != nil {
				t.Errorf("violation was reported twice: %v", err)
			}
		})
	}
}
