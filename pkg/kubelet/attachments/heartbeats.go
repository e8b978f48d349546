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
	"time"
)

// Dependency is a component without which no client can attach.
type Dependency string

const (
	// APIServer has the renewals of the node's lease as its heartbeats.
	APIServer Dependency = "API server"
	// Runtime has the kubelet's status checks as its heartbeats.
	Runtime Dependency = "container runtime"
)

// heartbeatTolerance is how late a heartbeat can be before that counts as an outage. It exceeds the
// 10 seconds after which a renewal of the lease times out, so that one slow request on a starved
// node extends nothing. Added to the default periods, it stays below Timeout, so that the tracker
// notices a dependency that hangs before it stops a container.
const heartbeatTolerance = 15 * time.Second

// heartbeat summarizes the periodic requests to one dependency.
type heartbeat struct {
	period      time.Duration
	lastSuccess time.Time
	// hasFailed is true if a request has failed since lastSuccess.
	hasFailed bool
	// recoveredAt is when the last outage ended.
	recoveredAt time.Time
}

func (h heartbeat) isDown(now time.Time) bool {
	isOverdue := !h.lastSuccess.IsZero() && now.Sub(h.lastSuccess) > h.period+heartbeatTolerance
	return h.hasFailed || isOverdue
}

// heartbeats has no entry for a dependency that the kubelet has not tried to reach.
type heartbeats map[Dependency]heartbeat

// findOutage returns a dependency that may have kept a client from attaching since idleSince.
func (hs heartbeats) findOutage(idleSince, now time.Time) (Dependency, bool) {
	for dependency, h := range hs {
		// With a long lease, the first request of an outage can come after Timeout.
		isUnknown := h.lastSuccess.Before(idleSince)
		if isUnknown || h.isDown(now) || now.Sub(h.recoveredAt) < Timeout {
			return dependency, true
		}
	}
	return "", false
}

// RecordHeartbeat stores the result of a request that the kubelet repeats with the given period.
func (t *Tracker) RecordHeartbeat(dependency Dependency, period time.Duration, err error) {
	t.lock.Lock()
	defer t.lock.Unlock()
	h, now := t.heartbeats[dependency], time.Now()
	h.period = period
	if err == nil {
		if h.isDown(now) {
			h.recoveredAt = now
		}
		h.lastSuccess = now
	}
	h.hasFailed = err != nil
	if t.heartbeats == nil {
		t.heartbeats = heartbeats{}
	}
	t.heartbeats[dependency] = h
}
