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
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The program shares these streams with the command, which can make them nonblocking at any time.
// Package os would then return EAGAIN, so the functions below use system calls.
const (
	stdin  = 0
	stdout = 1
	stderr = 2
)

const noTimeout = -1

// outputs returns the distinct output streams.
func outputs(isTerminal bool) []int {
	if isTerminal {
		return []int{stdout}
	}
	return []int{stdout, stderr}
}

// readInput reads at least one byte from stdin.
func readInput(buffer []byte) error {
	for {
		n, err := syscall.Read(stdin, buffer)
		switch {
		case isTemporary(err):
			poll(stdin, unix.POLLIN, noTimeout)
		case err == nil && n == 0:
			return io.EOF
		default:
			return err
		}
	}
}

func discardInput() {
	buffer := make([]byte, 32<<10)
	for readInput(buffer) == nil {
	}
}

func write(fd int, text string) error {
	for data := []byte(text); len(data) > 0; {
		n, err := syscall.Write(fd, data)
		switch {
		case isTemporary(err):
			poll(fd, unix.POLLOUT, noTimeout)
		case err != nil:
			return err
		default:
			data = data[n:]
		}
	}
	return nil
}

func writeToEach(fds []int, text string) error {
	for _, fd := range fds {
		if err := write(fd, text); err != nil {
			return err
		}
	}
	return nil
}

func isTemporary(err error) bool {
	return errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR)
}

// isOutputFull returns whether a write to stdout or stderr would wait for the reader.
func isOutputFull() bool {
	return !poll(stdout, unix.POLLOUT, 0) || !poll(stderr, unix.POLLOUT, 0)
}

// poll waits for an event or an error, and returns false after the timeout.
func poll(fd int, event int16, milliseconds int) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: event}}, milliseconds)
	return err != nil || n > 0
}

// readFile returns the empty string if the file is missing or unreadable.
func readFile(path string) string {
	data, _ := os.ReadFile(path)
	return string(data)
}
