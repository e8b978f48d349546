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
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	testMarker    = "bcdfghjklmnpqrst"
	endMarker     = "\x03" + testMarker + "end"
	cutMarker     = "\x03" + testMarker + "cut"
	zeroMarker    = "\x03" + testMarker + "000"
	stoppedMarker = "\x03" + testMarker + "sig"
	limitMarker   = "\x03" + testMarker + "lim"
	filterMarker  = "\x03" + testMarker + "flt"

	// hangTimeout only turns a hang into a failure.
	hangTimeout = 2 * time.Minute
	// shortTimeout replaces the timeout that a test is about. All others never expire.
	shortTimeout = 200 * time.Millisecond
)

// TestMain makes the test binary act as the program, or as a command, depending on its name.
func TestMain(m *testing.M) {
	role, short, _ := strings.Cut(filepath.Base(os.Args[0]), ",")
	switch role {
	case "hold":
		for name, timeout := range map[string]*time.Duration{
			"release":        &timeouts.release,
			"idleDaemon":     &timeouts.idleDaemon,
			"workingDaemon":  &timeouts.workingDaemon,
			"idleFilter":     &timeouts.idleFilter,
			"reportedFilter": &timeouts.reportedFilter,
			"kill":           &timeouts.kill,
			"stoppedClient":  &timeouts.stoppedClient,
			"silentClient":   &timeouts.silentClient,
		} {
			*timeout = time.Hour
			if slices.Contains(strings.Split(short, ","), name) {
				*timeout = shortTimeout
			}
		}
		main()
	case "undumpable":
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0)
		fmt.Println("ready")
		if os.Args[1] == "daemon" {
			_ = errors.Join(os.Stdout.Close(), os.Stderr.Close())
		}
		_, _ = os.NewFile(4, "").Read(make([]byte, 1))
	default:
		os.Exit(m.Run())
	}
}

// options describe how a test starts the program.
type options struct {
	// short names the timeouts that are shortTimeout, with commas between them.
	short string
	// env is the environment. The default has only PATH.
	env []string
	// wrapper is a command that executes its arguments.
	wrapper []string
	// terminal replaces the pipes with a terminal.
	terminal bool
	// sys replaces the default, in which the program leads a session, as in a container.
	sys *syscall.SysProcAttr
}

// container is a running program. Its processes inherit two more file descriptors. Reading a line
// from 3 blocks until the test calls proceed. Reading from 4 blocks until the test ends.
// A process that has 4 as its stdin is a filter, so a daemon opens /dev/fd/4.
type container struct {
	t              *testing.T
	process        *os.Process
	exited         chan *os.ProcessState
	isTerminal     bool
	stdin, gate    *os.File
	stdout, stderr *bufio.Reader
	// ends are the program's ends of its streams. The test keeps them until the program has exited.
	ends []*os.File
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// linkSelf returns a path under which the test binary has the given name.
func linkSelf(t *testing.T, name string) string {
	t.Helper()
	self, err := os.Executable()
	path := filepath.Join(t.TempDir(), name)
	must(t, errors.Join(err, os.Symlink(self, path)))
	return path
}

func newPipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() { _ = errors.Join(r.Close(), w.Close()) })
	deadline := time.Now().Add(hangTimeout)
	must(t, errors.Join(r.SetDeadline(deadline), w.SetDeadline(deadline)))
	return r, w
}

