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
	"strings"
	"syscall"
	"testing"
)

func TestOnlyTheReleaseLineStartsTheCommand(t *testing.T) {
	t.Parallel()
	c := start(t, options{}, "cat")
	c.send("\n")
	c.expectOnEach(acknowledgment)
	for _, tc := range loadReleaseLines(t) {
		if !tc.Releases && tc.Line != "" {
			c.send(tc.Line + "\n")
		}
	}
	// Neither the beginning nor the end of a long line counts as a line.
	line := "marker=" + testMarker + " stdin=true"
	c.send(line + " pad=" + strings.Repeat("x", 4096) + " " + line + "\n\n")
	c.expectOnEach(acknowledgment)

	c.send(line + "\n\ninput\x00")
	c.closeStdin()
	c.expectExit(0, startOfOutput+"\ninput\x00", startOfOutput+endMarker)
}

func TestExitWithoutARelease(t *testing.T) {
	t.Parallel()
	t.Run("end of stdin", func(t *testing.T) {
		c := start(t, options{}, "echo", "started")
		c.send("marker=" + testMarker)
		c.closeStdin()
		c.expectExit(125, "", "")
	})
	t.Run("timeout", func(t *testing.T) {
		start(t, options{short: "release"}, "echo", "started").expectExit(125, "", "")
	})
	for _, sig := range []syscall.Signal{syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGTERM, 37} {
		t.Run(sig.String(), func(t *testing.T) {
			c := start(t, options{}, "echo", "started")
			c.send("\n")
			c.expectOnEach(acknowledgment)
			c.signal(syscall.SIGWINCH)
			c.signal(syscall.SIGTSTP)
			c.send("\n")
			c.expectOnEach(acknowledgment)
			c.signal(sig)
			c.expectExit(128+int(sig), "", "")
		})
	}
}

func TestCommandWithoutInputWaitsForTheClient(t *testing.T) {
	t.Parallel()
	for name, finishInput := range map[string]func(*container){
		"end of stdin":  (*container).closeStdin,
		"one more line": func(c *container) { c.send("go\n") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, options{}, "readlink", "/proc/self/fd/0")
			c.release("stdin=false exit=true")
			c.expectRunning()
			finishInput(c)
			c.expectExit(0, "/dev/null\n", zeroMarker)
		})
	}
}
