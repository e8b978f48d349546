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
	// Each letter is one second: idle, CPU time, I/O, new process, runnable, full output, or no such
	// process. The wait must time out exactly at the last one.
	minute := strings.Repeat(".", 60)
	for r, timelines := range map[role][]string{
		roleDaemon: {
			"n..", "n.c..", "n.i..", "n.n..", "n.r..", "ncccccccccc", "nc.i.n.r.c.",
			"ffffffffffffffffffff..", "n.f.f..", "ncccccffffffffffccccc", "nccccccccc-ncccccccccc",
		},
		roleFilter: {"n" + minute, strings.Repeat("c", 3600) + minute, "n" + minute[1:] + "f" + minute},
	} {
		for _, timeline := range timelines {
			pid, use := 1, usage{}
			var wait outputWait
			for i, event := range timeline {
				switch event {
				case 'c':
					use.cpuTicks++
				case 'i':
					use.ioCounters += "1"
				case 'n':
					pid++
				}
				s := sample{isOutputFull: event == 'f'}
				a := activity{isRunning: event == 'r', usage: map[int]usage{pid: use}}
				switch {
				case r == roleFilter:
					s.filters = a
				case event != '-':
					s.daemons, s.others = []int{pid}, a
				}
				wait = wait.after(s, time.Second)
				if got := wait.haveDaemonsTimedOut() || wait.haveFiltersTimedOut(); got != (i == len(timeline)-1) {
					t.Errorf("%.80s: got %t after %d seconds", timeline, got, i+1)
				}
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

// daemonsTimeOut gives a daemon a short time, whether or not it works.
var daemonsTimeOut = options{short: "idleDaemon,workingDaemon"}

func TestFilterOutlivesTheCommand(t *testing.T) {
	t.Parallel()
	const filter = `{ echo ready; while kill -0 $$ 2>/dev/null; do sleep 0.01; done; read x <&3; cat; }`
	for name, redirection := range map[string]string{
		"pipe":       `exec > >(` + filter + `)`,
		"chain":      `exec > >(cat) 2>&1; exec > >(` + filter + `) 2>&1`,
		"named pipe": `mkfifo "$0"; ` + filter + ` <"$0" & exec >"$0"; rm "$0"`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, daemonsTimeOut, "bash", "-c", `echo $$; `+redirection+`; read x <&3; seq 100`, t.TempDir()+"/fifo")
			c.release("confirm=true exit=true report=true")
			c.closeStdin()
			pid := c.readPID()
			c.expect(c.stdout, "ready\n")
			c.proceed()
			waitUntilReaped(t, pid)
			c.expectRunning()
			c.proceed()
			c.expectExit(0, numbers(100)+endMarker, zeroMarker+endMarker)
		})
	}
}

func TestDaemonDoesNotKeepAFilterOpen(t *testing.T) {
	t.Parallel()
	for _, redirection := range []string{"", "2>&1"} {
		c := start(t, daemonsTimeOut, "bash", "-c", `exec > >(echo ready; sort -n; true) `+redirection+`; cat /dev/fd/4 & read x <&3; seq 100`)
		c.release("exit=true")
		c.closeStdin()
		c.expect(c.stdout, "ready\n")
		c.proceed()
		c.expectExit(0, numbers(100), cutMarker+zeroMarker+endMarker)
	}
}

func TestLongWaitForAFilterIsReported(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{"report=true": filterMarker, "": ""} {
		c := startScript(t, options{short: "reportedFilter"}, settings, `read x <&3 2>/dev/null | cat &`)
		c.closeStdin()
		c.expect(c.stderr, want)
		c.expectRunning()
		c.proceed()
		c.expectExit(0, "", endMarker)
	}
}

func TestIdleFilterFailsTheCommand(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{short: "idleFilter"}, "", `echo x | cat /dev/fd/4 &`)
	c.closeStdin()
	_, errOut := c.wait(125)
	if !strings.Contains(errOut, "exited with code 0") || !strings.HasSuffix(errOut, "redirect its stdout and stderr\n"+cutMarker+endMarker) {
		t.Errorf("got stderr %q", errOut)
	}
}

func TestSlowReaderLosesNoOutput(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{short: "idleDaemon"}, "", `seq 100000 & read x <&3`)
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
	c := startScript(t, options{short: "idleDaemon"}, "", `(until [ -e "$0" ]; do :; done; echo done) &`, flag)
	c.closeStdin()
	c.expectRunning()
	writeFile(t, flag, "", 0o600)
	c.expectExit(0, "done\n", endMarker)
}

func TestOutputIsCut(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ short, script string }{
		"idle with stdout":     {"idleDaemon", `cat /dev/fd/4 2>/dev/null &`},
		"idle with stderr":     {"idleDaemon", `cat /dev/fd/4 >/dev/null &`},
		"idle with another fd": {"idleDaemon", `cat /dev/fd/4 9>&1 >/dev/null 2>&1 &`},
		"grandchild":           {"idleDaemon", `(cat /dev/fd/4 & exec >/dev/null 2>&1; wait) &`},
		"another session":      {"idleDaemon", `setsid cat /dev/fd/4 &`},
		"working":              {"workingDaemon", `while :; do :; done &`},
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
	c := startScript(t, options{}, "", `cat /dev/fd/4 >/dev/null 2>&1 &`)
	c.closeStdin()
	c.expectExit(0, "", endMarker)

	// This one still has the terminal as its input.
	c = startScript(t, options{terminal: true}, "exit=true", `trap '' HUP; exec 5<&0; cat /dev/fd/4 <&5 5<&- >/dev/null 2>&1 &`)
	c.expect(c.stdout, zeroMarker)
	c.expectCode(0)
}

func TestProcessThatCannotBeInspected(t *testing.T) {
	t.Parallel()
	o := options{short: "idleDaemon"}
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
		c := startScript(t, options{}, "grace=0", `echo $$; trap '' TERM; cat /dev/fd/4 & exit 7`)
		waitUntilReaped(t, c.readPID())
		c.signal(syscall.SIGTERM)
		c.expectExit(7, "", cutMarker)
	})
	t.Run("waits neither for the grace period nor for the reader", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{short: "idleDaemon"}, "", `echo $$ >&2; trap '' TERM; yes & read x <&3; exit 7`)
		c.stdout = c.stderr
		pid := c.readPID()
		c.waitUntilStdoutIsFull()
		c.proceed()
		waitUntilReaped(t, pid)
		c.signal(syscall.SIGTERM)
		c.expectCode(7)
	})
}
