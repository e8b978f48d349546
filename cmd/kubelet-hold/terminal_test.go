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
	"fmt"
	"syscall"
	"testing"
)

// withoutCapabilities keeps root from stealing the terminal, as in a container.
func withoutCapabilities() []string {
	if syscall.Geteuid() != 0 {
		return nil
	}
	return []string{"/usr/bin/setpriv", "--bounding-set=-sys_admin"}
}

// showJob prints the shell's process ID, its session, and the terminal's foreground group.
const showJob = `cut -d ' ' -f 1,6,8 /proc/$$/stat`

func (c *container) readJob() (pid, session, foreground int) {
	c.t.Helper()
	_, err := fmt.Fscanln(c.stdout, &pid, &session, &foreground)
	must(c.t, err)
	return pid, session, foreground
}

func TestCommandOwnsTheTerminal(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{terminal: true, wrapper: withoutCapabilities()}, "exit=true confirm=true",
		`trap 'echo HUP' HUP; trap 'echo CONT' CONT; trap 'echo INT; exit 0' INT; `+showJob+`; read x </dev/tty; echo $x; `+idle)
	if pid, session, foreground := c.readJob(); session != pid || foreground != pid {
		t.Fatalf("process %d has the session %d and the foreground group %d", pid, session, foreground)
	}
	// Ctrl-Z does not suspend a session leader.
	c.send("\x1a")
	c.send("input\n")
	c.expect(c.stdout, "input\n")
	// The exit marker shows that the program has forwarded nothing.
	c.send("\x03")
	c.expectExit(0, "INT\n"+zeroMarker+endMarker, "")
}

// timeout creates a process group. Unless timeout leads the session, that group is in the
// background, and the shell freezes.
func TestInteractiveShellBelowTimeout(t *testing.T) {
	t.Parallel()
	o := options{terminal: true, wrapper: withoutCapabilities(), env: []string{"PATH=/usr/bin:/bin", "PS1=prompt"}}
	c := start(t, o, "timeout", "600", "sh")
	c.release("")
	c.expect(c.stdout, "prompt")
	c.send("echo $((6 * 7)); exit 7\n")
	c.expectExit(7, "42\n", "")
}

func TestTerminalWithoutInput(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{terminal: true}, "stdin=false", `readlink /proc/self/fd/0 >/dev/tty`)
	c.send("\n")
	c.expectExit(0, "/dev/null\n", "")
}

func TestTerminalThatCannotBeGivenUp(t *testing.T) {
	t.Parallel()
	// The shell stays the leader of the session.
	parent := []string{"/bin/sh", "-c", `"$@"; exit`, "sh"}
	c := startScript(t, options{terminal: true, wrapper: append(withoutCapabilities(), parent...)}, "", showJob+`; exec cat`)
	if pid, session, foreground := c.readJob(); session != c.process.Pid || foreground != pid {
		t.Fatalf("process %d has the session %d and the foreground group %d", pid, session, foreground)
	}
	c.send("input\n")
	c.expect(c.stdout, "input\n")
	c.send("\x03")
	c.expectExit(130, "", "")
}

func TestTerminalOfAnotherSession(t *testing.T) {
	t.Parallel()
	parent := []string{"/bin/sh", "-c", `setsid "$@"; exit`, "sh"}
	c := startScript(t, options{terminal: true, wrapper: append(withoutCapabilities(), parent...)}, "", `read x; echo $x`)
	c.send("input\n")
	c.expectExit(0, "input\n", "")
}
