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
	"sync"
)

// Limiter is a semaphore for each key. The zero value is ready to use, and safe for concurrent use.
type Limiter struct {
	lock       sync.Mutex
	semaphores map[string]*semaphore
}

type semaphore struct {
	slots chan struct{}
	// users counts the callers that hold or wait for a slot.
	users int
}

// Acquire blocks until fewer than limit callers hold a slot for the key. All callers must pass the
// same limit. Acquire returns an error if ctx is done first. release can be called more than once.
//
// If no slot is free, Acquire calls onWait before it blocks. onWait can be nil.
func (l *Limiter) Acquire(ctx context.Context, key string, limit int, onWait func()) (release func(), err error) {
	s, mustWait := l.join(key, limit)
	if mustWait && onWait != nil {
		onWait()
	}
	select {
	case s.slots <- struct{}{}:
		return sync.OnceFunc(func() {
			<-s.slots
			l.leave(key, s)
		}), nil
	case <-ctx.Done():
		l.leave(key, s)
		return nil, context.Cause(ctx)
	}
}

// HasWaiters returns true if a caller waits for a slot for the key.
func (l *Limiter) HasWaiters(key string) bool {
	l.lock.Lock()
	defer l.lock.Unlock()
	s := l.semaphores[key]
	return s != nil && s.users > cap(s.slots)
}

// Drain blocks until every slot for the key that is held now has been released. It must not be
// called concurrently for the same key.
func (l *Limiter) Drain(key string, limit int) {
	s, _ := l.join(key, limit)
	defer l.leave(key, s)
	for range limit {
		s.slots <- struct{}{}
	}
	for range limit {
		<-s.slots
	}
}

func (l *Limiter) join(key string, limit int) (_ *semaphore, mustWait bool) {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.semaphores == nil {
		l.semaphores = map[string]*semaphore{}
	}
	if l.semaphores[key] == nil {
		l.semaphores[key] = &semaphore{slots: make(chan struct{}, limit)}
	}
	s := l.semaphores[key]
	s.users++
	return s, s.users > limit
}

func (l *Limiter) leave(key string, s *semaphore) {
	l.lock.Lock()
	defer l.lock.Unlock()
	s.users--
	if s.users == 0 {
		delete(l.semaphores, key)
	}
}
