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

package kuberuntime

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-base/metrics/testutil"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// quick is how long it takes to stop a container that does not resist.
const quick = 50 * time.Millisecond

// shimBuffer is how many exits the shim of containerd can hold: with more it blocks, see docs/operations/runtimes.md.
const shimBuffer = 32

// shimRuntime is a runtime whose containers stop after a time, and that records when they begin to.
type shimRuntime struct {
	internalapi.RuntimeService
	stops func(id string) time.Duration
	// isLate is set if a container gets its signal, and exits, only when stops says so.
	isLate bool

	lock   sync.Mutex
	begins []time.Time
	// signalled is when a container gets its signal.
	signalled map[string]time.Time
	// killed has a channel for each container that is closed when it was told to stop without a grace period.
	killed map[string]chan struct{}
	// running is how many stops are not over, and most how many there were at most.
	running, most int
	// overdue is how many the runtime itself had to kill, all at the same time.
	overdue int
}

func (r *shimRuntime) StopContainer(_ context.Context, id string, gracePeriod int64) error {
	r.lock.Lock()
	r.begins = append(r.begins, time.Now())
	if r.killed == nil {
		r.killed, r.signalled = map[string]chan struct{}{}, map[string]time.Time{}
	}
	if r.isLate {
		r.signalled[id] = time.Now().Add(r.stops(id))
	}
	if gracePeriod == 0 {
		killed := r.killed[id]
		r.lock.Unlock()
		time.Sleep(quick)
		close(killed)
		return nil
	}
	killed := make(chan struct{})
	r.killed[id] = killed
	r.running++
	r.most = max(r.most, r.running)
	r.lock.Unlock()
	overdue := 0
	select {
	case <-time.After(r.stops(id)):
	case <-time.After(time.Duration(gracePeriod) * time.Second):
		overdue++
	case <-killed:
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	r.running--
	r.overdue += overdue
	return nil
}

// UpdateContainerResources answers when the container has got its signal, and fails if it exits by that.
func (r *shimRuntime) UpdateContainerResources(_ context.Context, id string, _ *runtimeapi.ContainerResources) error {
	r.lock.Lock()
	signalled := r.signalled[id]
	r.lock.Unlock()
	if signalled.IsZero() {
		return nil
	}
	time.Sleep(time.Until(signalled))
	return errors.New("cannot update a stopped container")
}

// beginningWithin returns how many stops began within that time at most.
func (r *shimRuntime) beginningWithin(d time.Duration) (most int) {
	for i, first := range r.begins {
		n := 0
		for _, begin := range r.begins[i:] {
			if begin.Sub(first) < d {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

func TestExitOfAContainerIsNoErrorOfTheRuntime(t *testing.T) {
	metrics.RuntimeOperationsErrors.Create(nil)
	errorCount := func() float64 {
		count, err := testutil.GetCounterMetricValue(metrics.RuntimeOperationsErrors.WithLabelValues("update_container"))
		require.NoError(t, err)
		return count
	}
	runtime := &shimRuntime{signalled: map[string]time.Time{"exited": time.Now()}}
	m := &kubeGenericRuntimeManager{runtimeName: "containerd", runtimeService: newInstrumentedRuntimeService(runtime)}
	before := errorCount()
	assert.False(t, m.goesOn(t.Context(), "exited"))
	assert.True(t, m.goesOn(t.Context(), "other"))
	assert.Equal(t, before, errorCount())
}

// noUpdates is a runtime whose shim has no updates.
type noUpdates struct {
	internalapi.RuntimeService
	err error
}

func (r noUpdates) UpdateContainerResources(context.Context, string, *runtimeapi.ContainerResources) error {
	return r.err
}

func TestShimWithoutUpdatesDoesNotSayThatAContainerHasExited(t *testing.T) {
	for _, err := range []error{status.Error(codes.Unimplemented, ""), status.Error(codes.Unknown, "failed to update: not implemented")} {
		m := &kubeGenericRuntimeManager{runtimeName: "containerd", runtimeService: noUpdates{err: err}}
		assert.True(t, m.goesOn(t.Context(), "any"), err.Error())
	}
}

func TestStopsOfAPodArePaced(t *testing.T) {
	const grace = 30 * time.Second
	const rounds = (100 + maxStopsBeginning - 1) / maxStopsBeginning
	for name, tc := range map[string]struct {
		stops  func(id string) time.Duration
		isLate bool
		// wantDuration is until all of 100 have stopped.
		wantDuration time.Duration
		// wantMost is how many stop at the same time.
		wantMost int
	}{
		"all exit at once": {
			stops:        func(string) time.Duration { return quick },
			wantDuration: rounds * quick,
			wantMost:     maxStopsBeginning,
		},
		"all get their signal late": {
			stops:        func(string) time.Duration { return 4 * signalDelay },
			isLate:       true,
			wantDuration: rounds * 4 * signalDelay,
			wantMost:     maxStopsBeginning,
		},
		"all use up their grace period, side by side": {
			stops:        func(string) time.Duration { return time.Hour },
			wantDuration: (rounds-1)*signalDelay + grace + quick,
			wantMost:     100,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				runtime := &shimRuntime{stops: tc.stops, isLate: tc.isLate}
				m := &kubeGenericRuntimeManager{runtimeName: "containerd", runtimeService: runtime}
				pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "uid"}, Spec: v1.PodSpec{Containers: make([]v1.Container, 100)}}
				start := time.Now()
				var wg sync.WaitGroup
				for i := range 100 {
					wg.Go(func() {
						assert.NoError(t, m.stopContainer(context.Background(), pod, fmt.Sprint(i), int64(grace.Seconds())))
					})
				}
				wg.Wait()
				assert.Equal(t, tc.wantDuration, time.Since(start), "time until all have stopped")
				assert.Equal(t, tc.wantMost, runtime.most, "stops at the same time")
				assert.LessOrEqual(t, 2*runtime.beginningWithin(quick), shimBuffer, "exits at the same time: a stop makes two")
				assert.Zero(t, runtime.overdue, "containers that the runtime kills out of turn")
				assert.Empty(t, m.pacedStops.pods, "what is known of pods when all is over")
				// The runtime answers what it was asked last.
				time.Sleep(grace)
			})
		})
	}
}

