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

package dynamiccontainers

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// maxBatchDelay limits how long a batch waits for the previous one, whose request can hang.
const maxBatchDelay = 2 * time.Second

// discardBatcher combines the discards of concurrent commands in one pod. Each write costs the API
// server and every watcher the whole pod, and the API server handles a pod's writes one at a time.
//
// A discard is sent at once unless another one is in flight. The discards that arrive meanwhile
// form the next batch. The zero value is ready to use.
type discardBatcher struct {
	lock sync.Mutex
	// newest has the last batch of each pod, until that batch is done.
	newest map[types.UID]*discardBatch
}

// discardBatch is one request. Its first member sends it.
type discardBatch struct {
	// names can grow until isClosed is true. The lock of the batcher guards both fields until then.
	names    []string
	isClosed bool

	// done is closed after pod and err are set.
	done chan struct{}
	pod  *v1.Pod
	err  error
}

// discard has the effect of c.Discard. The caller must not modify the returned pod.
func (d *discardBatcher) discard(ctx context.Context, c Client, pod *v1.Pod, name string) (*v1.Pod, error) {
	batch, previous := d.join(pod.UID, name)
	if isFirst := batch != previous; isFirst {
		if previous != nil {
			select {
			case <-previous.done:
			case <-time.After(maxBatchDelay):
			}
		}
		batch.pod, batch.err = c.Discard(ctx, pod, d.close(batch)...)
		d.finish(pod.UID, batch)
	}
	<-batch.done
	// The error can be about another container, for example if a policy protects that one.
	if batch.err != nil && len(batch.names) > 1 {
		return c.Discard(ctx, pod, name)
	}
	return batch.pod, batch.err
}

// join adds the name to the pod's newest batch, or else to a new one. It also returns the batch
// that was the newest before, or nil.
func (d *discardBatcher) join(uid types.UID, name string) (batch, previous *discardBatch) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.newest == nil {
		d.newest = map[types.UID]*discardBatch{}
	}
	previous = d.newest[uid]
	if previous == nil || previous.isClosed {
		d.newest[uid] = &discardBatch{done: make(chan struct{})}
	}
	batch = d.newest[uid]
	batch.names = append(batch.names, name)
	return batch, previous
}

// close returns the final names of the batch.
func (d *discardBatcher) close(batch *discardBatch) []string {
	d.lock.Lock()
	defer d.lock.Unlock()
	batch.isClosed = true
	return batch.names
}

func (d *discardBatcher) finish(uid types.UID, batch *discardBatch) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.newest[uid] == batch {
		delete(d.newest, uid)
	}
	close(batch.done)
}
