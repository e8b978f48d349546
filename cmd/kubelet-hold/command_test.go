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
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestCommandGetsItsArgumentsAndEnvironment(t *testing.T) {
	t.Parallel()
	env := []string{
		"Z=1", "GOMAXPROCS=256", "a.b=\n\xff", "Z=2", "GOGC=off", "no value", "=no name", "", "GODEBUG=madvdontneed=1",
		"GOMAXPROCS=3", commandFDVariable + "=0", "EMPTY=",
	}
	if got := output(t, options{env: env}, "/bin/cat", "/proc/self/environ"); got != strings.Join(env, "\x00")+"\x00" {
		t.Errorf("got the environment %q, want %q", got, env)
	}
	if got := output(t, options{env: []string{}}, "/bin/cat", "/proc/self/environ"); got != "" {
		t.Errorf("got the environment %q, want none", got)
	}
	args := []string{"sh", "-c", "cat /proc/$$/cmdline; true", "", "--help", "a b\n\xff", ""}
	if got := output(t, options{}, args...); got != strings.Join(args, "\x00")+"\x00" {
		t.Errorf("got the arguments %q, want %q", got, args)
	}
}

func TestProgramHidesALargeCommand(t *testing.T) {
	t.Parallel()
	// The kernel's limit for one string is 32 pages, including the NUL.
	longest := "SECRET=" + strings.Repeat("x", 32*4096-len("SECRET=")-1)
	c := startScript(t, options{env: []string{"PATH=/usr/bin:/bin", "GOMAXPROCS=256", "GOMEMLIMIT=1GiB", "GOPATH=/go", longest}}, "",
		`echo $# ${#1} ${#SECRET}; exec cat`, slices.Repeat([]string{longest}, 9)...)
	c.expect(c.stdout, "8 131071 131064\n")
	if args := splitTerminated(procFile(c.process.Pid, "cmdline")); len(args) != 1 {
		t.Errorf("the program has the arguments %.20q", args)
	}
	env := splitTerminated(procFile(c.process.Pid, "environ"))
	for variable, want := range map[string]bool{"GOMAXPROCS=1": true, "GOMAXPROCS=256": false, "GOMEMLIMIT=1GiB": false, "GOPATH=/go": true, longest: true} {
		if slices.Contains(env, variable) != want {
			t.Errorf("%.30s: the program has the environment %.30q", variable, env)
		}
	}
	if name := procFile(c.process.Pid, "comm"); name != "kubelet-hold\n" {
		t.Errorf("the program has the name %q", name)
	}
}

func TestCommandRunsIfReexecutionFails(t *testing.T) {
	t.Parallel()
	o := options{wrapper: []string{"/bin/sh", "-c", `ulimit -f 0; exec "$@"`, "sh"}}
	if got := output(t, o, "sh", "-c", "cat /proc/$PPID/cmdline"); !strings.Contains(got, "$PPID") {
		t.Errorf("got the program's arguments %q, want those of the first execution", got)
	}
}

func TestCommandInheritsNothingFromTheProgram(t *testing.T) {
	t.Parallel()
	// The wrapper shows what the runtime passes, and then the command shows the same.
	const show = `ls /proc/self/fd; cat /proc/self/limits; umask; pwd; echo .`
	c := start(t, options{wrapper: []string{"/bin/sh", "-c", `ulimit -S -n 100; ` + show + `; exec "$@"`, "sh"}}, "sh", "-c", show)
	want, err := c.stdout.ReadString('.')
	must(t, err)
	c.expect(c.stdout, "\n")
	c.release("")
	c.closeStdin()
	c.expectExit(0, want+"\n", endMarker)
}

func TestCommandHasDefaultSignalHandling(t *testing.T) {
	t.Parallel()
	for _, terminal := range []bool{false, true} {
		c := start(t, options{terminal: terminal}, "grep", "-E", "^Sig(Blk|Ign)", "/proc/self/status")
		c.release("")
		var blocked, ignored uint64
		_, err := fmt.Fscanf(c.stdout, "SigBlk: %x\nSigIgn: %x\n", &blocked, &ignored)
		must(t, err)
		// The program passes on how the signals 32 to 34 were set up, and make ignores two of them.
		if ignored &^= 0b111 << 31; blocked != 0 || ignored != 0 {
			t.Errorf("terminal %t: the command blocks %x, and ignores %x", terminal, blocked, ignored)
		}
	}
}

