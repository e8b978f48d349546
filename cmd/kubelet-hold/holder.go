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
	"os"
	"syscall"
	"time"
)

// timeouts is a variable so that tests can change it.
var timeouts = struct {
	// release ends the container of a client that was killed before the release.
	release time.Duration
	// idleDaemon, workingDaemon and idleFilter limit the wait for processes that have an output open.
	idleDaemon, workingDaemon, idleFilter time.Duration
	// reportedFilter is the wait for filters after which the client is told about it.
	reportedFilter time.Duration
	// kill limits the wait for killed processes, which can be stuck in the kernel.
	kill time.Duration
	// stoppedClient limits the wait for the client while the container is being stopped.
	stoppedClient time.Duration
	// silentClient replaces stoppedClient for a relay, and counts from the client's last frame.
	silentClient time.Duration
}{
	release:        5 * time.Minute,
	idleDaemon:     2 * time.Second,
	workingDaemon:  10 * time.Second,
	idleFilter:     time.Minute,
	reportedFilter: 10 * time.Second,
	kill:           time.Second,
	stoppedClient:  time.Second,
	silentClient:   5 * time.Second,
}

// holder runs the command. Calls that can block on a stream run in other goroutines, so that the
// holder always reacts to signals.
type holder struct {
	command    command
	isTerminal bool
	signals    chan os.Signal
	childExits chan os.Signal

	settings settings
	// relay is nil if the command uses the container's streams directly.
	relay *relay
	// pid is the command's process ID, which is also the ID of its session.
	pid int
	// isRunning is true until the command has been reaped. Then code is its exit code.
	isRunning bool
	code      int
	// lastSignal is the last signal that the program has received, or 0.
	lastSignal     syscall.Signal
	lastSignalTime time.Time
	// limitTime is when the time limit passes. It is zero without a limit, and afterward.
	limitTime time.Time
	// killTime is the end of the grace period that the program enforces. It is zero until that period
	// begins.
	killTime time.Time
	// isStopped is true if a stop signal has preceded the end of the command and its filters.
	// isOverLimit is true if the time limit has.
	isStopped, isOverLimit bool
	// sent is closed after all messages so far have been written. It is nil before the first one.
	sent chan struct{}
}

// run follows the protocol in the package comment, and returns the program's exit code.
func (h *holder) run() int {
	// Steps 1 to 4.
	if code, isReleased := h.waitForRelease(); !isReleased {
		return code
	}
	pid, err := h.command.start(h.settings.stdin, h.isTerminal)
	if err != nil {
		h.code = err.code
		h.send(message{stderr, errorMessage(err)})
		return h.finish(false)
	}
	h.pid, h.isRunning = pid, true
	if h.settings.limit > 0 {
		h.limitTime = time.Now().Add(h.settings.limit)
	}

	h.waitForCommand()

	// Steps 5 to 7.
	var isOutputCut bool
	if h.stopsRemainingProcesses() {
		isOutputCut = h.waitForStop()
	} else {
		isOutputCut = h.waitForOutput()
	}
	h.killDescendants()
	return h.finish(isOutputCut)
}

// waitForRelease sets the settings, or returns the program's exit code.
func (h *holder) waitForRelease() (code int, isReleased bool) {
	done := make(chan error, 1)
	go func() {
		var err error
		h.settings, h.relay, err = shakeHands(h.isTerminal)
		done <- err
	}()
	timeout := time.After(timeouts.release)
	for {
		select {
		case err := <-done:
			// A failed write also raises SIGPIPE. The result must not depend on which comes first.
			if errors.Is(err, syscall.EPIPE) {
				return exitSignalBase + int(syscall.SIGPIPE), false
			}
			return exitFailed, err == nil
		case received := <-h.signals:
			if sig := received.(syscall.Signal); terminatesByDefault(sig) {
				return exitSignalBase + int(sig), false
			}
		case <-h.childExits:
			h.reap()
		case <-timeout:
			return exitFailed, false
		}
	}
}

