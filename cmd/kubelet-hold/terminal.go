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

	"golang.org/x/sys/unix"
)

func isTerminal(fd int) bool {
	_, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	return err == nil
}

// giveUpTerminal detaches the terminal from the program's session. Without CAP_SYS_ADMIN, the
// command can acquire only a terminal that belongs to no session.
//
// The kernel then sends SIGHUP and SIGCONT to the program, and discards both if they are ignored.
// SIGCONT is ignored by default. The later subscription restores SIGHUP, also for the command.
func giveUpTerminal() {
	// Only the leader can detach the session. Any other process would just lose its own access.
	if session, _ := unix.Getsid(0); session != os.Getpid() {
		return
	}
	signal.Ignore(syscall.SIGHUP)
	// If the call fails, sessionAttributes has a fallback.
	_ = unix.IoctlSetInt(stdout, unix.TIOCNOTTY, 0)
}

// sessionAttributes returns the ways to start the command, in order of preference.
func sessionAttributes(isTerminal bool) []*syscall.SysProcAttr {
	ownSession := &syscall.SysProcAttr{Setsid: true}
	if !isTerminal {
		return []*syscall.SysProcAttr{ownSession}
	}
	return []*syscall.SysProcAttr{
		{Setsid: true, Setctty: true, Ctty: stdout},
		// If the program's session still has the terminal, Ctrl-C works in a foreground group. That
		// is only a fallback, because Ctrl-Z suspends such a group, and nothing resumes it.
		{Foreground: true, Ctty: stdout},
		// Without job control, the command can still read and write.
		ownSession,
	}
}
