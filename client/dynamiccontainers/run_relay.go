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
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// relayRetryPeriod is how long a node counts as having no relay. It can be upgraded meanwhile.
const relayRetryPeriod = 5 * time.Minute

// nodeSet has each node for relayRetryPeriod after it was added.
type nodeSet struct {
	expiries sync.Map
}

func (s *nodeSet) add(name string) {
	expiry := time.Now().Add(relayRetryPeriod)
	s.expiries.Store(name, expiry)
	time.AfterFunc(relayRetryPeriod, func() { s.expiries.CompareAndDelete(name, expiry) })
}

func (s *nodeSet) has(name string) bool {
	_, ok := s.expiries.Load(name)
	return ok
}

// connectionHandler returns the function that passes a lost and a restored connection on.
func (a *attempt) connectionHandler(s *stream) func(lost error) {
	trace, name := a.cmd.Trace, a.container.Name
	return func(lost error) {
		s.isDisconnected.Store(lost != nil)
		switch {
		case lost != nil && trace.Disconnected != nil:
			trace.Disconnected(name, lost)
		case lost == nil && trace.Reconnected != nil:
			trace.Reconnected(name)
		}
	}
}

// reconnectCheck returns a function that fails if the name of the started container belongs to
// another one. An attach would disturb that container, and the watch can lag after an outage.
func (a *attempt) reconnectCheck(started *v1.Pod) func(context.Context) error {
	client, name := a.client.rest, a.container.Name
	return func(ctx context.Context) error {
		// The connection that requests share has probably failed too, and HTTP/2 would need 45 seconds to
		// notice. The header makes later requests use a new one, and does not affect those in flight.
		request := client.Get().Namespace(started.Namespace).Resource("pods").Name(started.Name).SetHeader("Connection", "close")
		current := &v1.Pod{}
		err := request.Do(ctx).Into(current)
		if err == nil && current.UID != started.UID {
			return apierrors.NewNotFound(v1.Resource("pods"), started.Name)
		}
		if err == nil && isReplaced(FindStatus(started, name), FindStatus(current, name)) {
			return &Failure{Container: name, Explanation: "the container was removed, and another one has its name"}
		}
		// The watch reports everything else, and the attach can succeed although this request has failed.
		return nil
	}
}

// isReplaced returns true if the statuses are of two runtime containers. Each can be nil.
func isReplaced(before, after *v1.ContainerStatus) bool {
	return before != nil && after != nil && after.State.Running != nil && after.ContainerID != before.ContainerID
}

// enforceWaitDelay applies Command.WaitDelay to a relayed command, whose container does not
// terminate while a writer blocks.
func (s *stream) enforceWaitDelay(waitDelay time.Duration, canceled <-chan struct{}) {
	if waitDelay == 0 {
		return
	}
	select {
	case <-s.done:
		return
	case <-s.finished:
	}
	select {
	case <-s.done:
		return
	case <-canceled:
	case <-s.overLimit:
	}
	for !s.endsWithin(waitDelay) {
		// Without a blocked writer, the rest of the output only waits for a connection.
		if s.writes.Load() > 0 {
			s.cancel(waitDelayError(waitDelay))
			return
		}
	}
}
