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

// Package operations runs and tracks asynchronous operations on behalf of a reconciler, such as a
// pod worker. The package knows nothing about pods or the container runtime.
package operations

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
)

// ErrCanceled is wrapped by the cause of every context that this package cancels on purpose.
var ErrCanceled = errors.New("operation canceled")

// IsCanceled returns true if ctx belongs to an operation that was canceled. An error in such an
// operation is not a failure.
func IsCanceled(ctx context.Context) bool {
	return errors.Is(context.Cause(ctx), ErrCanceled)
}

// Tracker holds the latest operation for each key.
//
// An operation is in progress from Run until the owner has observed its effects: either Wait
// returned true for it, or Collect was called with a time after its end. The owner therefore never
// acts on an observation that predates the end of an operation.
//
// A new tracker is attached, and its owner calls Wait after each Run. After Detach, the owner no
// longer waits, and the tracker notifies the owner whenever an operation ends.
//
// Only the owner's goroutine may use a Tracker, except for Detach and IsDetached. A nil Tracker has
// no operations and is never detached.
type Tracker[T any] struct {
	operations map[string]*Operation[T]
	notify     func()
	detached   context.Context
	detach     context.CancelFunc
}

// NewTracker returns an attached tracker. notify must not block.
func NewTracker[T any](notify func()) *Tracker[T] {
	t := &Tracker[T]{operations: map[string]*Operation[T]{}, notify: notify}
	t.detached, t.detach = context.WithCancel(context.Background())
	return t
}

// Detach interrupts Wait, now and in the future. Any goroutine may call it.
func (t *Tracker[T]) Detach() {
	t.detach()
}

// IsDetached returns true after Detach.
func (t *Tracker[T]) IsDetached() bool {
	return t != nil && t.detached.Err() != nil
}

