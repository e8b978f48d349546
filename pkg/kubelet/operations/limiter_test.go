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
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// holdSlot acquires one of two slots, releases it twice after the duration, and returns how long
// Acquire blocked.
func holdSlot(t *testing.T, l *Limiter, key string, duration time.Duration) time.Duration {
	began := time.Now()
	release, err := l.Acquire(t.Context(), key, 2, nil)
	require.NoError(t, err)
	time.AfterFunc(duration, func() {
		release()
		release()
	})
	return time.Since(began)
}

func TestLimiterAcquire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		assert.Zero(t, holdSlot(t, &l, "a", time.Second))
		assert.Zero(t, holdSlot(t, &l, "a", time.Minute))
		assert.Zero(t, holdSlot(t, &l, "b", time.Minute), "keys should be independent")
		assert.Equal(t, time.Second, holdSlot(t, &l, "a", time.Minute))

		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, errTest)
		defer cancel()
		_, err := l.Acquire(ctx, "a", 2, nil)
		require.ErrorIs(t, err, errTest, "a second release should not free another slot")

		time.Sleep(time.Hour)
		synctest.Wait()
		assert.Empty(t, l.semaphores, "unused keys should be deleted")
	})
}

func TestLimiterDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		began := time.Now()
		holdSlot(t, &l, "a", time.Second)
		holdSlot(t, &l, "a", time.Minute)
		holdSlot(t, &l, "b", time.Hour)
		l.Drain("a", 2)
		assert.Equal(t, time.Minute, time.Since(began))
		synctest.Wait()
		l.lock.Lock()
		assert.NotContains(t, l.semaphores, "a")
		l.lock.Unlock()
		time.Sleep(time.Hour)
	})
}
