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
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestOutputWait(t *testing.T) {
	// Each letter is one second: idle, CPU time, I/O, new process, runnable, or full output. The
	// wait must time out exactly at the last one.
	for _, timeline := range []string{
		"..", ".c..", ".i..", ".n..", ".r..", "cccccccccc", "c.i.n.r.c.",
		"ffffffffffffffffffff..", ".f.f..", "cccccffffffffffccccc",
	} {
		pid, use := 1, usage{}
		wait := outputWait{previous: sample{usage: map[int]usage{pid: use}}}
		for i, event := range timeline {
			switch event {
			case 'c':
				use.cpuTicks++
			case 'i':
				use.ioCounters += "1"
			case 'n':
				pid++
			}
			wait = wait.after(sample{isRunning: event == 'r', isOutputFull: event == 'f', usage: map[int]usage{pid: use}}, time.Second)
			if got := wait.hasTimedOut(); got != (i == len(timeline)-1) {
				t.Errorf("%s: got %t after %d seconds", timeline, got, i+1)
			}
		}
	}
}

func numbers(count int) string {
	var lines strings.Builder
	for i := range count {
		fmt.Fprintln(&lines, i+1)
	}
	return lines.String()
}

func TestFilterOutlivesTheCommand(t *testing.T) {
	t.Parallel()
	c := start(t, options{}, "bash", "-c", `echo $$; exec > >(read x <&3; cat); seq 100`)
	c.release("confirm=true exit=true")
	c.closeStdin()
	waitUntilReaped(t, c.readPID())
	c.expectRunning()
	c.proceed()
	c.expectExit(0, numbers(100)+endMarker, zeroMarker+endMarker)
}

func TestSlowReaderLosesNoOutput(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{short: "idleWriter"}, "", `seq 100000 & read x <&3`)
	c.closeStdin()
	c.waitUntilStdoutIsFull()
	c.proceed()
	c.expectRunning()
	c.expect(c.stdout, numbers(100000))
	c.expectExit(0, "", endMarker)
}

func TestWorkingProcessOutlastsTheIdleTimeout(t *testing.T) {
	t.Parallel()
	flag := t.TempDir() + "/flag"
	c := startScript(t, options{short: "idleWriter"}, "", `(until [ -e "$0" ]; do :; done; echo done) &`, flag)
	c.closeStdin()
	c.expectRunning()
	writeFile(t, flag, "", 0o600)
	c.expectExit(0, "done\n", endMarker)
}

func TestOutputIsCut(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ short, script string }{
		"idle with stdout":     {"idleWriter", `cat <&4 2>/dev/null &`},
		"idle with stderr":     {"idleWriter", `cat <&4 >/dev/null &`},
		"idle with another fd": {"idleWriter", `cat <&4 9>&1 >/dev/null 2>&1 &`},
		"grandchild":           {"idleWriter", `(cat <&4 & exec >/dev/null 2>&1; wait) &`},
		"another session":      {"idleWriter", `setsid cat <&4 &`},
		"working":              {"workingWriter", `while :; do :; done &`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startScript(t, options{short: tc.short}, "exit=true", tc.script+` echo $!`)
			pid := c.readPID()
			c.expect(c.stderr, cutMarker+zeroMarker+endMarker)
			if p, exists := parseStat(procFile(pid, "stat")); exists && p.state != 'Z' && p.state != 'X' {
				t.Errorf("the process can write after the markers: %+v", p)
			}
			c.closeStdin()
			c.expectExit(0, "", "")
		})
	}
}

func TestProcessWithoutOutputIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{}, "", `cat <&4 >/dev/null 2>&1 &`)
	c.closeStdin()
	c.expectExit(0, "", endMarker)

	// This one still has the terminal as its input.
	c = startScript(t, options{terminal: true}, "exit=true", `trap '' HUP; exec 5<&0; cat /dev/fd/4 <&5 5<&- >/dev/null 2>&1 &`)
	c.expect(c.stdout, zeroMarker)
	c.expectCode(0)
}

func TestProcessThatCannotBeInspected(t *testing.T) {
	t.Parallel()
	o := options{short: "idleWriter"}
	if syscall.Geteuid() == 0 {
		o.wrapper = []string{"/usr/bin/setpriv", "--bounding-set=-sys_ptrace"}
	}
	c := startScript(t, o, "", `"$0" filter & read x <&3`, linkSelf(t, "undumpable"))
	c.expect(c.stdout, "ready\n")
	c.proceed()
	c.closeStdin()
	c.expectExit(0, "", cutMarker+endMarker)

	c = startScript(t, o, "", `setsid "$0" daemon & read x <&3`, linkSelf(t, "undumpable"))
	c.expect(c.stdout, "ready\n")
	c.proceed()
	c.closeStdin()
	c.expectExit(0, "", endMarker)
}

func TestStopDuringTheWaitForOutput(t *testing.T) {
	t.Parallel()
	t.Run("reaches the remaining processes", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "exit=true", `echo $$; (trap 'echo TERM; exit' TERM; echo ready; `+idle+`) & exit 7`)
		waitUntilReaped(t, c.readPID())
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGTERM)
		c.expectExit(7, "TERM\n", cutMarker)
	})
	t.Run("ends with the grace period", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "grace=0", `echo $$; trap '' TERM; cat <&4 & exit 7`)
		waitUntilReaped(t, c.readPID())
		c.signal(syscall.SIGTERM)
		c.expectExit(7, "", cutMarker)
	})
	t.Run("waits neither for the grace period nor for the reader", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{short: "idleWriter"}, "", `echo $$ >&2; trap '' TERM; yes & read x <&3; exit 7`)
		c.stdout = c.stderr
		pid := c.readPID()
		c.waitUntilStdoutIsFull()
		c.proceed()
		waitUntilReaped(t, pid)
		c.signal(syscall.SIGTERM)
		c.expectCode(7)
	})
}