// UntilDetached returns a context that Detach cancels, for a blocking call that the owner makes
// itself. The caller must call release.
func (t *Tracker[T]) UntilDetached(ctx context.Context) (_ context.Context, release func()) {
	if t == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(t.detached, func() { cancel(ErrCanceled) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Run calls run in a new goroutine, and replaces the key's previous operation. It panics if that
// operation is still in progress. Canceling ctx does not cancel the operation.
func (t *Tracker[T]) Run(ctx context.Context, key string, value T, run func(context.Context, *Operation[T])) *Operation[T] {
	if t.Get(key).InProgress() {
		panic(fmt.Sprintf("an operation for %q is already in progress", key))
	}
	op := &Operation[T]{Value: value, key: key, done: make(chan struct{})}
	op.cleanupCtx, op.abort = context.WithCancelCause(context.WithoutCancel(ctx))
	op.ctx, op.cancel = context.WithCancelCause(op.cleanupCtx)
	op.decision, op.decide = context.WithCancelCause(context.Background())
	t.operations[key] = op
	go func() {
		defer utilruntime.HandleCrashWithContext(ctx)
		defer func() {
			op.abort(nil)
			op.endedAt = time.Now()
			close(op.done)
			if t.IsDetached() {
				t.notify()
			}
		}()
		run(op.ctx, op)
	}()
	return op
}

// Wait blocks until the operation ends, deletes it and returns true. If the tracker is detached
// first, Wait returns false and the operation stays in progress.
func (t *Tracker[T]) Wait(op *Operation[T]) bool {
	select {
	case <-op.done:
		delete(t.operations, op.key)
		return true
	case <-t.detached.Done():
		return false
	}
}

// LastEnd returns the latest end time of the operations that are waiting for Collect, or the zero
// time if there are none.
func (t *Tracker[T]) LastEnd() (last time.Time) {
	for _, op := range t.InProgress() {
		if op.hasEnded() && op.endedAt.After(last) {
			last = op.endedAt
		}
	}
	return last
}

// Collect completes the operations whose end is no later than observedAt, and returns them. They
// remain available through Get until Run replaces them or Delete deletes them.
func (t *Tracker[T]) Collect(observedAt time.Time) (collected []*Operation[T]) {
	for _, op := range t.InProgress() {
		op.collected = op.hasEnded() && !op.endedAt.After(observedAt)
		if op.collected {
			collected = append(collected, op)
		}
	}
	return collected
}

// AbortAndWait aborts all operations, waits until they end, and deletes them.
func (t *Tracker[T]) AbortAndWait(reason error) {
	for _, op := range t.All() {
		op.Abort(reason)
	}
	for key, op := range t.All() {
		<-op.done
		delete(t.operations, key)
	}
}

// Get returns the latest operation for the key, or nil.
func (t *Tracker[T]) Get(key string) *Operation[T] {
	if t == nil {
		return nil
	}
	return t.operations[key]
}

// Delete deletes the key's operation, unless it is in progress.
func (t *Tracker[T]) Delete(key string) {
	if !t.Get(key).InProgress() {
		delete(t.operations, key)
	}
}

// All iterates over the latest operation of each key.
func (t *Tracker[T]) All() iter.Seq2[string, *Operation[T]] {
	if t == nil {
		return func(func(string, *Operation[T]) bool) {}
	}
	return maps.All(t.operations)
}

// InProgress returns the operations that are in progress.
func (t *Tracker[T]) InProgress() (ops []*Operation[T]) {
	for _, op := range t.All() {
		if op.InProgress() {
			ops = append(ops, op)
		}
	}
	return ops
}

// Operation is one call to Tracker.Run.
type Operation[T any] struct {
	// Value describes the operation. If the operation stores a result in Value, the owner must not
	// read that result while the operation is in progress.
	Value T

	key string
	// cleanupCtx is the parent of ctx.
	ctx, cleanupCtx context.Context
	// decision is done after the first Commit or Revoke. Only Revoke sets its cause to ErrCanceled.
	decision              context.Context
	cancel, abort, decide context.CancelCauseFunc
	done                  chan struct{}
	// endedAt is set before done is closed.
	endedAt   time.Time
	collected bool
}

// InProgress returns true if the operation is running, or if the owner has not observed its effects
// yet. It returns false for a nil Operation.
func (op *Operation[T]) InProgress() bool {
	return op != nil && !op.collected
}

// EndedAt returns the end time of an operation that is no longer in progress.
func (op *Operation[T]) EndedAt() time.Time {
	return op.endedAt
}

// Cancel revokes the operation and cancels its context. The context's cause wraps ErrCanceled and
// reason. The operation stays in progress until its end is collected.
func (op *Operation[T]) Cancel(reason error) {
	op.cancel(fmt.Errorf("%w: %w", ErrCanceled, reason))
	op.Revoke()
}

// CleanupContext returns the context for work that must be done even after Cancel.
func (op *Operation[T]) CleanupContext() context.Context {
	return op.cleanupCtx
}

// Abort is Cancel, but also cancels CleanupContext.
func (op *Operation[T]) Abort(reason error) {
	op.Cancel(reason)
	op.abort(ErrCanceled)
}

// IsCanceled returns true if the operation was canceled before its end.
func (op *Operation[T]) IsCanceled() bool {
	return IsCanceled(op.ctx)
}

// Commit marks the end of the operation's preparation. The operation calls it before its first
// lasting effect. If the operation was revoked, Commit cancels it and returns false.
func (op *Operation[T]) Commit() bool {
	if op.decide(nil); op.IsRevoked() {
		op.cancel(ErrCanceled)
		return false
	}
	return true
}

// Revoke makes Commit fail, but lets the preparation continue. It has no effect after Commit.
func (op *Operation[T]) Revoke() {
	op.decide(ErrCanceled)
}

// CancelOnRevoke makes an earlier or later Revoke cancel the operation. The operation calls it once
// the rest of its preparation is useless without a commitment. It does nothing for a nil Operation.
func (op *Operation[T]) CancelOnRevoke() {
	if op != nil {
		// Once the decision is made, Commit only cancels a revoked operation.
		context.AfterFunc(op.decision, func() { op.Commit() })
	}
}

// IsRevoked returns true if the operation can no longer commit.
func (op *Operation[T]) IsRevoked() bool {
	return IsCanceled(op.decision)
}

func (op *Operation[T]) hasEnded() bool {
	select {
	case <-op.done:
		return true
	default:
		return false
	}
}
