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

// maxTurn is how long a write keeps the next one waiting. It may wait for a webhook, and that for another write.
const maxTurn = 500 * time.Millisecond

// writeTurns lets the writes to a pod go one after the other, in their order. It serves speed alone: of writes at the same time, etcd
// takes one, and all others are patched, admitted and validated again, as are the statuses that the kubelet sends meanwhile.
// The zero value is ready to use.
type writeTurns struct {
	// last has a channel for each pod that is being written, which is closed when the turn of its last write is over.
	last sync.Map
}

// take waits for the turn of a write to the pod, or until the context ends, and returns the function that ends the turn.
func (t *writeTurns) take(ctx context.Context, pod types.NamespacedName) (end func()) {
	over := make(chan struct{})
	if previous, ok := t.last.Swap(pod, over); ok {
		select {
		case <-previous.(chan struct{}):
		case <-ctx.Done():
		}
	}
	end = sync.OnceFunc(func() {
		t.last.CompareAndDelete(pod, over)
		close(over)
	})
	time.AfterFunc(maxTurn, end)
	return end
}
