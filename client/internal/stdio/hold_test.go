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

package stdio

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/utils/ptr"
)

func heldCommand(t *testing.T, holder holderCommand, gracePeriod time.Duration, command ...string) *exec.Cmd {
	t.Helper()
	for i := range command {
		command[i] = strings.ReplaceAll(command[i], "$", "$$")
	}
	settings := Settings{GracePeriod: gracePeriod}
	cmd := holder.executor(t, &v1.Container{Command: command}, settings).command(t.Context())
	cmd.Stdin = strings.NewReader(releaseLine(settings))
	return cmd
}

func releaseLine(settings Settings) string {
	return settings.releaseLine(strings.Repeat("m", markerLength)) + "\n"
}

// startReleased returns after the command has printed its first line. Like a runtime, wait kills
// the remaining processes after the main process has exited.
func startReleased(t *testing.T, cmd *exec.Cmd) (wait func() int) {
	t.Helper()
	stdout, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(stdout)
	for _, want := range []string{"\x02\n", "ready\n"} {
		if line, err := lines.ReadString('\n'); line != want {
			t.Fatalf("got the line %q and error %v, want %q", line, err, want)
		}
	}
	return func() int {
		_ = cmd.Wait()
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		return cmd.ProcessState.ExitCode()
	}
}

// An image can name any signal as its STOPSIGNAL. systemd uses 37.
func TestHoldForwardsSignals(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGALRM, syscall.SIGPWR, syscall.SIGWINCH, 37, 64} {
			cmd := heldCommand(t, holder, time.Minute, "sh", "-c", fmt.Sprintf("trap 'exit 7' %d; sleep 0.5; echo ready; while :; do sleep 0.1; done", signal))
			wait := startReleased(t, cmd)
			if err := cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			if code := wait(); code != 7 {
				t.Errorf("signal %d: got exit code %d, want 7", signal, code)
			}
		}
	})
}

func TestHoldGivesTheProcessGroupItsGracePeriod(t *testing.T) {
	// The shell that runs the tool exits at once.
	const tool = `sh -c 'trap "sleep 1; rm $0; exit" TERM; sleep 0.5; echo ready; while :; do sleep 0.1; done' "$0"; echo next`
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		// timeout creates a process group.
		for _, prefix := range [][]string{nil, {"timeout", "1h"}} {
			lock := filepath.Join(t.TempDir(), "lock")
			cmd := heldCommand(t, holder, time.Minute, append(prefix, "sh", "-c", tool, lock)...)
			wait := startReleased(t, cmd)
			if err := errors.Join(os.WriteFile(lock, nil, 0o600), cmd.Process.Signal(syscall.SIGTERM)); err != nil {
				t.Fatal(err)
			}
			code := wait()
			if _, err := os.Stat(lock); code != 143 || !os.IsNotExist(err) {
				t.Errorf("prefix %q: got exit code %d and error %v, want 143 and no lock", prefix, code, err)
			}
		}
	})
}

// Many tools abort their cleanup on a second signal.
func TestHoldSignalsAToolBelowAForwarderOnce(t *testing.T) {
	const (
		tool      = `trap 'n=$((n + 1))' TERM; sleep 0.5; echo ready; until [ "$n" ]; do sleep 0.1; done; sleep 1; exit $((10 + n))`
		forwarder = `trap 'sleep 0.5; kill $tool' TERM; sh -c "$0" & tool=$!; wait $tool; wait $tool`
	)
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		cmd := heldCommand(t, holder, time.Minute, "sh", "-c", forwarder, tool)
		wait := startReleased(t, cmd)
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if code := wait(); code != 11 {
			t.Errorf("got exit code %d, want 11, for one signal", code)
		}
	})
}

func TestScriptExitsIfTrIsGone(t *testing.T) {
	forEachShell(t, func(t *testing.T, holder holderCommand) {
		settings := Settings{Stdin: true, GracePeriod: time.Minute}
		executor := holder.executor(t, &v1.Container{Command: []string{"sh", "-c", "exit 3"}}, settings)
		executor.container.Command[2] = strings.Replace(executor.container.Command[2], "tr a a", "missing a a", 1)
		cmd := executor.command(t.Context())
		cmd.Stdin = strings.NewReader(releaseLine(settings))
		if err := cmd.Run(); cmd.ProcessState.ExitCode() != 3 {
			t.Errorf("got error %v, want exit code 3", err)
		}
	})
}