// waitForCommand returns after the command has exited, or has outlived its grace period.
func (h *holder) waitForCommand() {
	for h.isRunning && !hasPassed(h.killTime) {
		h.handleEvent(earliest(h.limitTime, h.killTime))
		h.enforceLimit()
	}
	if h.isRunning {
		// If the signal fails, the runtime kills the command when this program exits.
		h.code = exitSignalBase + int(syscall.SIGKILL)
		h.killDescendants()
	}
}

// handleEvent handles one signal, reaps children, or returns at the deadline unless that is zero.
func (h *holder) handleEvent(deadline time.Time) {
	var timeout <-chan time.Time
	if !deadline.IsZero() {
		timeout = time.After(time.Until(deadline))
	}
	select {
	case received := <-h.signals:
		h.handleSignal(received)
	case <-h.childExits:
		// A stop can signal all processes of the container at once. The command's exit must not hide it.
		for range len(h.signals) {
			h.handleSignal(<-h.signals)
		}
		h.reap()
	case <-timeout:
	}
}

// reap collects all children that have exited, and returns whether any child remains.
func (h *holder) reap() bool {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if pid <= 0 {
			return !errors.Is(err, syscall.ECHILD)
		}
		if h.isRunning && pid == h.pid {
			h.isRunning, h.code = false, status.ExitStatus()
			if status.Signaled() {
				h.code = exitSignalBase + int(status.Signal())
			}
		}
	}
}

// send writes the messages after all earlier ones, without waiting for the reader.
func (h *holder) send(messages ...message) {
	earlier, sent := h.sent, make(chan struct{})
	h.sent = sent
	go func() {
		defer close(sent)
		if earlier != nil {
			<-earlier
		}
		for _, m := range messages {
			// The other output can still have a reader.
			_ = write(m.fd, m.text)
		}
	}()
}

// report sends a marker that the client knows only if it has requested reports.
func (h *holder) report(value string) {
	if h.settings.report {
		h.send(h.settings.markerMessage(stderr, value))
	}
}

// finish writes the last markers, waits for the client, and returns the program's exit code.
func (h *holder) finish(isOutputCut bool) int {
	trailer, discardsInput := markers(h.settings, outcome{
		code:        h.code,
		isSignaled:  h.lastSignal != 0,
		isOverLimit: h.isOverLimit,
		isOutputCut: isOutputCut,
		needsStatus: h.code != 0 && needsStatus("/"),
	}, h.isTerminal)
	h.send(trailer...)

	sent, done := h.sent, make(chan struct{})
	go func() {
		defer close(done)
		<-sent
		if h.relay != nil {
			h.relay.end()
		} else if discardsInput {
			discardInput()
		}
	}()

	// If the program may not kill a process, only its own exit enforces the limit.
	mustExit := h.isOverLimit && h.reap()
	var stopTime time.Time
	// After a signal that may have meant a reload, a relay's client can still return.
	isStopping := h.isStopping() && (h.relay == nil || isStopSignal(h.lastSignal))
	if isStopping || mustExit {
		stopTime = time.Now()
	}
	for {
		var timeout <-chan time.Time
		if !stopTime.IsZero() {
			deadline := h.endOfClientWait(stopTime, mustExit)
			if hasPassed(deadline) {
				break
			}
			timeout = time.After(time.Until(deadline))
		}
		select {
		case <-done:
			return h.code
		case <-h.signals:
			if stopTime.IsZero() {
				stopTime = time.Now()
				h.lastSignalTime = stopTime
			}
		case <-h.childExits:
			h.reap()
		case <-timeout:
		}
	}
	select {
	case <-sent:
	default:
		// Without its marker, the client would take a stop for a success. A relay's client notices
		// that the end is missing.
		if h.relay == nil && h.code == 0 && (h.isStopped || h.isOverLimit) {
			return exitFailed
		}
	}
	return h.code
}

// endOfClientWait returns until when finish waits for the client, in a container that has had to
// exit since stopTime.
func (h *holder) endOfClientWait(stopTime time.Time, mustExit bool) time.Time {
	end := stopTime.Add(timeouts.stoppedClient)
	if h.relay == nil || mustExit {
		return end
	}
	if h.endOfGrace().After(end) {
		end = h.endOfGrace()
	}
	return earliest(end, h.relay.endOfClientWait())
}
