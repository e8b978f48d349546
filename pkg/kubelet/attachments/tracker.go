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

// Package attachments finds the containers that no client is attached to. It also lets the client
// of a relayed container replace a connection that it has lost. See kubecontainer.IsRelayed.
package attachments

import (
	"context"
	"fmt"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

const (
	// Timeout is how long a container can run without an attach request before it is abandoned.
	Timeout = 30 * time.Second
	// HeldTimeout applies instead to a container whose command has not started, because kubelet-hold
	// waits for the first client. That holder exits after five minutes, so this is only a backstop.
	HeldTimeout = 5*time.Minute + Timeout
	// ReconnectTimeout is how long the client of a relayed container tries to attach again. An outage
	// extends that container's Timeout by at most this time.
	ReconnectTimeout = 5 * time.Minute

	// outagePollPeriod is how often the tracker checks a container whose timeout is extended.
	outagePollPeriod = time.Second
)

var errNoClient = fmt.Errorf("has had no attached client for %v", Timeout)

// Tracker counts the attach requests of each container. Its state is only in memory, so after a
// kubelet restart, each container has the whole Timeout again. The zero value is ready to use.
type Tracker struct {
	lock sync.Mutex
	// requests counts the requests in flight. It includes containers that are not watched, because a
	// request can arrive before the first sync that sees its container.
	requests map[kubecontainer.ContainerID]int
	// streams holds the latest request of each relayed container, while that request is in flight.
	streams map[kubecontainer.ContainerID]*Stream
	// watched holds the containers that need a client, by pod.
	watched map[types.UID]map[kubecontainer.ContainerID]*watch
	// heartbeats tells whether clients are able to attach.
	heartbeats heartbeats
}

// Container describes a container that needs a client.
type Container struct {
	// FirstTimeout is how long the container can wait for its first request.
	FirstTimeout time.Duration
	// Relayed is true if the client attaches again after an outage.
	Relayed bool
}

// watch is the state of a container that needs a client.
type watch struct {
	logger    klog.Logger
	notify    func()
	isRelayed bool
	// idleSince is when the last request ended, or else when the watch began.
	idleSince time.Time
	// deadline is when the container times out, unless it has a request or an outage extends it.
	deadline time.Time
	// timer fires at the deadline, and periodically during an extension.
	timer *time.Timer
	// isExtended and hasTimedOut hold the timer's last decision. A later outage must not undo a
	// timeout, because the timer does not fire again.
	isExtended, hasTimedOut bool
	// rejection is the argument of Reject.
	rejection error
}

// begin gives the container that much time for its next request.
func (w *watch) begin(timeout time.Duration) {
	w.idleSince = time.Now()
	w.deadline = w.idleSince.Add(timeout)
	w.isExtended, w.hasTimedOut = false, false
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
	delete(t.streams, id)
	if w := t.watched[podUID][id]; w != nil {
		w.begin(Timeout)
		w.timer.Reset(Timeout)
	}
}

// TakeOver makes a tracked request the only one of its relayed container, by closing the Stream of
// the previous request. A runtime writes to its clients in turn, so a half-open connection would
// block its successor as soon as its sockets are full.
func (t *Tracker) TakeOver(ctx context.Context, id kubecontainer.ContainerID) {
	stream, ok := ctx.Value(streamKey{}).(*Stream)
	if !ok {
		return
	}
	t.lock.Lock()
	defer t.lock.Unlock()
	// A request that has ended must not displace one that has not.
	if ctx.Err() != nil {
		return
	}
	if previous := t.streams[id]; previous != nil {
		klog.FromContext(ctx).V(3).Info("Closing the previous attach request of a relayed container", "containerID", id)
		previous.close()
	}
	if t.streams == nil {
		t.streams = map[kubecontainer.ContainerID]*Stream{}
	}
	stream.isRelayed = true
	t.streams[id] = stream
}

// Watch replaces the pod's containers that need a client. The tracker calls notify whenever a
// container may have become abandoned.
func (t *Tracker) Watch(logger klog.Logger, podUID types.UID, containers map[kubecontainer.ContainerID]Container, notify func()) {
	t.lock.Lock()
	defer t.lock.Unlock()
	previous := t.watched[podUID]
	for id, w := range previous {
		if _, ok := containers[id]; !ok {
			w.timer.Stop()
		}
	}
	if len(containers) == 0 {
		delete(t.watched, podUID)
		return
	}
	current := make(map[kubecontainer.ContainerID]*watch, len(containers))
	for id, container := range containers {
		w := previous[id]
		if w == nil {
			w = &watch{logger: logger, notify: notify, isRelayed: container.Relayed}
			w.begin(container.FirstTimeout)
			w.timer = time.AfterFunc(container.FirstTimeout, func() {
				if t.timeOut(podUID, id) {
					notify()
				}
			})
		}
		current[id] = w
	}
	if t.watched == nil {
		t.watched = map[types.UID]map[kubecontainer.ContainerID]*watch{}
	}
	t.watched[podUID] = current
}

// timeOut handles the container's timer, and returns true if the container has timed out.
func (t *Tracker) timeOut(podUID types.UID, id kubecontainer.ContainerID) bool {
	t.lock.Lock()
	defer t.lock.Unlock()
	w, now := t.watched[podUID][id], time.Now()
	if w == nil || t.requests[id] > 0 || now.Before(w.deadline) {
		return false
	}
	canExtend := w.isRelayed && now.Before(w.deadline.Add(ReconnectTimeout))
	dependency, hasOutage := t.heartbeats.findOutage(w.idleSince, now)
	if !canExtend || !hasOutage {
		w.hasTimedOut = true
		return true
	}
	if !w.isExtended {
		w.logger.V(2).Info("Waiting longer for the client of a relayed container because of an outage", "podUID", podUID, "containerID", id, "dependency", dependency)
	}
	w.isExtended = true
	w.timer.Reset(outagePollPeriod)
	return false
}

// RemovePod stops watching the pod's containers.
func (t *Tracker) RemovePod(podUID types.UID) {
	t.Watch(klog.Logger{}, podUID, nil, nil)
}

// Reject makes a watched container abandoned at once, because no client may attach to it.
func (t *Tracker) Reject(podUID types.UID, id kubecontainer.ContainerID, cause error) {
	t.lock.Lock()
	w := t.watched[podUID][id]
	if w != nil {
		w.rejection = fmt.Errorf("cannot accept a client: %w", cause)
	}
	t.lock.Unlock()
	if w != nil {
		w.notify()
	}
}

// Abandoned returns nil unless the container is watched, and has either had no request in time or
// been rejected. The error's text completes a sentence that begins with the container.
func (t *Tracker) Abandoned(podUID types.UID, id kubecontainer.ContainerID) error {
	t.lock.Lock()
	defer t.lock.Unlock()
	switch w := t.watched[podUID][id]; {
	case w == nil:
		return nil
	case w.rejection != nil:
		return w.rejection
	case w.hasTimedOut && t.requests[id] == 0:
		return errNoClient
	}
	return nil
}
