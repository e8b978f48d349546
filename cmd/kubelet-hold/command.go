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
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// command is the process that the container would have without this program.
type command struct {
	args []string
	env  []string
}

// startError is the cause of a failed start, and the exit code that stands for it.
type startError struct {
	code  int
	name  string
	cause string
}

func (e *startError) Error() string {
	return "cannot run " + strconv.Quote(e.name) + ": " + e.cause
}

// start starts the command, and returns its process ID. Package syscall restores the signal
// handlers, the signal mask and RLIMIT_NOFILE in the child.
func (c command) start(hasInput, isTerminal bool) (int, *startError) {
	path, startErr := lookPath(c.args[0], c.searchPath())
	if startErr != nil {
		return 0, startErr
	}
	input := stdin
	var err error
	if !hasInput {
		if input, err = syscall.Open(os.DevNull, syscall.O_RDONLY|syscall.O_CLOEXEC, 0); err != nil {
			return 0, &startError{exitNotExecutable, path, "open " + os.DevNull + ": " + err.Error()}
		}
		defer func() { _ = syscall.Close(input) }()
	}
	// An error does not tell which step failed, but the command has not run, so retrying is safe.
	for _, session := range sessionAttributes(isTerminal) {
		var pid int
		pid, err = syscall.ForkExec(path, c.args, &syscall.ProcAttr{Env: c.env, Files: []uintptr{uintptr(input), stdout, stderr}, Sys: session})
		if err == nil {
			return pid, nil
		}
	}
	return 0, &startError{exitNotExecutable, path, explainExecError(err, readHeader(path))}
}

// searchPath returns the value of PATH. As in runc, the last one applies.
func (c command) searchPath() string {
	var path string
	for _, variable := range c.env {
		if value, ok := strings.CutPrefix(variable, "PATH="); ok {
			path = value
		}
	}
	return path
}

// lookPath finds a command as runc does.
func lookPath(name, searchPath string) (string, *startError) {
	if strings.Contains(name, "/") {
		err := checkExecutable(name)
		switch {
		case err == nil:
			return name, nil
		case errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOTDIR):
			return "", &startError{exitNotFound, name, err.Error()}
		default:
			return "", &startError{exitNotExecutable, name, explainAccessError(err, name)}
		}
	}

	failure := &startError{exitNotFound, name, "executable file not found in $PATH (" + searchPath + ")"}
	if searchPath == "" {
		return "", failure
	}
	for directory := range strings.SplitSeq(searchPath, ":") {
		if directory == "" {
			directory = "."
		}
		path := strings.TrimSuffix(directory, "/") + "/" + name
		if info, err := os.Stat(path); err != nil || info.IsDir() {
			continue
		}
		if err := checkExecutable(path); err != nil {
			// A later directory can still have the command.
			if failure.code == exitNotFound {
				failure = &startError{exitNotExecutable, path, explainAccessError(err, path)}
			}
			continue
		}
		if !strings.HasPrefix(path, "/") {
			return "", &startError{exitNotExecutable, name, "found through a relative directory in $PATH; specify it as " + strconv.Quote(path)}
		}
		return path, nil
	}
	return "", failure
}

func checkExecutable(path string) error {
	var stat syscall.Stat_t
	if err := syscall.Stat(path, &stat); err != nil {
		return err
	}
	if stat.Mode&syscall.S_IFMT == syscall.S_IFDIR {
		return syscall.EISDIR
	}
	return unix.Access(path, unix.X_OK)
}

// explainAccessError describes why the program may not execute a file. A runtime executes the
// container's first word while it still has the container's capabilities. Unless the user is root,
// the program has lost them in that execution.
func explainAccessError(err error, path string) string {
	canOverride, _ := unix.PrctlRetInt(unix.PR_CAPBSET_READ, unix.CAP_DAC_OVERRIDE, 0, 0, 0)
	if !errors.Is(err, syscall.EACCES) || canOverride != 1 || !mayRunWithOverride(path) {
		return err.Error()
	}
	return err.Error() + " (user " + strconv.Itoa(os.Geteuid()) + " may not execute the file, but the container runtime may; " +
		"change the permissions or the user, or use --streams=logs)"
}

// mayRunWithOverride returns false if CAP_DAC_OVERRIDE would not let the file be executed.
func mayRunWithOverride(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return errors.Is(err, syscall.EACCES)
	}
	// If the mode allows all users, the cause is another one, such as a mount with noexec.
	executeBits := info.Mode() & 0o111
	return executeBits != 0 && executeBits != 0o111
}

// readHeader returns the part of a file in which the kernel looks for an interpreter.
func readHeader(path string) string {
	// Opening a FIFO must not block.
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	header, _ := io.ReadAll(io.LimitReader(file, 256))
	return string(header)
}

// explainExecError describes why the kernel did not execute an existing file with this header.
func explainExecError(err error, header string) string {
	isMissing, isUnknownFormat := errors.Is(err, syscall.ENOENT), errors.Is(err, syscall.ENOEXEC)
	firstLine, _, _ := strings.Cut(header, "\n")
	// A carriage return is part of the interpreter's name, and a common cause.
	interpreter, isScript := strings.CutPrefix(strings.ReplaceAll(firstLine, "\t", " "), "#!")
	interpreter, _, _ = strings.Cut(strings.TrimLeft(interpreter, " "), " ")

	switch {
	case isScript && (isMissing || isUnknownFormat):
		return "interpreter " + strconv.Quote(interpreter) + ": " + err.Error()
	case isMissing:
		return err.Error() + " (the file exists, but the image lacks its dynamic loader)"
	case isUnknownFormat && strings.HasPrefix(header, "\x7fELF"):
		return err.Error() + " (check that the image is built for the node's architecture)"
	case isUnknownFormat:
		return err.Error() + " (a script must begin with #!)"
	}
	return err.Error()
}
