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
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// relayEnds are the files that only the relay uses. They are nonblocking, so that they need no
// threads.
type relayEnds struct {
	// fromClient and toClient are the container's stdin and stdout.
	fromClient, toClient *os.File
	// input leads to the new stdin. outputs come from the new stdout and, without a terminal, stderr.
	input   *os.File
	outputs []*os.File
}

// replaceStreams gives the file descriptors 0 to 2 new pipes, or a new terminal.
func replaceStreams(isTerminal bool) (_ relayEnds, err error) {
	var opened descriptors
	defer func() {
		if err != nil {
			opened.close()
		}
	}()
	// The container's stderr stays open too, because containerd ends an attach when an output closes.
	var original [3]int
	for fd := range original {
		if original[fd], err = opened.duplicate(fd); err != nil {
			return relayEnds{}, err
		}
	}
	open := opened.pipes
	if isTerminal {
		open = opened.terminal
	}
	inner, outer, err := open()
	if err != nil {
		return relayEnds{}, err
	}

	// With valid file descriptors, the remaining calls do not fail.
	for fd, replacement := range inner {
		// A command that changes its user must be able to open /dev/stdout and its terminal.
		_ = syscall.Fchmod(replacement, 0o666)
		_ = syscall.Dup3(replacement, fd, 0)
		_ = syscall.Close(replacement)
	}
	newFile := func(fd int) *os.File {
		_ = syscall.SetNonblock(fd, true)
		return os.NewFile(uintptr(fd), "relay")
	}
	ends := relayEnds{fromClient: newFile(original[stdin]), toClient: newFile(original[stdout]), input: newFile(outer[stdin])}
	for _, fd := range outputs(isTerminal) {
		ends.outputs = append(ends.outputs, newFile(outer[fd]))
	}
	return ends, nil
}

// descriptors opens file descriptors that the command does not inherit, and can close all of them.
type descriptors []int

func (d *descriptors) add(fd int, err error) (int, error) {
	if err == nil {
		*d = append(*d, fd)
	}
	return fd, err
}

func (d *descriptors) close() {
	for _, fd := range *d {
		_ = syscall.Close(fd)
	}
}

func (d *descriptors) duplicate(fd int) (int, error) {
	return d.add(unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0))
}

// pipes returns the command's and the relay's end of a pipe for each stream.
func (d *descriptors) pipes() (inner, outer [3]int, err error) {
	for fd := range inner {
		var pipe [2]int
		if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
			return inner, outer, err
		}
		*d = append(*d, pipe[:]...)
		outer[fd], inner[fd] = pipe[0], pipe[1]
	}
	inner[stdin], outer[stdin] = outer[stdin], inner[stdin]
	return inner, outer, nil
}

// terminal is like pipes for a terminal, which gets the settings of the container's. The relay has
// no end for stderr. The container's terminal becomes raw, so that it does not alter frames.
func (d *descriptors) terminal() (inner, outer [3]int, err error) {
	const flags = syscall.O_RDWR | syscall.O_NOCTTY | syscall.O_CLOEXEC
	if outer[stdin], err = d.add(syscall.Open("/dev/ptmx", flags, 0)); err != nil {
		return inner, outer, err
	}
	if err := unix.IoctlSetPointerInt(outer[stdin], unix.TIOCSPTLCK, 0); err != nil {
		return inner, outer, err
	}
	// gVisor lacks TIOCGPTPEER.
	number, err := unix.IoctlGetUint32(outer[stdin], unix.TIOCGPTN)
	if err != nil {
		return inner, outer, err
	}
	if inner[stdin], err = d.add(syscall.Open("/dev/pts/"+strconv.Itoa(int(number)), flags, 0)); err != nil {
		return inner, outer, err
	}
	for _, fd := range []int{stdout, stderr} {
		if inner[fd], err = d.duplicate(inner[stdin]); err != nil {
			return inner, outer, err
		}
	}
	if outer[stdout], err = d.duplicate(outer[stdin]); err != nil {
		return inner, outer, err
	}

	termios, err := unix.IoctlGetTermios(stdout, unix.TCGETS)
	if err != nil {
		return inner, outer, err
	}
	if err := unix.IoctlSetTermios(inner[stdin], unix.TCSETS, termios); err != nil {
		return inner, outer, err
	}
	termios.Iflag, termios.Oflag, termios.Lflag = 0, 0, 0
	termios.Cc[unix.VMIN], termios.Cc[unix.VTIME] = 1, 0
	return inner, outer, unix.IoctlSetTermios(stdout, unix.TCSETS, termios)
}
