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
)

func TestMarkers(t *testing.T) {
	for name, tc := range map[string]struct {
		settings   settings
		outcome    outcome
		isTerminal bool
		// want has the file descriptor and the suffix of each marker.
		want         string
		wantsDiscard bool
	}{
		"nothing":               {},
		"success":               {settings: settings{exit: true}, outcome: outcome{needsStatus: true}, want: "2:000"},
		"plain failure":         {settings: settings{exit: true}, outcome: outcome{code: 7}, want: "2:007"},
		"highest plain failure": {settings: settings{exit: true}, outcome: outcome{code: 127}, want: "2:127"},
		"killed":                {settings: settings{exit: true}, outcome: outcome{code: 128}},
		"explained by status":   {settings: settings{exit: true}, outcome: outcome{code: 1, needsStatus: true}},
		"input":                 {settings: settings{stdin: true}, want: "2:end", wantsDiscard: true},
		"input on a terminal":   {settings: settings{stdin: true}, isTerminal: true},
		"signaled":              {settings: settings{stdin: true, exit: true}, outcome: outcome{isSignaled: true}},
		"over the limit":        {settings: settings{stdin: true, exit: true}, outcome: outcome{isOverLimit: true}, want: "2:end", wantsDiscard: true},
		"confirm when signaled": {settings: settings{confirm: true}, outcome: outcome{isSignaled: true}, want: "1:end 2:end", wantsDiscard: true},
		"confirm on a terminal": {settings: settings{confirm: true}, isTerminal: true, want: "1:end"},
		"all": {
			settings: settings{stdin: true, confirm: true, exit: true}, outcome: outcome{isOutputCut: true},
			want: "2:cut 2:000 1:end 2:end", wantsDiscard: true,
		},
	} {
		tc.settings.marker = testMarker
		messages, discardsInput := markers(tc.settings, tc.outcome, tc.isTerminal)
		var got []string
		for _, m := range messages {
			got = append(got, fmt.Sprintf("%d:%s", m.fd, strings.TrimPrefix(m.text, "\x03"+testMarker)))
		}
		if strings.Join(got, " ") != tc.want || discardsInput != tc.wantsDiscard {
			t.Errorf("%s: got %q and %t, want %q and %t", name, got, discardsInput, tc.want, tc.wantsDiscard)
		}
	}
}

func TestNeedsStatus(t *testing.T) {
	const v1, v2, log = "sys/fs/cgroup/memory/memory.oom_control", "sys/fs/cgroup/memory.events", "dev/termination-log"
	for name, tc := range map[string]struct {
		files map[string]string
		want  bool
	}{
		"no cgroup":           {want: true},
		"cgroup v1":           {files: map[string]string{v1: "under_oom 0\noom_kill 0\n"}},
		"cgroup v2":           {files: map[string]string{v2: "oom 0\noom_kill 0\n", log: ""}},
		"OOM kill":            {files: map[string]string{v2: "oom_kill 1\noom_group_kill 0\n"}, want: true},
		"termination message": {files: map[string]string{v2: "oom_kill 0\n", log: "why"}, want: true},
	} {
		root := t.TempDir() + "/"
		for path, content := range tc.files {
			writeFile(t, root+path, content, 0o600)
		}
		if got := needsStatus(root); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}

func TestExitCode(t *testing.T) {
	t.Parallel()
	plainFailure := "\x03" + testMarker + "007"
	if needsStatus("/") {
		plainFailure = ""
	}
	for script, want := range map[string]struct {
		code   int
		marker string
	}{"exit 0": {0, zeroMarker}, "exit 7": {7, plainFailure}, "exit 255": {255, ""}, "kill -KILL $$": {137, ""}} {
		c := startScript(t, options{}, "exit=true", "printf out; printf err >&2; "+script)
		c.closeStdin()
		c.expectExit(want.code, "out", "err"+want.marker+endMarker)
	}
}

func TestInputIsDiscardedUntilItsEnd(t *testing.T) {
	t.Parallel()
	c := start(t, options{}, "dd", "iflag=nonblock", "count=0", "status=none")
	c.release("confirm=true")
	c.expectOnEach(endMarker)
	c.expectRunning()
	c.send(strings.Repeat("unread\n", 100_000))
	c.closeStdin()
	c.expectExit(0, "", "")
}

func TestMarkerWaitsForAFullNonblockingOutput(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{}, "stdin=false confirm=true", `read x <&3; dd if=/dev/zero bs=4096 oflag=nonblock 2>/dev/null; true`)
	c.proceed()
	c.closeStdin()
	c.expectRunning()
	_, err := c.stdout.ReadString('\x03')
	must(t, err)
	c.expectExit(0, endMarker[1:], endMarker)
}

func TestStopDoesNotWaitForTheClient(t *testing.T) {
	t.Parallel()
	o := options{short: "stoppedClient"}
	t.Run("signal while discarding input", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, o, "", "exit 7")
		c.expect(c.stderr, endMarker)
		c.expectRunning()
		c.signal(syscall.SIGTERM)
		c.expectCode(7)
	})
	t.Run("signal while a marker is blocked", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, o, "confirm=true", `echo $$; read x <&3; dd if=/dev/zero bs=4096 oflag=nonblock 2>/dev/null; exit 7`)
		pid := c.readPID()
		c.proceed()
		waitUntilReaped(t, pid)
		c.signal(syscall.SIGTERM)
		c.expectCode(7)
	})
	t.Run("signal while the command runs", func(t *testing.T) {
		t.Parallel()
		c := startScript(t, o, "confirm=true", "echo ready; exec cat")
		c.expect(c.stdout, "ready\n")
		c.signal(syscall.SIGTERM)
		c.expectCode(143)
	})
}
