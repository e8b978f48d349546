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
	"time"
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
	// releasedAt is when a caller of AcquireUntilIdle last called release.
	releasedAt time.Time
}

// Acquire blocks until fewer than limit callers hold a slot for the key. All callers must pass the
// same limit. Acquire returns an error if ctx is done first. release can be called more than once.
func (l *Limiter) Acquire(ctx context.Context, key string, limit int) (release func(), err error) {
	s := l.join(key, limit)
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

// AcquireUntilIdle is Acquire for work that can turn into a long wait without notice. The slot is
// also freed once no caller has called release for the key during idleTimeout. While work keeps
// completing, however slowly, the limit therefore holds. release must be called once.
func (l *Limiter) AcquireUntilIdle(ctx context.Context, key string, limit int, idleTimeout time.Duration) (release func(), err error) {
	free, err := l.Acquire(ctx, key, limit)
	if err != nil {
		return nil, err
	}
	s := l.join(key, limit)
	var freeIfIdle func()
	freeIfIdle = func() {
		l.lock.Lock()
		remaining := idleTimeout - time.Since(s.releasedAt)
		l.lock.Unlock()
		if remaining > 0 {
			time.AfterFunc(remaining, freeIfIdle)
		} else {
			free()
		}
	}
	timer := time.AfterFunc(idleTimeout, freeIfIdle)
	return func() {
		timer.Stop()
		l.lock.Lock()
		s.releasedAt = time.Now()
		l.lock.Unlock()
		free()
		l.leave(key, s)
	}, nil
}

// Drain blocks until every slot for the key that is held now has been released. It must not be
// called concurrently for the same key.
func (l *Limiter) Drain(key string, limit int) {
	s := l.join(key, limit)
	defer l.leave(key, s)
	for range limit {
		s.slots <- struct{}{}
	}
	for range limit {
		<-s.slots
	}
}

func (l *Limiter) join(key string, limit int) *semaphore {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.semaphores == nil {
		l.semaphores = map[string]*semaphore{}
	}
	if l.semaphores[key] == nil {
		l.semaphores[key] = &semaphore{slots: make(chan struct{}, limit)}
	}
	l.semaphores[key].users++
	return l.semaphores[key]
}

func (l *Limiter) leave(key string, s *semaphore) {
	l.lock.Lock()
	defer l.lock.Unlock()
	if s.users--; s.users == 0 {
		delete(l.semaphores, key)
	}
}
