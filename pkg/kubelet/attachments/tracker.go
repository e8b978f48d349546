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

// Package attachments finds the containers that no client is attached to.
package attachments

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

const (
	// Timeout is how long a container can run without an attach request before it is abandoned.
	Timeout = 30 * time.Second
	// HeldTimeout applies instead to a container whose command has not started, because kubelet-hold
	// waits for the first client. That holder exits after five minutes, so this is only a backstop.
	HeldTimeout = 5*time.Minute + Timeout
)

// Tracker counts the attach requests of each container. Its state is only in memory, so after a
// kubelet restart, each container has the whole Timeout again. The zero value is ready to use.
type Tracker struct {
	lock sync.Mutex
	// requests counts the requests in flight. It includes containers that are not watched, because a
	// request can arrive before the first sync that sees its container.
	requests map[kubecontainer.ContainerID]int
	// watched holds the containers that need a client, by pod.
	watched map[types.UID]map[kubecontainer.ContainerID]*watch
}

// watch is the state of a container that needs a client.
type watch struct {
	// deadline is when the container is abandoned, unless it has a request.
	deadline time.Time
	// timer fires at the deadline.
	timer *time.Timer
}

// TrackRequest counts an attach request as in flight until its context is done. An HTTP server
// cancels that context when the handler returns.
func (t *Tracker) TrackRequest(ctx context.Context, podUID types.UID, id kubecontainer.ContainerID) {
	t.lock.Lock()
	defer t.lock.Unlock()
	if t.requests == nil {
		t.requests = map[kubecontainer.ContainerID]int{}
	}
	t.requests[id]++
	context.AfterFunc(ctx, func() { t.endRequest(podUID, id) })
}

func (t *Tracker) endRequest(podUID types.UID, id kubecontainer.ContainerID) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.requests[id]--
	if t.requests[id] > 0 {
		return
	}
	delete(t.requests, id)
	if w := t.watched[podUID][id]; w != nil {
		w.deadline = time.Now().Add(Timeout)
		w.timer.Reset(Timeout)
	}
}

// Watch replaces the pod's containers that need a client. A container that is not watched yet gets
// the given time for its first request. The tracker calls notify whenever a container may have
// become abandoned.
func (t *Tracker) Watch(podUID types.UID, timeouts map[kubecontainer.ContainerID]time.Duration, notify func()) {
	t.lock.Lock()
	defer t.lock.Unlock()
	previous := t.watched[podUID]
	for id, w := range previous {
		if _, ok := timeouts[id]; !ok {
			w.timer.Stop()
		}
	}
	if len(timeouts) == 0 {
		delete(t.watched, podUID)
		return
	}
	current := make(map[kubecontainer.ContainerID]*watch, len(timeouts))
	for id, timeout := range timeouts {
		current[id] = previous[id]
		if current[id] == nil {
			current[id] = &watch{deadline: time.Now().Add(timeout), timer: time.AfterFunc(timeout, notify)}
		}
	}
	if t.watched == nil {
		t.watched = map[types.UID]map[kubecontainer.ContainerID]*watch{}
	}
	t.watched[podUID] = current
}

// RemovePod stops watching the pod's containers.
func (t *Tracker) RemovePod(podUID types.UID) {
	t.Watch(podUID, nil, nil)
}

// IsAbandoned returns true if the container is watched, and has had no request in time.
func (t *Tracker) IsAbandoned(podUID types.UID, id kubecontainer.ContainerID) bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	w := t.watched[podUID][id]
	return w != nil && t.requests[id] == 0 && !time.Now().Before(w.deadline)
}
