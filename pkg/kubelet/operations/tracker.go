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
	"slices"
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
// A tracker is in one of two modes. As with a thread, "detached" means that nobody waits:
//
//   - Attached: the initial mode. The owner calls Wait after each Run, so operations run one at a
//     time, like function calls.
//   - Detached: the mode after Detach, which is permanent. The owner no longer waits, so operations
//     run concurrently. The tracker notifies the owner whenever an operation ends, and the owner
//     calls Collect. Detaching does not affect the operations themselves.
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
	op := &Operation[T]{Value: value, key: key, tracker: t, done: make(chan struct{})}
	op.cleanupCtx, op.cancelCleanupCtx = context.WithCancelCause(context.WithoutCancel(ctx))
	op.ctx, op.cancelCtx = context.WithCancelCause(op.cleanupCtx)
	op.decision, op.decide = context.WithCancelCause(context.Background())
	t.operations[key] = op
	go func() {
		defer utilruntime.HandleCrashWithContext(ctx)
		defer func() {
			op.cancelCleanupCtx(nil)
			op.endedAt = time.Now()
			close(op.done)
			op.Notify()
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
// time if there are none. To collect all of them, the owner needs a newer observation.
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

// CancelAllAndWait cancels all operations including their cleanup, waits until they end, and
// deletes them.
func (t *Tracker[T]) CancelAllAndWait(reason error) {
	for _, op := range t.All() {
		op.Cancel(reason, IncludingCleanup)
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

// Operation is one call to Tracker.Run. An operation moves through these states, in this order:
//
//  1. Preparing: the initial state. The operation does work that is useful even if the operation
//     goes no further, such as filling a cache.
//  2. Prepared: the operation has called MarkPrepared. Its work is now useful only if it commits,
//     but still has no lasting effect.
//  3. Committed: the operation has called Commit, which returned true. It can have lasting effects.
//     If it is canceled now, it must revert them, using CleanupContext.
//  4. Ended: the function passed to Run has returned, from any of the states above. The operation
//     is still in progress, because the owner's observations may predate its effects.
//  5. Collected: Tracker.Wait or Tracker.Collect has returned for the ended operation. It is no
//     longer in progress, and the owner can read its result.
//
// An operation that needs no such distinction stays in the first state until it ends.
//
// Cancel is the only way to interrupt an operation. Cancel and Commit race, and the first call
// wins: an operation that is canceled before Commit never commits. The state and the options decide
// when Cancel cancels the operation's context:
//
//	Option            Preparing        Prepared  Committed
//	(none)            now              now       now
//	AfterPreparation  at MarkPrepared  now       now
//	UnlessCommitted   now              now       never
//
// The options can be combined. Once an operation has ended, its context keeps its cause.
type Operation[T any] struct {
	// Value describes the operation. If the operation stores a result in Value, the owner must not
	// read that result while the operation is in progress.
	Value T

	key     string
	tracker *Tracker[T]
	// cleanupCtx is the parent of ctx.
	ctx, cleanupCtx             context.Context
	cancelCtx, cancelCleanupCtx context.CancelCauseFunc
	// decision settles the race between Commit and Cancel, because only the first call to decide has
	// an effect. The cause of decision wraps ErrCanceled if Cancel was first.
	decision context.Context
	decide   context.CancelCauseFunc
	// done is closed when the operation ends.
	done chan struct{}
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

// Notify tells the owner of a detached tracker that the operation has made progress. Any goroutine
// may call Notify.
func (op *Operation[T]) Notify() {
	if op.tracker.IsDetached() {
		op.tracker.notify()
	}
}

// CancelOption modifies Cancel. See Operation for the effect in each state.
type CancelOption int

const (
	// AfterPreparation lets an operation that is preparing continue until it calls MarkPrepared or
	// Commit.
	AfterPreparation CancelOption = iota
	// UnlessCommitted lets an operation that has committed run to its end.
	UnlessCommitted
	// IncludingCleanup cancels CleanupContext too, if Cancel cancels the operation's context.
	IncludingCleanup
)

// Cancel prevents the operation from committing, if it has not committed yet, and cancels its
// context with a cause that wraps ErrCanceled and reason. The operation stays in progress until it
// is collected. Any goroutine may call Cancel.
func (op *Operation[T]) Cancel(reason error, options ...CancelOption) {
	cause := fmt.Errorf("%w: %w", ErrCanceled, reason)
	op.decide(cause)
	isCommitted := !op.WillNotCommit()
	if isCommitted && slices.Contains(options, UnlessCommitted) {
		return
	}
	if !isCommitted && slices.Contains(options, AfterPreparation) {
		// MarkPrepared applies the decision, or has already arranged to.
		return
	}
	op.cancelCtx(cause)
	if slices.Contains(options, IncludingCleanup) {
		op.cancelCleanupCtx(ErrCanceled)
	}
}

// MarkPrepared ends the operation's preparation. From now on, a Cancel with AfterPreparation takes
// effect, even an earlier one. MarkPrepared does nothing for a nil Operation.
func (op *Operation[T]) MarkPrepared() {
	if op != nil {
		context.AfterFunc(op.decision, op.applyDecision)
	}
}

// Commit returns true if the operation may have lasting effects. The operation calls Commit before
// its first such effect. If Cancel was called first, Commit returns false, and the operation's
// context is canceled.
func (op *Operation[T]) Commit() bool {
	op.decide(nil)
	op.applyDecision()
	return !op.WillNotCommit()
}

// applyDecision cancels the operation's context if Cancel was called before Commit.
func (op *Operation[T]) applyDecision() {
	if op.WillNotCommit() {
		op.cancelCtx(context.Cause(op.decision))
	}
}

// CleanupContext returns the context in which a canceled operation reverts its effects. Only
// IncludingCleanup cancels that context before the operation ends.
func (op *Operation[T]) CleanupContext() context.Context {
	return op.cleanupCtx
}

// IsCanceled returns true if Cancel has canceled the operation's context before its end.
func (op *Operation[T]) IsCanceled() bool {
	return IsCanceled(op.ctx)
}

// WillNotCommit returns true if Cancel was called before Commit. The operation may still be
// preparing, but it will have no lasting effect.
func (op *Operation[T]) WillNotCommit() bool {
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
