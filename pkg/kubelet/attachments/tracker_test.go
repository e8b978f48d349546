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

package attachments

import (
	"cmp"
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

func TestTracker(t *testing.T) {
	id := kubecontainer.ContainerID{ID: "1"}
	watch := func(tracker *Tracker, timeout time.Duration, notify func()) {
		tracker.Watch(klog.Logger{}, "pod", map[kubecontainer.ContainerID]Container{id: {FirstTimeout: timeout}}, notify)
	}
	// attach begins a request that ends after the duration.
	attach := func(t *testing.T, tracker *Tracker, duration time.Duration) {
		ctx, cancel := context.WithTimeout(t.Context(), duration)
		t.Cleanup(cancel)
		tracker.TrackRequest(ctx, "pod", id)
	}
	for name, tc := range map[string]struct {
		// before and after are the durations of the requests that begin around the first watch.
		before, after []time.Duration
		timeout, want time.Duration
	}{
		"no request":                 {want: Timeout},
		"a short request":            {after: []time.Duration{time.Second}, want: time.Second + Timeout},
		"a request before the watch": {before: []time.Duration{time.Hour}, want: time.Hour + Timeout},
		"concurrent requests":        {after: []time.Duration{time.Minute, time.Hour}, want: time.Hour + Timeout},
		"held, no request":           {timeout: HeldTimeout, want: HeldTimeout},
		"held, a short request":      {timeout: HeldTimeout, after: []time.Duration{time.Second}, want: time.Second + Timeout},
		"held, an early request":     {timeout: HeldTimeout, before: []time.Duration{time.Second}, want: time.Second + Timeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var tracker Tracker
				var notifiedAfter atomic.Int64
				began := time.Now()
				notify := func() {
					if tracker.Abandoned("pod", id) != nil {
						notifiedAfter.Store(int64(time.Since(began)))
					}
				}
				for _, duration := range tc.before {
					attach(t, &tracker, duration)
				}
				watch(&tracker, cmp.Or(tc.timeout, Timeout), notify)
				for _, duration := range tc.after {
					attach(t, &tracker, duration)
				}

				time.Sleep(tc.want - time.Millisecond)
				// Later syncs must not extend the time.
				watch(&tracker, cmp.Or(tc.timeout, Timeout), notify)
				require.NoError(t, tracker.Abandoned("pod", id))
				time.Sleep(time.Second)
				assert.Equal(t, tc.want, time.Duration(notifiedAfter.Load()))
				assert.Empty(t, tracker.requests)
			})
		})
	}

	t.Run("a removed pod", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			var tracker Tracker
			watch(&tracker, Timeout, func() { t.Error("unexpected notification") })
			attach(t, &tracker, time.Second)
			tracker.RemovePod("pod")
			time.Sleep(2 * Timeout)
			require.NoError(t, tracker.Abandoned("pod", id))
			assert.Empty(t, tracker.watched)
		})
	})
}
