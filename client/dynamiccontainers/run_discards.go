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

// Any request can hang, which must not use up the time that other commands have for their cleanup.
const (
	// maxBatchDelay limits how long a batch waits for the previous one.
	maxBatchDelay = 2 * time.Second
	// maxBatchWait limits how long a command waits for its batch, before it sends its own request.
	maxBatchWait = 10 * time.Second
)

// discardBatcher combines the discards of concurrent commands in one pod. For each write, the API
// server stores the whole pod, and sends it to every watcher.
//
// A discard is sent at once unless another one is in flight. The discards that arrive meanwhile
// form the next batch. The zero value is ready to use.
type discardBatcher struct {
	lock sync.Mutex
	// newest has the last batch of each pod, until that batch is done.
	newest map[types.UID]*discardBatch
}

// discardBatch is one request.
type discardBatch struct {
	// names can grow until isClosed is true. The lock of the batcher guards both fields.
	names    []string
	isClosed bool

	done chan struct{}
	// updated is the result of a shared request that has succeeded. It is set before done is closed.
	updated *v1.Pod
}

// discard has the effect of c.Discard. The caller must not modify the returned pod.
func (d *discardBatcher) discard(ctx context.Context, c Client, pod *v1.Pod, name string) (*v1.Pod, error) {
	// The cleanup of volumes depends on the version of the pod that this command has seen.
	if mayHaveVolumes(pod, name) {
		return c.Discard(ctx, pod, name)
	}
	batch, previous := d.join(pod.UID, name)
	if previous == nil {
		defer d.finish(pod.UID, batch)
		return c.Discard(ctx, pod, name)
	}
	if isFirstMember := batch != previous; isFirstMember {
		go d.send(ctx, c, pod, batch, previous)
	}
	select {
	case <-batch.done:
		if batch.updated != nil {
			return batch.updated, nil
		}
	case <-time.After(maxBatchWait):
	case <-ctx.Done():
	}
	return c.Discard(ctx, pod, name)
}

// join adds the name to the pod's newest batch, or else to a new one. It also returns the batch
// that was the newest before. If that is nil, the new batch accepts no other names.
func (d *discardBatcher) join(uid types.UID, name string) (batch, previous *discardBatch) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.newest == nil {
		d.newest = map[types.UID]*discardBatch{}
	}
	previous = d.newest[uid]
	if previous == nil || previous.isClosed {
		d.newest[uid] = &discardBatch{isClosed: previous == nil, done: make(chan struct{})}
	}
	batch = d.newest[uid]
	batch.names = append(batch.names, name)
	return batch, previous
}

// send makes one attempt to discard the containers of the batch. It does not return an error, which
// can be about any of them. The members get their own errors from their own requests.
func (d *discardBatcher) send(ctx context.Context, c Client, pod *v1.Pod, batch, previous *discardBatch) {
	defer d.finish(pod.UID, batch)
	select {
	case <-previous.done:
	case <-time.After(maxBatchDelay):
	}
	d.lock.Lock()
	batch.isClosed = true
	r := removal{containers: batch.names, expiries: batch.names, discard: true}
	d.lock.Unlock()

	// The spec can be stale, and have an earlier container with one of the names and with volumes.
	withoutSpec := &v1.Pod{ObjectMeta: pod.ObjectMeta, Status: pod.Status}
	if updated, err := c.patch(ctx, pod, types.StrategicMergePatchType, r.patch(withoutSpec)); err == nil {
		batch.updated = updated
	}
}

func (d *discardBatcher) finish(uid types.UID, batch *discardBatch) {
	d.lock.Lock()
	defer d.lock.Unlock()
	if d.newest[uid] == batch {
		delete(d.newest, uid)
	}
	close(batch.done)
}
