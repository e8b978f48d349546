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
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	genericapirequest "k8s.io/apiserver/pkg/endpoints/request"
)

const (
	// maxAdmissionDuration is the time in admission after which a write releases its slot. The limit
	// prevents a deadlock if a write waits for a webhook that itself writes to the pod. Other time
	// does not count, because on a busy machine, further writers would only slow each other down.
	maxAdmissionDuration = 500 * time.Millisecond
	// maxSlotDuration is the longest time that a write holds its slot, whatever it waits for.
	maxSlotDuration = 5 * time.Second
	// maxStatusWait is the longest time that a status waits for its slot.
	maxStatusWait = time.Second
	// idleQueueRetention is the time for which an idle queue retains the resource version of its
	// last write, so that the watch cache can catch up.
	idleQueueRetention = time.Second
)

// writeKind is the priority of a write. A lower value goes first.
type writeKind int

const (
	statusWrite writeKind = iota
	specWrite
)

// writeQueue serializes the writes to each pod: statuses first, and otherwise in arrival order. It
// is only an optimization. When writes race, etcd accepts one, and the API server must patch, admit
// and validate the others again.
//
// The zero value is ready to use.
type writeQueue struct {
	lock sync.Mutex
	pods map[types.NamespacedName]*podQueue
}

// podQueue is the state of one pod. The lock of the writeQueue guards it.
type podQueue struct {
	// holders has more than one slot only if a write has stopped waiting. The waiting writes then
	// also wait for that one, so that they do not race with it.
	holders []*slot
	// waiting is in the order of service. It is empty if there are no holders.
	waiting []*slot
	// resourceVersion is the result of the last write that has succeeded in its slot, or "".
	resourceVersion string
	// idleSince is the time of the last release.
	idleSince time.Time
}

// slot is the place of one write in the queue. Only the write's goroutine calls its methods, apart
// from release.
type slot struct {
	queue *writeQueue
	key   types.NamespacedName
	kind  writeKind

	// The other fields are zero until acquire is called.
	pod           *podQueue
	granted       chan struct{}
	expiry        *time.Timer
	admissionTime time.Duration
}

// newSlot returns a slot for a write to the named pod. The slot has no effect until it is acquired.
func (q *writeQueue) newSlot(ctx context.Context, name string, kind writeKind) *slot {
	return &slot{queue: q, key: types.NamespacedName{Namespace: genericapirequest.NamespaceValue(ctx), Name: name}, kind: kind}
}

// acquire waits for the writes ahead of the slot, or until the context is done or a status has
// waited for maxStatusWait. It returns the resource version of the previous write, or "".
func (s *slot) acquire(ctx context.Context) string {
	if s.kind == statusWrite {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, maxStatusWait)
		defer cancel()
	}
	s.enqueue()
	select {
	case <-s.granted:
	case <-ctx.Done():
	}

	s.queue.lock.Lock()
	defer s.queue.lock.Unlock()
	s.pod.grant(s)
	s.expiry = time.AfterFunc(maxSlotDuration, func() { s.release("") })
	return s.pod.resourceVersion
}

func (s *slot) enqueue() {
	q := s.queue
	q.lock.Lock()
	defer q.lock.Unlock()
	if q.pods == nil {
		q.pods = map[types.NamespacedName]*podQueue{}
	}
	if q.pods[s.key] == nil {
		q.pods[s.key] = &podQueue{}
	}
	s.pod = q.pods[s.key]
	s.granted = make(chan struct{})
	s.pod.waiting = append(s.pod.waiting, s)
	slices.SortStableFunc(s.pod.waiting, func(a, b *slot) int { return int(a.kind - b.kind) })
	s.pod.advance()
}

func (s *slot) isAcquired() bool {
	return s.pod != nil
}

// beginAdmission is an observer.Func that enforces maxAdmissionDuration.
func (s *slot) beginAdmission() (end func()) {
	if !s.isAcquired() {
		return func() {}
	}
	start := time.Now()
	timer := time.AfterFunc(maxAdmissionDuration-s.admissionTime, func() { s.release("") })
	return func() {
		timer.Stop()
		s.admissionTime += time.Since(start)
	}
}

// finish ends a write, which has stored the given resource version, or "" if it has failed.
func (s *slot) finish(resourceVersion string) {
	if s.isAcquired() {
		s.expiry.Stop()
		s.release(resourceVersion)
	}
}

// release admits the next write. Only the first call has an effect.
func (s *slot) release(resourceVersion string) {
	q, pod := s.queue, s.pod
	q.lock.Lock()
	defer q.lock.Unlock()
	i := slices.Index(pod.holders, s)
	if i < 0 {
		return
	}
	pod.holders = slices.Delete(pod.holders, i, i+1)
	if resourceVersion != "" {
		pod.resourceVersion = resourceVersion
	}
	pod.advance()
	if len(pod.holders) == 0 {
		pod.idleSince = time.Now()
		time.AfterFunc(idleQueueRetention, func() { q.evictIfIdle(s.key) })
	}
}

func (q *writeQueue) evictIfIdle(key types.NamespacedName) {
	q.lock.Lock()
	defer q.lock.Unlock()
	if pod := q.pods[key]; pod != nil && len(pod.holders) == 0 && time.Since(pod.idleSince) >= idleQueueRetention {
		delete(q.pods, key)
	}
}

// advance grants the first waiting slot if no write is in progress.
func (p *podQueue) advance() {
	if len(p.holders) == 0 && len(p.waiting) > 0 {
		p.grant(p.waiting[0])
	}
}

// grant makes a slot a holder, if it is still waiting.
func (p *podQueue) grant(s *slot) {
	if i := slices.Index(p.waiting, s); i >= 0 {
		p.waiting = slices.Delete(p.waiting, i, i+1)
		p.holders = append(p.holders, s)
		close(s.granted)
	}
}