func TestLookup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	elf := readFile("/bin/true")
	const machineOffset = 18
	for name, content := range map[string]string{
		"second/tool":       "#!/bin/sh\necho $0",
		"second/directory":  "#!/bin/sh\necho $0",
		"first/directory/x": "",
		"foreign":           elf[:machineOffset] + "\xff\xff" + elf[machineOffset+2:],
		"no-loader":         strings.Replace(elf, "/lib", "/nil", 1),
		"no-shebang":        "echo started",
		"no-interpreter":    "#! /missing/python -u\n",
		"crlf":              "#!/bin/sh\r\n",
	} {
		writeFile(t, dir+"/"+name, content, 0o700)
	}
	writeFile(t, dir+"/first/tool", "", 0o600)
	writeFile(t, dir+"/first/data", "", 0o600)
	searchPath := dir + "/first:" + dir + "/second"
	o := options{env: []string{"PATH=/bin", "PATH=" + searchPath}}

	for _, name := range []string{"tool", "directory"} {
		if got := output(t, o, name); got != dir+"/second/"+name+"\n" {
			t.Errorf("%s: got the output %q", name, got)
		}
	}
	for _, tc := range []struct {
		name  string
		code  int
		cause string
	}{
		{"true", 127, "executable file not found in $PATH (" + searchPath + ")"},
		{"", 127, "executable file not found in $PATH"},
		{"--help", 127, "executable file not found in $PATH"},
		{dir + "/missing", 127, "no such file or directory"},
		{dir + "/crlf/missing", 127, "not a directory"},
		{"data", 126, "permission denied"},
		{dir + "/first/data", 126, "permission denied"},
		{dir + "/first", 126, "is a directory"},
		{dir + "/foreign", 126, "exec format error (check that the image is built for the node's architecture)"},
		{dir + "/no-loader", 126, "no such file or directory (the file exists, but the image lacks its dynamic loader)"},
		{dir + "/no-shebang", 126, "exec format error (a script must begin with #!)"},
		{dir + "/no-interpreter", 126, `interpreter "/missing/python": no such file or directory`},
		{dir + "/crlf", 126, `interpreter "/bin/sh\r": no such file or directory`},
	} {
		c := start(t, o, tc.name)
		c.release("confirm=true")
		c.closeStdin()
		out, errOut := c.wait(tc.code)
		isExplained := strings.HasPrefix(errOut, "kubelet-hold: cannot run ") && strings.Contains(errOut, tc.name+`": `+tc.cause)
		if out != endMarker || !isExplained || !strings.HasSuffix(errOut, "\n"+endMarker) {
			t.Errorf("%q: got stdout %q and stderr %q, want the cause %q", tc.name, out, errOut, tc.cause)
		}
	}
}

func TestMayRunWithOverride(t *testing.T) {
	for mode, want := range map[os.FileMode]bool{0o700: true, 0o754: true, 0o644: false, 0o755: false} {
		path := t.TempDir() + "/tool"
		writeFile(t, path, "", mode)
		must(t, os.Chmod(path, mode))
		if got := mayRunWithOverride(path); got != want {
			t.Errorf("%v: got %t", mode, got)
		}
	}
}

func TestLookupRejectsRelativeDirectories(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFile(t, "tool", "", 0o700)
	for searchPath, want := range map[string]int{"": 127, ".": 126, "/missing:": 126} {
		if path, err := lookPath("tool", searchPath); err == nil || err.code != want {
			t.Errorf("PATH=%s: got %q and error %v, want exit code %d", searchPath, path, err, want)
		}
	}
	if _, err := lookPath("./tool", ""); err != nil {
		t.Error(err)
	}
}

func TestCommandLeadsItsOwnSession(t *testing.T) {
	t.Parallel()
	if p, _ := parseStat(output(t, options{}, "cat", "/proc/self/stat")); p.pid == 0 || p.session != p.pid {
		t.Errorf("got %+v", p)
	}
}

func TestOrphansAreReaped(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{}, "", `(cat <&4 & echo $!); exec cat`)
	daemon := c.readPID()
	eventually(t, "the program adopts the daemon", func() bool {
		p, _ := parseStat(procFile(daemon, "stat"))
		return p.parent == c.process.Pid
	})
	must(t, syscall.Kill(daemon, syscall.SIGTERM))
	waitUntilReaped(t, daemon)
	// The daemon's exit code is not the command's, and SIGCHLD does not count as forwarded.
	c.closeStdin()
	c.expectExit(0, "", endMarker)
}
