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
	// idleWriter and workingWriter limit the wait for processes that have an output open.
	idleWriter, workingWriter time.Duration
	// kill limits the wait for killed processes, which can be stuck in the kernel.
	kill time.Duration
	// stoppedClient limits the wait for the client while the container is being stopped.
	stoppedClient time.Duration
}{
	release:       5 * time.Minute,
	idleWriter:    2 * time.Second,
	workingWriter: 10 * time.Second,
	kill:          time.Second,
	stoppedClient: time.Second,
}

const (
	sampleInterval = 50 * time.Millisecond
	// minGracePeriod is the time that the kubelet gives any container between its signals.
	minGracePeriod = 2 * time.Second
)

// holder runs the command. Calls that can block on a stream run in other goroutines, so that the
// holder always reacts to signals.
type holder struct {
	command    command
	isTerminal bool
	signals    chan os.Signal
	childExits chan os.Signal

	settings settings
	// pid is the command's process ID, which is also the ID of its session.
	pid int
	// isRunning is true until the command has been reaped. Then code is its exit code.
	isRunning bool
	code      int
	// lastSignal is the last signal that was forwarded, or 0.
	lastSignal     syscall.Signal
	lastSignalTime time.Time
	// killTime is the end of the command's own grace period. It is zero until that period begins.
	killTime time.Time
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
		h.finish(false, message{stderr, errorMessage(err)})
		return h.code
	}
	h.pid, h.isRunning = pid, true

	h.waitForCommand()

	// Steps 5 and 6.
	var isOutputCut bool
	if h.isStopping() {
		isOutputCut = h.waitForStop()
	} else {
		isOutputCut = h.waitForOutput()
	}
	h.finish(isOutputCut)
	return h.code
}

// waitForRelease sets the settings, or returns the program's exit code.
func (h *holder) waitForRelease() (code int, isReleased bool) {
	done := make(chan error, 1)
	go func() {
		var err error
		h.settings, err = shakeHands(outputs(h.isTerminal))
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
			return exitNotReleased, err == nil
		case received := <-h.signals:
			if sig := received.(syscall.Signal); terminatesByDefault(sig) {
				return exitSignalBase + int(sig), false
			}
		case <-h.childExits:
			h.reap()
		case <-timeout:
			return exitNotReleased, false
		}
	}
}

// waitForCommand returns after the command has exited, or has outlived its own grace period.
func (h *holder) waitForCommand() {
	for h.isRunning && h.killTime.IsZero() {
		h.handleEvent(nil)
	}
	for h.isRunning && time.Now().Before(h.killTime) {
		h.handleEvent(time.After(time.Until(h.killTime)))
	}
	if h.isRunning {
		// If the signal fails, the runtime kills the command when this program exits.
		h.code = exitSignalBase + int(syscall.SIGKILL)
		h.killDescendants()
	}
}

// handleEvent forwards one signal, reaps children, or returns at the timeout.
func (h *holder) handleEvent(timeout <-chan time.Time) {
	select {
	case received := <-h.signals:
		h.lastSignal, h.lastSignalTime = received.(syscall.Signal), time.Now()
		if h.settings.kill > 0 && h.killTime.IsZero() && h.lastSignal != syscall.SIGHUP {
			h.killTime = h.lastSignalTime.Add(h.settings.kill)
		}
		if h.isRunning {
			// Without CAP_KILL, this fails if the command has changed its user.
			_ = syscall.Kill(h.pid, h.lastSignal)
		} else {
			signalDescendants(h.lastSignal)
		}
	case <-h.childExits:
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

// isStopping returns whether the last signal can be the stop signal. If the container has outlived
// the grace period, the signal meant something else, such as a reload.
func (h *holder) isStopping() bool {
	return h.lastSignal != 0 && time.Since(h.lastSignalTime) < max(h.settings.grace, minGracePeriod)
}

// graceLeft returns how long the remaining processes can still run after the last signal. The time
// ends shortly before the runtime's SIGKILL, which would replace the command's exit code with 137.
func (h *holder) graceLeft() time.Duration {
	margin := min(h.settings.grace/10, time.Second)
	left := h.settings.grace - margin - time.Since(h.lastSignalTime)
	if h.killTime.IsZero() {
		return left
	}
	return min(left, time.Until(h.killTime))
}

// waitForStop passes the stop signal on to the remaining processes, and waits for them. It returns
// whether one of them had an output open. Only the client knows whether the signal meant a stop.
func (h *holder) waitForStop() (isOutputCut bool) {
	if !h.reap() {
		return false
	}
	isOutputCut = takeSample(h.pid).hasWriter
	signalDescendants(h.lastSignal)
	for h.reap() && h.graceLeft() > 0 {
		h.handleEvent(time.After(h.graceLeft()))
	}
	h.killDescendants()
	return isOutputCut
}

// waitForOutput waits for the remaining processes that have an output open, and returns whether the
// client must be told that it has signaled or killed them.
func (h *holder) waitForOutput() (isOutputCut bool) {
	var wait outputWait
	began := time.Now()
	for sampled := began; h.reap(); h.handleEvent(time.After(sampleInterval)) {
		s := takeSample(h.pid)
		if !s.hasWriter {
			// Reading /proc is not atomic, and misses a process whose parent exits meanwhile.
			if s = takeSample(h.pid); !s.hasWriter {
				break
			}
		}
		isSignaled := h.lastSignalTime.After(began)
		// A slow reader must not delay a stop.
		s.isOutputFull = s.isOutputFull && !isSignaled
		now := time.Now()
		wait, sampled = wait.after(s, now.Sub(sampled)), now
		if wait.hasTimedOut() || (isSignaled && h.graceLeft() <= 0) {
			h.killDescendants()
			return true
		}
	}
	// A signal can have ended a writer early.
	return h.lastSignalTime.After(began)
}

// killDescendants ensures that no output follows the markers. It repeats the signal for processes
// that have created a group meanwhile.
func (h *holder) killDescendants() {
	deadline := time.Now().Add(timeouts.kill)
	for h.reap() && signalDescendants(syscall.SIGKILL) && time.Now().Before(deadline) {
		h.handleEvent(time.After(sampleInterval))
	}
}

// finish writes the given messages and the markers, and discards the input.
func (h *holder) finish(isOutputCut bool, messages ...message) {
	trailer, discardsInput := markers(h.settings, outcome{
		code:               h.code,
		hasForwardedSignal: h.lastSignal != 0,
		isOutputCut:        isOutputCut,
		needsStatus:        h.code != 0 && needsStatus("/"),
	}, h.isTerminal)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for _, m := range append(messages, trailer...) {
			// The other output can still have a reader.
			_ = write(m.fd, m.text)
		}
		if discardsInput {
			discardInput()
		}
	}()

	var timeout <-chan time.Time
	if h.isStopping() {
		timeout = time.After(timeouts.stoppedClient)
	}
	for {
		select {
		case <-h.signals:
			if timeout == nil {
				timeout = time.After(timeouts.stoppedClient)
			}
		case <-h.childExits:
			h.reap()
		case <-timeout:
			return
		case <-done:
			return
		}
	}
}