// newTerminal returns a terminal that neither echoes input nor changes output.
func newTerminal(t *testing.T) (client, terminal *os.File) {
	t.Helper()
	ioctl := func(fd int, request uintptr, argument unsafe.Pointer) {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), request, uintptr(argument)); errno != 0 {
			t.Fatal(errno)
		}
	}
	fd, err := syscall.Open("/dev/ptmx", syscall.O_RDWR|syscall.O_NOCTTY|syscall.O_CLOEXEC|syscall.O_NONBLOCK, 0)
	must(t, err)
	client = os.NewFile(uintptr(fd), "/dev/ptmx")
	var unlocked, number int32
	ioctl(fd, syscall.TIOCSPTLCK, unsafe.Pointer(&unlocked))
	ioctl(fd, syscall.TIOCGPTN, unsafe.Pointer(&number))
	var termios syscall.Termios
	ioctl(fd, syscall.TCGETS, unsafe.Pointer(&termios))
	termios.Lflag &^= syscall.ECHO
	termios.Oflag &^= syscall.OPOST
	ioctl(fd, syscall.TCSETS, unsafe.Pointer(&termios))
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	must(t, errors.Join(err, client.SetDeadline(time.Now().Add(hangTimeout))))
	t.Cleanup(func() { _ = errors.Join(client.Close(), terminal.Close()) })
	return client, terminal
}

func start(t *testing.T, o options, args ...string) *container {
	t.Helper()
	c := &container{t: t, isTerminal: o.terminal, exited: make(chan *os.ProcessState, 1)}
	if o.terminal {
		client, terminal := newTerminal(t)
		c.stdin, c.stdout, c.ends = client, bufio.NewReader(client), []*os.File{terminal, terminal, terminal}
		c.stderr = c.stdout
	} else {
		inR, inW := newPipe(t)
		outR, outW := newPipe(t)
		errR, errW := newPipe(t)
		c.stdin, c.stdout, c.stderr, c.ends = inW, bufio.NewReader(outR), bufio.NewReader(errR), []*os.File{inR, outW, errW}
	}
	gateR, gateW := newPipe(t)
	c.gate = gateW
	lifetime, _ := newPipe(t)

	if o.env == nil {
		o.env = []string{"PATH=/usr/bin:/bin"}
	}
	if o.sys == nil {
		o.sys = &syscall.SysProcAttr{Setsid: true, Setctty: o.terminal}
	}
	args = slices.Concat(o.wrapper, []string{linkSelf(t, "hold,"+o.short)}, args)
	// Package os/exec would drop duplicate variables.
	process, err := os.StartProcess(args[0], args, &os.ProcAttr{Env: o.env, Files: append(slices.Clip(c.ends), gateR, lifetime), Sys: o.sys})
	if err != nil && o.sys.Cloneflags != 0 {
		t.Skipf("cannot create namespaces: %v", err)
	}
	must(t, err)
	c.process = process
	go func() {
		state, _ := process.Wait()
		c.exited <- state
	}()
	t.Cleanup(func() {
		if process.Signal(syscall.Signal(0)) != nil {
			return
		}
		for _, p := range listDescendants(process.Pid) {
			_ = syscall.Kill(p.pid, syscall.SIGKILL)
		}
		_ = process.Kill()
	})
	return c
}

// startScript starts and releases a shell script.
func startScript(t *testing.T, o options, settings, script string, args ...string) *container {
	t.Helper()
	c := start(t, o, append([]string{"sh", "-c", script}, args...)...)
	c.release(settings)
	return c
}

func (c *container) send(text string) {
	c.t.Helper()
	_, err := c.stdin.WriteString(text)
	must(c.t, err)
}

func (c *container) closeStdin() {
	c.t.Helper()
	must(c.t, c.stdin.Close())
}

// proceed lets one read from file descriptor 3 return.
func (c *container) proceed() {
	c.t.Helper()
	_, err := c.gate.WriteString("\n")
	must(c.t, err)
}

// release sends a release line with the given settings. By default, the command has input, and the
// grace period never ends.
func (c *container) release(settings string) {
	c.t.Helper()
	c.send(strings.TrimSpace("marker="+testMarker+" stdin=true grace=3600 "+settings) + "\n")
	if strings.Contains(settings, "limit=") {
		c.expectOnEach("\x02\x06\n")
	} else {
		c.expectOnEach("\x02\n")
	}
}