func TestHoldDoesNotWaitForeverForBackgroundProcesses(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		for script, gracePeriod := range map[string]time.Duration{
			"sleep 3600 & echo ready": time.Hour,
			// No kubelet follows this signal with SIGKILL.
			"trap '' TERM; sleep 3600 & sleep 0.5; echo ready; kill 0": time.Second,
		} {
			if code := startReleased(t, heldCommand(t, holder, gracePeriod, "sh", "-c", script))(); code != 0 {
				t.Errorf("%s: got exit code %d", script, code)
			}
		}
	})
}

func TestHoldSignalsNoForeignProcessGroup(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		leader := exec.CommandContext(t.Context(), "sleep", "3600")
		leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := leader.Start(); err != nil {
			t.Fatal(err)
		}
		cmd := heldCommand(t, holder, time.Minute, "sh", "-c", "sleep 0.5; echo ready; exec sleep 3600")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: leader.Process.Pid}
		wait := startReleased(t, cmd)
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		code := wait()
		_ = errors.Join(leader.Process.Kill(), leader.Wait())
		if signal := leader.ProcessState.Sys().(syscall.WaitStatus).Signal(); code != 143 || signal != syscall.SIGKILL {
			t.Errorf("got exit code %d, and the other process got the signal %v", code, signal)
		}
	})
}

func TestHoldExitsWithoutARelease(t *testing.T) {
	forEachShell(t, func(t *testing.T, holder holderCommand) {
		cmd := heldCommand(t, holder, time.Minute, "echo", "started")
		cmd.Stdin = nil
		for i := range cmd.Args {
			cmd.Args[i] = strings.Replace(cmd.Args[i], "_timeout=300", "_timeout=1", 1)
		}
		// The input stays open.
		if _, err := cmd.StdinPipe(); err != nil {
			t.Fatal(err)
		}
		if output, err := cmd.Output(); cmd.ProcessState.ExitCode() != 125 || len(output) > 0 {
			t.Errorf("got the output %q and error %v, want only exit code 125", output, err)
		}
	})
}

// An early exit would reset the connection, and lose the output of a slow reader.
func TestHoldWaitsForTheEndOfNonblockingInput(t *testing.T) {
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		settings := Settings{Stdin: true, GracePeriod: time.Minute}
		cmd := holder.executor(t, &v1.Container{Command: []string{"/bin/dd", "iflag=nonblock", "count=0"}}, settings).command(t.Context())
		stdin, err := cmd.StdinPipe()
		if err := errors.Join(err, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		defer time.AfterFunc(2*time.Second, func() { _ = stdin.Close() }).Stop()
		_, err = io.WriteString(stdin, releaseLine(settings))
		if err := errors.Join(err, cmd.Wait()); err != nil || time.Since(began) < 2*time.Second {
			t.Errorf("got error %v after %v, want a success after the end of the input", err, time.Since(began))
		}
	})
}

func TestHoldIgnoresVariablesThatConfigureAShell(t *testing.T) {
	variables := []string{
		"TMOUT=1", "FUNCNEST=1", "GLOBIGNORE=*", "EXECIGNORE=*", "BASH_COMPAT=31", "POSIXLY_CORRECT=1", "CDPATH=/", "ENV=/missing", "IFS=1 2",
		"SHELLOPTS=allexport:errexit:keyword:monitor:noclobber:noglob:nounset:pipefail:verbose:xtrace", "BASHOPTS=extglob:failglob:nocasematch:xpg_echo",
		"BASH_FUNC_read%%=() { return 1; }", "BASH_FUNC_command%%=() { return 1; }", "BASH_FUNC_printf%%=() { :; }", "BASH_FUNC_[%%=() { :; }",
	}
	forEachHolder(t, func(t *testing.T, holder holderCommand) {
		// The command outlasts TMOUT.
		settings := Settings{ReportExit: true, GracePeriod: time.Minute}
		executor := holder.executor(t, &v1.Container{Command: []string{"awk", `BEGIN { system("/bin/sleep 2"); for (name in ENVIRON) print name "=" ENVIRON[name] }`}}, settings)
		executor.env = variables
		var out bytes.Buffer
		report, err := stream(t.Context(), executor, settings, remotecommand.StreamOptions{Stdout: &out, Stderr: io.Discard})
		if code := ptr.Deref(report.ExitCode, -1); err != nil || code != 0 {
			t.Errorf("got error %v and the exit code %d", err, code)
		}
		for _, variable := range variables {
			if !strings.Contains("\n"+out.String(), "\n"+variable+"\n") {
				t.Errorf("the command lacks %s", variable)
			}
		}
		if strings.Contains("\n"+out.String(), "\n_") {
			t.Errorf("the command has variables of the shell:\n%s", &out)
		}
	})
}
