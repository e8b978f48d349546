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
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// maxSlotDuration is the longest time that a write can block the next one. The limit prevents a
// deadlock if a write waits for a webhook that itself writes to the pod.
const maxSlotDuration = 500 * time.Millisecond

// writeQueue serializes the writes to each pod in arrival order. It is only an optimization. When
// writes race, etcd accepts one, and the API server must patch, admit and validate the others
// again. The kubelet's concurrent status updates are retried in the same way.
//
// The zero value is ready to use.
type writeQueue struct {
	// last maps each pod with a write in progress to a channel that is closed when the most recently
	// queued write releases its slot.
	last sync.Map
}

// acquire blocks until the previous write to the pod releases its slot or the context is done. It
// returns a function that releases the slot. The slot is released automatically after
// maxSlotDuration.
func (q *writeQueue) acquire(ctx context.Context, pod types.NamespacedName) (release func()) {
	released := make(chan struct{})
	if previous, ok := q.last.Swap(pod, released); ok {
		select {
		case <-previous.(chan struct{}):
		case <-ctx.Done():
		}
	}
	release = sync.OnceFunc(func() {
		q.last.CompareAndDelete(pod, released)
		close(released)
	})
	time.AfterFunc(maxSlotDuration, release)
	return release
}
