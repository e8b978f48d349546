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
	"syscall"
	"testing"
)

// withLimit is long enough for a shell to set its traps under load.
const withLimit = "limit=3000 exit=true report=true"

func TestStopIsReported(t *testing.T) {
	t.Parallel()
	for sig, want := range map[syscall.Signal]string{
		syscall.SIGTERM: stoppedMarker, syscall.SIGINT: stoppedMarker, syscall.SIGQUIT: stoppedMarker, syscall.SIGHUP: "", syscall.SIGWINCH: "",
	} {
		for settings, want := range map[string]string{"exit=true report=true": want, "exit=true": ""} {
			c := startScript(t, options{}, settings, `trap 'exit 0' TERM INT QUIT HUP WINCH; echo ready; `+idle)
			c.expect(c.stdout, "ready\n")
			c.signal(sig)
			// The shell can leave a sleep behind.
			if _, got := c.wait(0); got != want && got != want+cutMarker {
				t.Errorf("%v with %s: got stderr %q, want %q", sig, settings, got, want)
			}
		}
	}
}

func TestStopAfterTheCommandHasExited(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`: | (echo ready; exec cat /dev/fd/4) &`: stoppedMarker + cutMarker,
		`(echo ready; exec cat /dev/fd/4) &`:     cutMarker,
	} {
		c := startScript(t, options{}, "report=true", `echo $$; `+script)
		waitUntilReaped(t, c.readPID())
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGTERM)
		c.expectExit(0, "", want)
	}
}

// Any other signal can be a reload, after which the output must be complete or the stop reported.
func TestOtherSignalsAndFilters(t *testing.T) {
	t.Parallel()
	t.Run("before the exit", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "report=true grace=3600", `trap 'exit 0' USR1; : | (echo ready; read -r line <&3; echo complete) & wait`)
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGUSR1)
		c.expectRunning()
		c.proceed()
		c.expectExit(0, "complete\n", "")
	})
	t.Run("after the exit", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "report=true", `echo $$; : | (echo ready; exec cat /dev/fd/4) &`)
		waitUntilReaped(t, c.readPID())
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGUSR1)
		c.expectExit(0, "", stoppedMarker+cutMarker)
	})
	t.Run("with the command's own grace period", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "report=true kill=3000", `trap 'exit 0' USR1; : | (echo ready; exec cat /dev/fd/4) & wait`)
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGUSR1)
		c.expectExit(0, "", stoppedMarker+cutMarker)
	})
}

func TestStopWhoseMarkerIsLostIsNoSuccess(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{short: "stoppedClient"}, "report=true",
		`trap 'exit 0' TERM; dd if=/dev/zero bs=1 oflag=nonblock 3>&2 2>/dev/null >&3; echo ready; `+idle)
	c.expect(c.stdout, "ready\n")
	c.signal(syscall.SIGTERM)
	c.expectCode(125)
}

func TestTimeLimit(t *testing.T) {
	t.Parallel()
	t.Run("signals the command once", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `trap 'echo TERM' TERM; trap 'echo WINCH' WINCH; trap 'exit 0' USR1; echo $$; exec 2>/dev/null; while :; do sleep 0.05; done`)
		pid := c.readPID()
		c.expect(c.stdout, "TERM\n")
		c.expect(c.stderr, limitMarker)
		c.signal(syscall.SIGTERM)
		c.signal(syscall.SIGWINCH)
		c.expectRunning()
		must(t, syscall.Kill(pid, syscall.SIGUSR1))
		c.expectExit(0, "", "")
	})
	t.Run("sends no second stop signal", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `trap 'echo TERM' TERM; trap 'exit 0' USR1; echo $$; kill $PPID; exec 2>/dev/null; while :; do sleep 0.05; done`)
		pid := c.readPID()
		c.expect(c.stderr, stoppedMarker+limitMarker)
		c.expectRunning()
		must(t, syscall.Kill(pid, syscall.SIGUSR1))
		c.expectExit(0, "TERM\n", "")
	})
	t.Run("reaches the remaining processes", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `sh -c "$0"; echo next`, tool)
		pid := c.readPID()
		c.expect(c.stdout, "TERM\n")
		c.expectRunning()
		must(t, syscall.Kill(pid, syscall.SIGUSR1))
		c.closeStdin()
		c.expectExit(143, "done\n", limitMarker+cutMarker+endMarker)
	})
	for _, grace := range []string{"grace=0", "kill=1"} {
		t.Run("kills all processes without a client after "+grace, func(t *testing.T) {
			t.Parallel()
			c := startScript(t, options{}, withLimit+" "+grace, `trap '' TERM; setsid cat /dev/fd/4 >/dev/null 2>&1 & echo $!; wait`)
			waitUntilReaped(t, c.readPID())
			c.closeStdin()
			c.expectExit(137, "", limitMarker+endMarker)
		})
	}
	t.Run("stops a filter", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `: | cat /dev/fd/4 &`)
		c.closeStdin()
		c.expectExit(0, "", limitMarker+cutMarker+endMarker)
	})
	t.Run("kills a daemon, but leaves the result", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `cat /dev/fd/4 &`)
		c.closeStdin()
		c.expectExit(0, "", cutMarker+zeroMarker+endMarker)
	})
	t.Run("leaves nothing running while the client is away", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, "limit=3600000", `cat /dev/fd/4 >/dev/null 2>&1 & echo $!`)
		waitUntilReaped(t, c.readPID())
		c.closeStdin()
		c.expectExit(0, "", endMarker)
	})
	for name, filter := range map[string]string{"alone": "", "next to a filter": `; : | cat /dev/fd/4 &`} {
		t.Run("kills a daemon that keeps the output full, "+name, func(t *testing.T) {
			t.Parallel()
			c := startScript(t, options{}, withLimit, `(sh -c 'echo $$; exec yes' &)`+filter)
			waitUntilReaped(t, c.readPID())
		})
	}
	t.Run("counts the time in which a filter works next to a full output", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `: | sh -c 'echo $$; yes & while :; do sleep 0.01; done' &`)
		waitUntilReaped(t, c.readPID())
	})
	t.Run("does not count a slow reader after the exit", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, options{}, withLimit, `: | seq 100000 &`)
		c.closeStdin()
		// Each call takes three short timeouts, so these outlast the limit.
		for range 7 {
			c.expectRunning()
		}
		c.expect(c.stdout, numbers(100000))
		c.expectExit(0, "", zeroMarker+endMarker)
	})
}