func TestStopsOfOnePodDoNotHoldUpThoseOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runtime := &shimRuntime{stops: func(string) time.Duration { return time.Minute }}
		m := &kubeGenericRuntimeManager{runtimeName: "containerd", runtimeService: runtime}
		start := time.Now()
		var wg sync.WaitGroup
		for i := range 2 * maxStopsBeginning {
			pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: types.UID(fmt.Sprint(i % 2))}}
			wg.Go(func() { assert.NoError(t, m.stopContainer(context.Background(), pod, fmt.Sprint(i), 60)) })
		}
		wg.Wait()
		assert.Equal(t, time.Minute, time.Since(start))
	})
}

// jammedRuntime is a runtime that answers nothing until it has worked off what is outstanding, one a
// second, and each stop adds to that.
type jammedRuntime struct {
	internalapi.RuntimeService
	lock sync.Mutex
	// until is when all is worked off.
	until time.Time
}

func (r *jammedRuntime) StopContainer(context.Context, string, int64) error {
	r.lock.Lock()
	jammed := time.Now().Before(r.until)
	if jammed {
		r.until = r.until.Add(time.Second)
	}
	r.lock.Unlock()
	if jammed {
		time.Sleep(2 * time.Second)
		return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
	}
	time.Sleep(quick)
	return nil
}

func (r *jammedRuntime) UpdateContainerResources(ctx context.Context, id string, _ *runtimeapi.ContainerResources) error {
	return r.StopContainer(ctx, id, 0)
}

func TestRuntimeThatDoesNotAnswerIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		m := &kubeGenericRuntimeManager{runtimeName: "containerd", runtimeService: &jammedRuntime{until: start.Add(time.Minute)}}
		pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "uid"}}
		var wg sync.WaitGroup
		for i := range 100 {
			wg.Go(func() {
				for m.stopContainer(context.Background(), pod, fmt.Sprint(i), 10) != nil && time.Since(start) < time.Hour {
					time.Sleep(30 * time.Second)
				}
			})
		}
		wg.Wait()
		assert.Less(t, time.Since(start), 3*time.Minute, "time until all have stopped")
		time.Sleep(restBetweenStops)
		assert.Empty(t, m.pacedStops.pods, "what is known of pods when all is over")
	})
}

func TestStopDoesNotWaitForItsTurnWhenItIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s pacedStops
		var ends []func()
		for range maxStopsBeginning {
			ends = append(ends, s.begin(context.Background(), "uid", nil))
		}
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		start := time.Now()
		s.begin(ctx, "uid", nil)()
		assert.Zero(t, time.Since(start), "time waited")
		for _, end := range ends {
			end()
			end()
		}
		assert.Empty(t, s.pods, "what is known of pods when all is over")
	})
}

func TestStopAfterAnUnansweredOneDoesNotWaitForWhatGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s pacedStops
		goesOn := func() bool { return true }
		end := s.begin(context.Background(), "uid", goesOn)
		s.ended("uid", status.Error(codes.DeadlineExceeded, "context deadline exceeded"))
		start := time.Now()
		s.begin(context.Background(), "uid", goesOn)
		assert.Equal(t, signalDelay, time.Since(start), "time waited for a container that has got its signal")
		end()
		time.Sleep(restBetweenStops)
		synctest.Wait()
		assert.Empty(t, s.pods, "what is known of pods when all is over")
	})
}

func TestSemaphoreKeepsNothingForWhoGaveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSemaphore(3)
		acquire := func(n int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return s.acquire(ctx, n)
		}
		require.NoError(t, acquire(1))
		require.ErrorIs(t, acquire(3), context.DeadlineExceeded)
		require.NoError(t, acquire(2))
		require.ErrorIs(t, acquire(1), context.DeadlineExceeded)
	})
}
