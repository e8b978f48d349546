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
	"os/signal"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

const lastSignal = 64

// subscribeToSignals returns the signals to forward, and SIGCHLD. They have separate channels, so
// that many exits cannot displace a stop signal.
func subscribeToSignals(isPreemptionDisabled bool) (signals, childExits chan os.Signal) {
	var forwarded []os.Signal
	for sig := syscall.Signal(1); sig <= lastSignal; sig++ {
		isPreemption := sig == syscall.SIGURG && !isPreemptionDisabled
		if sig != syscall.SIGCHLD && !isPreemption {
			forwarded = append(forwarded, sig)
		}
	}
	signals = make(chan os.Signal, lastSignal)
	signal.Notify(signals, forwarded...)
	childExits = make(chan os.Signal, 1)
	signal.Notify(childExits, syscall.SIGCHLD)
	return signals, childExits
}

// relayReservedSignals delivers the signals that os/signal does not: SIGPROF, and 32 to 34, of
// which the last is SIGRTMIN. It must run on the main thread, because the kernel offers a signal to
// that thread first. It never returns.
func relayReservedSignals(signals chan<- os.Signal) {
	const setSize = 8
	// Leave all other signals to the other threads, so that they do not interrupt the wait.
	var all unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &all, nil)

	var reserved uint64
	for _, sig := range []syscall.Signal{syscall.SIGPROF, 32, 33, 34} {
		reserved |= 1 << (sig - 1)
	}
	for {
		// Package unix has no function for this call.
		sig, _, errno := unix.Syscall6(unix.SYS_RT_SIGTIMEDWAIT, uintptr(unsafe.Pointer(&reserved)), 0, 0, setSize, 0, 0)
		switch errno {
		case 0:
			signals <- syscall.Signal(sig)
		case syscall.EINTR:
		default:
			// A seccomp profile denies the call.
			select {}
		}
	}
}

// isStopSignal returns whether the signal means a stop, whatever the image's stop signal is.
func isStopSignal(sig syscall.Signal) bool {
	return sig == syscall.SIGTERM || sig == syscall.SIGINT || sig == syscall.SIGQUIT
}

// terminatesByDefault returns whether the signal terminates a process that does not handle it.
func terminatesByDefault(sig syscall.Signal) bool {
	switch sig {
	case syscall.SIGCHLD, syscall.SIGCONT, syscall.SIGURG, syscall.SIGWINCH,
		syscall.SIGSTOP, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU:
		return false
	}
	return true
}
