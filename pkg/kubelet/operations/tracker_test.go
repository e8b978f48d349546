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

package operations

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var errTest = errors.New("test error")

// runFor runs an operation that ignores cancellation.
func runFor(tracker *Tracker[int], key string, duration time.Duration) *Operation[int] {
	return tracker.Run(context.Background(), key, 0, func(context.Context, *Operation[int]) { time.Sleep(duration) })
}

func TestOperationIsInProgressUntilObserved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker[int](func() {})
		began := time.Now()
		tracker.Detach()
		a := runFor(tracker, "a", time.Second)
		b := runFor(tracker, "b", 2*time.Second)
		tracker.Collect(began.Add(time.Hour))
		assert.Len(t, tracker.InProgress(), 2, "running operations should not be collected")
		assert.Zero(t, tracker.LastEnd())

		time.Sleep(time.Minute)
		assert.Equal(t, began.Add(2*time.Second), tracker.LastEnd())
		tracker.Collect(began.Add(time.Second - time.Nanosecond))
		assert.True(t, a.InProgress(), "the observation predates the end")
		assert.Panics(t, func() { runFor(tracker, "a", 0) })
		tracker.Delete("a")
		assert.Same(t, a, tracker.Get("a"), "an operation in progress should not be deleted")

		tracker.Collect(began.Add(time.Second))
		assert.Equal(t, []*Operation[int]{b}, tracker.InProgress())
		assert.Equal(t, began.Add(time.Second), tracker.Get("a").EndedAt())
		tracker.Collect(began)
		assert.False(t, a.InProgress(), "an older observation should not revert Collect")

		tracker.Collect(time.Now())
		assert.Zero(t, tracker.LastEnd())
		tracker.Delete("a")
		next := runFor(tracker, "b", 0)
		assert.Equal(t, map[string]*Operation[int]{"b": next}, maps.Collect(tracker.All()))
	})
}

func TestWaitAndDetach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		notifications := make(chan time.Time, 2)
		tracker := NewTracker[int](func() { notifications <- time.Now() })
		began := time.Now()
		assert.True(t, tracker.Wait(runFor(tracker, "a", time.Second)))
		assert.Nil(t, tracker.Get("a"))
		assert.False(t, tracker.IsDetached())

		ctx, release := tracker.UntilDetached(t.Context())
		defer release()
		time.AfterFunc(time.Second, tracker.Detach)
		op := runFor(tracker, "a", time.Minute)
		assert.False(t, tracker.Wait(op))
		assert.Equal(t, 2*time.Second, time.Since(began))
		synctest.Wait()
		assert.True(t, IsCanceled(ctx))
		assert.True(t, op.InProgress())
		assert.False(t, op.IsCanceled(), "Detach should not cancel operations")

		time.Sleep(time.Hour)
		synctest.Wait()
		require.Len(t, notifications, 1, "only a detached tracker should notify")
		assert.Equal(t, op.EndedAt(), <-notifications)
	})
}

func TestCancelAllAndWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := NewTracker[int](nil)
		began := time.Now()
		syncCtx, endSync := context.WithCancel(t.Context())
		causes := make(chan error, 2)
		for _, key := range []string{"a", "b"} {
			tracker.Run(syncCtx, key, 0, func(ctx context.Context, _ *Operation[int]) {
				<-ctx.Done()
				time.Sleep(time.Second)
				causes <- context.Cause(ctx)
			})
		}
		// Operations outlive the context of their caller.
		endSync()
		tracker.CancelAllAndWait(errTest)
		assert.Equal(t, time.Second, time.Since(began), "operations should end concurrently")
		assert.Empty(t, maps.Collect(tracker.All()))
		for range 2 {
			cause := <-causes
			require.ErrorIs(t, cause, ErrCanceled)
			require.ErrorIs(t, cause, errTest)
		}
	})
}

