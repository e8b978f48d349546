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
	"errors"
	"maps"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// A filter can work for hours, and the samples count toward the container's CPU limit.
const (
	minSampleInterval = 50 * time.Millisecond
	maxSampleInterval = 500 * time.Millisecond
)

// waitForOutput waits for the filters and the daemons, and returns whether the client must be told
// that it has signaled or given up on any.
func (h *holder) waitForOutput() (isOutputCut bool) {
	began := time.Now()
	isSignaled := func() bool { return h.isOverLimit || h.lastSignalTime.After(began) }
	// Only the filters get more time for a slow reader.
	limitOfOthers := h.limitTime
	var wait outputWait
	hasReportedWait := false
	for sampled := began; h.reap(); h.handleEvent(time.Now().Add(wait.sampleInterval())) {
		s := takeSample(h.pid)
		if !s.hasWriters() {
			break
		}
		now := time.Now()
		elapsed := now.Sub(sampled)
		// A slow reader must not delay a stop.
		s.isOutputFull = s.isOutputFull && !isSignaled()
		areFiltersBlocked := s.isOutputFull && s.hasFilters() && s.filters.isIdleSince(wait.filters.previous)
		wait, sampled = wait.after(s, elapsed), now

		// The command has exited in time, so a slow reader must not change its result.
		if areFiltersBlocked && !h.limitTime.IsZero() {
			h.limitTime = h.limitTime.Add(elapsed)
		}
		h.enforceLimit()
		if hasPassed(limitOfOthers) && !h.isOverLimit {
			signalEach(slices.Collect(maps.Keys(s.others.usage)), syscall.SIGKILL)
			isOutputCut = isOutputCut || len(s.daemons) > 0
		}

		switch {
		case hasPassed(h.killTime), isSignaled() && hasPassed(h.endOfGrace()):
			if h.hasWorkLeft() {
				h.reportStop()
			}
			return true
		case wait.haveFiltersTimedOut():
			h.send(message{stderr, errorMessage(idleFilterError(h.code))})
			h.code = exitFailed
			return true
		case wait.haveDaemonsTimedOut() && !s.hasFilters():
			return true
		case wait.haveDaemonsTimedOut():
			// Spare the daemons' process groups, which usually have the filters too.
			signalEach(s.daemons, syscall.SIGKILL)
			isOutputCut = true
		}
		if wait.filters.total >= timeouts.reportedFilter && !hasReportedWait {
			hasReportedWait = true
			h.report(markerWaitsForFilters)
		}
	}
	// A signal can have ended a writer early.
	return isOutputCut || isSignaled()
}

func idleFilterError(code int) error {
	return errors.New("the command exited with code " + strconv.Itoa(code) + ", but a background process that reads from a pipe was killed, " +
		"because it had been idle for " + timeouts.idleFilter.String() + "; if that process is a daemon, redirect its stdout and stderr")
}

// outputWait decides how long the program waits for processes that have an output open.
type outputWait struct {
	filters, daemons stopwatch
}

// stopwatch measures the wait for the processes of one role.
type stopwatch struct {
	previous activity
	// idle is the time since the last sign of work.
	idle time.Duration
	// total is the time in which the reader kept up.
	total time.Duration
}

// after returns the state after a sample that follows the previous one by the given time.
func (w outputWait) after(s sample, elapsed time.Duration) outputWait {
	// Without processes, a stopwatch starts over. A filter that closes its input just before it exits
	// looks like a daemon, and must not find the time of earlier daemons used up.
	var next outputWait
	if s.hasFilters() {
		next.filters = w.filters.after(s.filters, s.isOutputFull, elapsed)
	}
	if len(s.daemons) > 0 {
		next.daemons = w.daemons.after(s.others, s.isOutputFull, elapsed)
	}
	return next
}

func (w stopwatch) after(a activity, isOutputFull bool, elapsed time.Duration) stopwatch {
	next := stopwatch{previous: a, total: w.total}
	// At the first sample, the processes can be newer than the elapsed time.
	if isOutputFull || w.previous.usage == nil {
		return next
	}
	next.total += elapsed
	if a.isIdleSince(w.previous) {
		next.idle = w.idle + elapsed
	}
	return next
}

func (w outputWait) haveFiltersTimedOut() bool {
	return w.filters.idle >= timeouts.idleFilter
}

func (w outputWait) haveDaemonsTimedOut() bool {
	return w.daemons.idle >= timeouts.idleDaemon || w.daemons.total >= timeouts.workingDaemon
}

func (w outputWait) sampleInterval() time.Duration {
	return min(max(w.filters.total/100, minSampleInterval), maxSampleInterval)
}