func (c *container) expect(output *bufio.Reader, want string) {
	c.t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(output, got); string(got[:n]) != want {
		c.t.Fatalf("got the output %.200q and error %v, want %.200q", got[:n], err, want)
	}
}

func (c *container) expectOnEach(want string) {
	c.t.Helper()
	c.expect(c.stdout, want)
	if !c.isTerminal {
		c.expect(c.stderr, want)
	}
}

// readPID reads a line with a process ID from stdout.
func (c *container) readPID() int {
	c.t.Helper()
	var pid int
	_, err := fmt.Fscanln(c.stdout, &pid)
	must(c.t, err)
	return pid
}

func (c *container) signal(sig syscall.Signal) {
	c.t.Helper()
	must(c.t, c.process.Signal(sig))
}

// expectRunning fails if the program exits during several short timeouts. Load can only make it
// miss a bug.
func (c *container) expectRunning() {
	c.t.Helper()
	select {
	case state := <-c.exited:
		c.t.Fatalf("the program has exited too early: %v", state)
	case <-time.After(3 * shortTimeout):
	}
}

func (c *container) expectCode(want int) {
	c.t.Helper()
	select {
	case state := <-c.exited:
		if state.ExitCode() != want {
			c.t.Errorf("got %v, want exit code %d", state, want)
		}
	case <-time.After(hangTimeout):
		c.t.Fatal("the program did not exit")
	}
}

// wait checks the exit code, and returns the rest of the output.
func (c *container) wait(wantCode int) (out, errOut string) {
	c.t.Helper()
	c.expectCode(wantCode)
	for _, end := range c.ends {
		_ = end.Close()
	}
	readAll := func(output io.Reader) string {
		data, err := io.ReadAll(output)
		// A terminal ends with EIO.
		if !errors.Is(err, syscall.EIO) {
			must(c.t, err)
		}
		return string(data)
	}
	return readAll(c.stdout), readAll(c.stderr)
}

func (c *container) expectExit(wantCode int, wantOut, wantErrOut string) {
	c.t.Helper()
	if out, errOut := c.wait(wantCode); out != wantOut || errOut != wantErrOut {
		c.t.Errorf("got stdout %q and stderr %q, want %q and %q", out, errOut, wantOut, wantErrOut)
	}
}

// output returns the stdout of a command that succeeds without input.
func output(t *testing.T, o options, args ...string) string {
	t.Helper()
	c := start(t, o, args...)
	c.release("stdin=false")
	c.closeStdin()
	out, errOut := c.wait(0)
	if errOut != "" {
		t.Errorf("got stderr %q", errOut)
	}
	return out
}

func eventually(t *testing.T, description string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(hangTimeout); !condition(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", description)
		}
	}
}

func procFile(pid int, name string) string {
	return readFile(process{pid: pid}.path(name))
}

func waitUntilReaped(t *testing.T, pid int) {
	t.Helper()
	eventually(t, "process "+strconv.Itoa(pid)+" is reaped", func() bool { return procFile(pid, "stat") == "" })
}

func (c *container) waitUntilStdoutIsFull() {
	c.t.Helper()
	eventually(c.t, "stdout is full", func() bool { return !poll(int(c.ends[stdout].Fd()), unix.POLLOUT, 0) })
}

func writeFile(t *testing.T, path, content string, mode os.FileMode) {
	t.Helper()
	// If another test forked meanwhile, executing the file could fail with ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), mode)))
}

func TestUsage(t *testing.T) {
	t.Parallel()
	start(t, options{}).expectExit(125, "", "kubelet-hold: no command was specified; usage: kubelet-hold COMMAND [ARG...]\n")
}

func TestAsProcessOne(t *testing.T) {
	t.Parallel()
	c := startScript(t, options{sys: &syscall.SysProcAttr{
		Setsid:      true,
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWPID,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
	}}, "", `echo $PPID; exec cat`)
	c.expect(c.stdout, "1\n")
	c.signal(syscall.SIGTERM)
	c.expectExit(143, "", "")
}