func TestCommit(t *testing.T) {
	nothing := func(*Operation[int]) {}
	lenient := func(op *Operation[int]) { op.Cancel(errTest, AfterPreparation, UnlessCommitted) }
	afterPreparation := func(op *Operation[int]) { op.Cancel(errTest, AfterPreparation) }
	unlessCommitted := func(op *Operation[int]) { op.Cancel(errTest, UnlessCommitted) }
	cancel := func(op *Operation[int]) { op.Cancel(errTest) }
	for name, tc := range map[string]struct {
		call func(*Operation[int])
		// The operation commits after 2 seconds and ends after 4 seconds.
		at                                        time.Duration
		wantInterrupted, wantCommit, wantCanceled bool
	}{
		"undisturbed":                {call: nothing, wantCommit: true},
		"both options before Commit": {call: lenient, at: time.Second, wantCanceled: true},
		"cancel before Commit":       {call: cancel, at: time.Second, wantInterrupted: true, wantCanceled: true},
		"both options after Commit":  {call: lenient, at: 3 * time.Second, wantCommit: true},
		"cancel after Commit":        {call: cancel, at: 3 * time.Second, wantCommit: true, wantCanceled: true},
		"cancel after the end":       {call: cancel, at: 5 * time.Second, wantCommit: true},

		"AfterPreparation before Commit": {call: afterPreparation, at: time.Second, wantCanceled: true},
		"AfterPreparation after Commit":  {call: afterPreparation, at: 3 * time.Second, wantCommit: true, wantCanceled: true},
		"UnlessCommitted before Commit":  {call: unlessCommitted, at: time.Second, wantInterrupted: true, wantCanceled: true},
		"UnlessCommitted after Commit":   {call: unlessCommitted, at: 3 * time.Second, wantCommit: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tracker := NewTracker[int](nil)
				op := tracker.Run(t.Context(), "a", 0, func(ctx context.Context, op *Operation[int]) {
					time.Sleep(2 * time.Second)
					assert.Equal(t, tc.wantInterrupted, ctx.Err() != nil)
					assert.Equal(t, tc.wantCommit, op.Commit())
					time.Sleep(2 * time.Second)
				})
				time.Sleep(tc.at)
				tc.call(op)
				tracker.Wait(op)
				assert.Equal(t, tc.wantCanceled, op.IsCanceled())
				assert.Equal(t, !tc.wantCommit, op.WillNotCommit())
			})
		})
	}
}

func TestMarkPrepared(t *testing.T) {
	for name, tc := range map[string]struct {
		// The operation calls MarkPrepared after 2 seconds, commits after 4 and ends after 6.
		cancelAt, wantEnd time.Duration
	}{
		"before MarkPrepared": {cancelAt: time.Second, wantEnd: 2 * time.Second},
		"after MarkPrepared":  {cancelAt: 3 * time.Second, wantEnd: 3 * time.Second},
		"after Commit":        {cancelAt: 5 * time.Second, wantEnd: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				tracker := NewTracker[int](nil)
				op := tracker.Run(t.Context(), "a", 0, func(ctx context.Context, op *Operation[int]) {
					sleep := func() {
						select {
						case <-ctx.Done():
						case <-time.After(2 * time.Second):
						}
					}
					sleep()
					op.MarkPrepared()
					sleep()
					op.Commit()
					sleep()
				})
				time.Sleep(tc.cancelAt)
				op.Cancel(errTest, AfterPreparation, UnlessCommitted)
				tracker.Wait(op)
				assert.Equal(t, tc.wantEnd, op.EndedAt().Sub(began))
			})
		})
	}
}

func TestNilTracker(t *testing.T) {
	var tracker *Tracker[int]
	tracker.Collect(time.Now())
	tracker.CancelAllAndWait(errTest)
	assert.False(t, tracker.IsDetached())
	assert.False(t, tracker.Get("a").InProgress())
	ctx, release := tracker.UntilDetached(t.Context())
	defer release()
	assert.NoError(t, ctx.Err())
}

func TestCancelSparesCleanupByDefault(t *testing.T) {
	tracker := NewTracker[int](nil)
	op := tracker.Run(t.Context(), "a", 0, func(_ context.Context, op *Operation[int]) { <-op.CleanupContext().Done() })
	op.Cancel(errTest)
	require.NoError(t, op.CleanupContext().Err())
	op.Cancel(errTest, IncludingCleanup)
	assert.True(t, IsCanceled(op.CleanupContext()))
}
