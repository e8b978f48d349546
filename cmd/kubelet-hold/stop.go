//go:build linux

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

package main

import (
	"os"
	"syscall"
	"time"
)

// minGracePeriod is the time that the kubelet gives any container between its signals.
const minGracePeriod = 2 * time.Second

// handleSignal forwards a signal that the program has received.
func (h *holder) handleSignal(received os.Signal) {
	sig := received.(syscall.Signal)
	h.lastSignal, h.lastSignalTime = sig, time.Now()
	// Any signal can be the image's stop signal, and many tools abort on a second one.
	if h.isOverLimit {
		return
	}
	if h.settings.kill > 0 && sig != syscall.SIGHUP {
		h.killWithin(h.settings.kill)
	}
	// If the runtime killed this program, the command would see an end of its input before the kernel
	// kills it too, and could take a part for the whole.
	if isStopSignal(sig) && h.relay != nil && h.relay.isInputOpen.Load() {
		h.killWithin(beforeEndOf(h.podGracePeriod()))
	}
	// After the command has exited, any signal reaches the filters, and limits their time.
	if (isStopSignal(sig) || !h.isRunning) && h.hasWorkLeft() {
		h.reportStop()
	}
	h.deliver(sig)
}

// reportStop tells the client that the exit code does not show whether the work was done.
func (h *holder) reportStop() {
	if !h.isStopped && !h.isOverLimit {
		h.isStopped = true
		h.report(markerStopped)
		if h.relay != nil {
			go h.relay.unblockStop()
		}
	}
}

// stopsRemainingProcesses returns whether the processes that the command has left get the last
// signal. If that signal may have meant a reload, it must not cost a filter its output.
func (h *holder) stopsRemainingProcesses() bool {
	if h.isOverLimit {
		return true
	}
	return h.isStopping() && (h.isStopped || !h.hasWorkLeft())
}

// enforceLimit begins to stop the command if its time limit has passed.
func (h *holder) enforceLimit() {
	if !hasPassed(h.limitTime) {
		return
	}
	h.limitTime = time.Time{}
	h.reap()
	if !h.hasWorkLeft() {
		// The command keeps its result, but its daemons must not outlast the limit.
		h.killWithin(0)
		return
	}
	hasStopSignal := h.isStopping() && isStopSignal(h.lastSignal)
	h.isOverLimit = true
	// Only a client that knows this marker sets a limit.
	h.send(h.settings.markerMessage(stderr, markerOverLimit))
	h.killWithin(h.podGracePeriod())
	if h.settings.kill > 0 {
		h.killWithin(h.settings.kill)
	}
	if !hasStopSignal {
		h.deliver(syscall.SIGTERM)
	}
}

// hasWorkLeft returns whether the command or one of its filters still runs.
func (h *holder) hasWorkLeft() bool {
	return h.isRunning || takeSample(h.pid).hasFilters()
}

// deliver signals the command alone, or the remaining processes after the command has exited.
func (h *holder) deliver(sig syscall.Signal) {
	if !h.isRunning {
		signalDescendants(sig)
		return
	}
	// Without CAP_KILL, this fails if the command has changed its user.
	_ = syscall.Kill(h.pid, sig)
}

// killWithin sets killTime, unless that is already earlier.
func (h *holder) killWithin(delay time.Duration) {
	h.killTime = earliest(h.killTime, time.Now().Add(delay))
}

func (h *holder) podGracePeriod() time.Duration {
	return max(h.settings.grace, minGracePeriod)
}

// isStopping returns whether the last signal can be the stop signal. If the container has outlived
// the grace period, the signal meant something else, such as a reload.
func (h *holder) isStopping() bool {
	return h.lastSignal != 0 && time.Since(h.lastSignalTime) < h.podGracePeriod()
}

// endOfGrace returns until when the remaining processes can run after the time limit or the last
// signal. After a signal, that is shortly before the runtime's SIGKILL, which would replace the
// command's exit code with 137.
func (h *holder) endOfGrace() time.Time {
	if h.isOverLimit {
		return h.killTime
	}
	return earliest(h.killTime, h.lastSignalTime.Add(beforeEndOf(h.settings.grace)))
}

// beforeEndOf returns the part of a grace period that leaves time to act before the runtime does.
func beforeEndOf(grace time.Duration) time.Duration {
	return grace - min(grace/10, time.Second)
}

// waitForStop passes the stop signal on to the remaining processes, and waits for them. It returns
// whether one of them had an output open. Only the client knows whether the signal meant a stop.
func (h *holder) waitForStop() (isOutputCut bool) {
	if !h.reap() {
		return false
	}
	isOutputCut = takeSample(h.pid).hasWriters()
	if h.isOverLimit {
		signalDescendants(syscall.SIGTERM)
	} else {
		signalDescendants(h.lastSignal)
	}
	for h.reap() && !hasPassed(h.endOfGrace()) {
		h.handleEvent(earliest(h.limitTime, h.endOfGrace()))
		h.enforceLimit()
	}
	return isOutputCut
}

// killDescendants ensures that nothing runs or writes after the markers. It repeats the signal for
// processes that have created a group meanwhile.
func (h *holder) killDescendants() {
	deadline := time.Now().Add(timeouts.kill)
	for h.reap() && signalDescendants(syscall.SIGKILL) && !hasPassed(deadline) {
		h.handleEvent(time.Now().Add(minSampleInterval))
	}
}

// earliest returns the earlier of two deadlines. As in hasPassed, the zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

func hasPassed(deadline time.Time) bool {
	return !deadline.IsZero() && !time.Now().Before(deadline)
}
