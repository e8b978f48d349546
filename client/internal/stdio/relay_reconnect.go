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

package stdio

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"dynamic-containers/client/internal/link"
)

const (
	// ReconnectTimeout is how long a relay tries to restore its connection.
	ReconnectTimeout = 5 * time.Minute

	// A connection that has been silent for its limit counts as lost. The limit grows while the
	// connections achieve nothing. It stays below the 30 seconds for which the kubelet waits.
	minSilenceLimit  = 10 * time.Second
	maxSilenceLimit  = 25 * time.Second
	silenceLimitStep = 5 * time.Second
	// Times are counted in ticks, which a suspended process misses.
	tick = 250 * time.Millisecond

	// reportDelay is the time in which the pod can show that the container has exited.
	reportDelay = 2 * time.Second
	// checkTimeout limits Settings.CheckReconnect.
	checkTimeout = 2 * time.Second
	// The pause between two connections grows while they do not reach the holder.
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
)

var errSilent = errors.New("the container does not answer")

// reconnector gives a link one connection after another.
type reconnector struct {
	session session
	link    *link.Link
	dial    dialer
	// isLost is true between the report of a lost connection and that of a restored one.
	isLost atomic.Bool

	ticks <-chan time.Time
	// outage is nil while the holder is heard.
	outage *outage
}

// outage is the time from a lost connection until the holder is heard again.
type outage struct {
	cause     error
	lastHeard time.Time
	duration  time.Duration
	// isAfterEnd is true if all output had already arrived. Almost always, the holder has exited.
	isAfterEnd bool
}

// run returns why the link gets no further connection. It continues after the output is complete,
// because the holder does not exit until an acknowledgment has arrived.
func (r *reconnector) run(ctx context.Context, c *connection) error {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	r.ticks = ticker.C
	silenceLimit, pause := minSilenceLimit, minPause
	for {
		began, progress := time.Now(), r.link.Progress()
		cause, err := r.watch(c, silenceLimit)
		if err != nil {
			return err
		}
		c.close()

		hasWorked := r.link.Progress() != progress || r.link.LastHeard().Sub(began) > silenceLimit
		if hasWorked {
			silenceLimit = minSilenceLimit
		} else if errors.Is(cause, errSilent) {
			silenceLimit = min(silenceLimit+silenceLimitStep, maxSilenceLimit)
		}
		pause = min(2*pause, maxPause)
		if r.outage == nil {
			r.outage, pause = &outage{cause: cause, lastHeard: r.link.LastHeard(), isAfterEnd: isClosed(r.link.Received())}, minPause
		}
		if r.outage.isAfterEnd {
			pause = maxPause
		} else if errors.Is(cause, errSilent) {
			r.reportLoss()
		}
		if c, err = r.reconnect(ctx, wait.Jitter(pause/2, 1), cause); err != nil {
			return err
		}
	}
}

// watch returns the cause of the connection's loss, or else the error that ends the link.
func (r *reconnector) watch(c *connection, silenceLimit time.Duration) (cause, err error) {
	var silence time.Duration
	var bytes uint64
	heard := c.heard
	for silence < silenceLimit {
		// A working connection can still have the last output of a container that has exited.
		if r.outage != nil && isClosed(r.session.exited) {
			return nil, errHolderExited
		}
		select {
		case <-c.done:
			r.noteRestoration()
			return cmp.Or(c.err, errStreamClosed), nil
		case <-r.link.Done():
			r.noteRestoration()
			return nil, errNoEndMarker
		case <-heard:
			heard = nil
			r.noteRestoration()
			continue
		case <-r.ticks:
			r.noteRestoration()
		}
		if r.countTick(); r.hasTimedOut() {
			return errSilent, nil
		}
		silence += tick
		if current := c.bytes.Load(); current != bytes {
			bytes, silence = current, 0
		}
	}
	return fmt.Errorf("%w within %v", errSilent, silenceLimit), nil
}

// reconnect returns the next connection, or why there is none. cause has ended the last one.
func (r *reconnector) reconnect(ctx context.Context, pause time.Duration, cause error) (*connection, error) {
	if r.hasTimedOut() {
		return nil, fmt.Errorf("%w, and could not be restored within %v: %w", errStreamClosed, ReconnectTimeout, cause)
	}
	for paused, isDue := time.After(pause), false; !isDue; {
		select {
		case <-paused:
			// The caller is stopping the container, which can be why the connection has ended.
			isDue = !isClosed(r.session.settings.StopReconnecting)
		case <-r.ticks:
			r.countTick()
		case <-r.link.Done():
			return nil, errNoEndMarker
		case <-r.session.exited:
			return nil, errHolderExited
		}
	}
	if check := r.session.settings.CheckReconnect; check != nil {
		began := time.Now()
		checkCtx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		if err := check(checkCtx); err != nil {
			return nil, err
		}
		r.outage.duration += min(time.Since(began), checkTimeout).Truncate(tick)
	}
	executor, err := r.dial()
	if err != nil {
		return nil, err
	}
	return connect(ctx, r.link, executor, r.session.options.Tty), nil
}

func (r *reconnector) countTick() {
	if r.outage == nil {
		return
	}
	r.outage.duration += tick
	needsConnection := !r.outage.isAfterEnd && !isClosed(r.session.settings.StopReconnecting)
	if r.outage.duration >= reportDelay && needsConnection {
		r.reportLoss()
	}
}

func (r *reconnector) hasTimedOut() bool {
	return r.outage != nil && r.outage.duration >= ReconnectTimeout
}

func (r *reconnector) reportLoss() {
	if !r.isLost.Swap(true) {
		r.session.settings.notifyConnection(r.outage.cause)
	}
}

// noteRestoration ends the outage if the holder has been heard since it began.
func (r *reconnector) noteRestoration() {
	if r.outage == nil || !r.link.LastHeard().After(r.outage.lastHeard) {
		return
	}
	if !r.outage.isAfterEnd {
		r.reportLoss()
		r.isLost.Store(false)
		r.session.settings.notifyConnection(nil)
	}
	r.outage = nil
}
