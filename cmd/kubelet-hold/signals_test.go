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
	"fmt"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// idle makes a shell wait forever, and run its traps. The shell reports no killed child.
const idle = `while :; do sleep 0.05 >/dev/null & wait; done 2>/dev/null`

// tool prints its process ID, reports each SIGTERM, and exits after SIGUSR1.
const tool = `trap 'echo TERM' TERM; trap 'echo done; exit' USR1; echo $$; ` + idle

func TestSignalsAreForwarded(t *testing.T) {
	t.Parallel()
	var signals []syscall.Signal
	script := ""
	for sig := syscall.Signal(1); sig <= lastSignal; sig++ {
		switch sig {
		case syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGCHLD, syscall.SIGPROF, 32, 33, 34:
		default:
			signals = append(signals, sig)
			script += fmt.Sprintf("trap 'echo %d' %[1]d; ", sig)
		}
	}
	for _, terminal := range []bool{false, true} {
		c := startScript(t, options{terminal: terminal}, "", script+"echo ready; "+idle)
		c.expect(c.stdout, "ready\n")
		for _, sig := range signals {
			c.signal(sig)
			c.expect(c.stdout, strconv.Itoa(int(sig))+"\n")
		}
	}
}

func TestReservedSignalsAreForwarded(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGPROF, 34} {
		c := startScript(t, options{}, "", "echo ready; exec cat")
		c.expect(c.stdout, "ready\n")
		// A thread that is just starting could take the signal from the main thread.
		eventually(t, "all threads of the program sleep", func() bool {
			threads, _ := readDirectory(process{pid: c.process.Pid}.path("task"))
			for _, thread := range threads {
				if p, _ := parseStat(procFile(c.process.Pid, "task/"+thread+"/stat")); p.state != 'S' {
					return false
				}
			}
			return true
		})
		c.signal(sig)
		c.expectExit(128+int(sig), "", "")
	}
}

func TestStop(t *testing.T) {
	t.Parallel()
	// Each script runs the tool as $0.
	for name, tc := range map[string]struct {
		script string
		// signals is how often the tool gets SIGTERM.
		signals int
		code    int
		// stderr has the marker for a tool that outlives the command.
		stderr string
	}{
		"entrypoint that forwards and waits": {script: `trap 'kill $!; wait $!; exit 7' TERM; sh -c "$0" & echo armed >&2; wait`, signals: 1, code: 7},
		"shell that exits at once":           {script: `echo armed >&2; sh -c "$0"; echo next`, signals: 1, code: 143, stderr: cutMarker},
		"tool in another session":            {script: `echo armed >&2; setsid sh -c "$0"; echo next`, signals: 1, code: 143, stderr: cutMarker},
		// These two are the price of signaling the command alone first.
		"entrypoint that forwards and exits": {script: `trap 'kill $!; read x <&3; exit 7' TERM; sh -c "$0" & echo armed >&2; wait`, signals: 2, code: 7, stderr: cutMarker},
		"shell with a trap":                  {script: `trap 'exit 7' TERM; echo armed >&2; sh -c "$0"`, signals: 0, code: 7},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startScript(t, options{short: "idleDaemon"}, "exit=true", tc.script, tool)
			pid := c.readPID()
			c.expect(c.stderr, "armed\n")
			c.signal(syscall.SIGTERM)
			for range tc.signals {
				c.expect(c.stdout, "TERM\n")
				c.proceed()
			}
			c.expectRunning()
			must(t, syscall.Kill(pid, syscall.SIGUSR1))
			c.expectExit(tc.code, "done\n", tc.stderr)
		})
	}
}

func TestLaterSignalsReachTheRemainingProcesses(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{}, "", `sh -c "$0"; echo next`, tool)
	c.readPID()
	c.signal(syscall.SIGTERM)
	c.expect(c.stdout, "TERM\n")
	c.signal(syscall.SIGUSR1)
	c.expectExit(143, "done\n", cutMarker)
}

func TestStopEndsWithTheGracePeriod(t *testing.T) {
	t.Parallel()
	// Under load, the grace period can be over before the command exits. Then idleDaemon applies.
	c := startScript(t, options{short: "idleDaemon"}, "grace=1", `(trap '' TERM; echo ready; exec cat /dev/fd/4); echo next`)
	c.expect(c.stdout, "ready\n")
	c.signal(syscall.SIGTERM)
	// The output ends only if the program has killed the process.
	c.wait(143)
}

func TestOwnGracePeriod(t *testing.T) {
	t.Parallel()
	// The output ends only if the program has killed all processes.
	t.Run("kills the command", func(t *testing.T) {
		c := startScript(t, options{}, "kill=1", `trap '' TERM; cat <&4 & echo ready; wait`)
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGTERM)
		c.wait(137)
	})
	t.Run("kills the remaining processes", func(t *testing.T) {
		c := startScript(t, options{}, "kill=1000", `(trap '' TERM; echo ready; exec cat <&4); echo next`)
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGTERM)
		c.wait(143)
	})
	t.Run("does not begin with a reload", func(t *testing.T) {
		c := startScript(t, options{}, "kill=1", `trap 'sleep 0.2; exit 3' HUP; echo ready; while :; do sleep 0.05; done`)
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGHUP)
		c.wait(3)
	})
}

func TestOldSignalIsNoStop(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{short: "idleDaemon"}, "grace=0", `cat /dev/fd/4 & trap 'sleep 2.1; exit 0' HUP; echo ready; wait`)
	c.expect(c.stdout, "ready\n")
	c.signal(syscall.SIGHUP)
	c.expectExit(0, "", cutMarker)
}

// The bystander shares the program's process group and its stdout.
func TestOtherProcessesAreIgnored(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*container){
		"stop": func(c *container) {
			c.signal(syscall.SIGTERM)
			c.expectCode(143)
		},
		"exit": func(c *container) {
			c.proceed()
			c.closeStdin()
			c.expect(c.stderr, endMarker)
			c.expectCode(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startScript(t, options{sys: &syscall.SysProcAttr{Setpgid: true}}, "", `(exec cat <&4 >/dev/null 2>&1) & echo ready; read x <&3`)
			c.expect(c.stdout, "ready\n")
			bystander := exec.CommandContext(t.Context(), "cat")
			bystander.Stdout = c.ends[stdout]
			bystander.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: c.process.Pid}
			input, err := bystander.StdinPipe()
			must(t, errors.Join(err, bystander.Start()))
			stop(c)
			must(t, errors.Join(input.Close(), bystander.Wait()))
		})
	}
}
