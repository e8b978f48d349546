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
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// commandFDVariable names the file descriptor from which the second execution reads the command.
const commandFDVariable = "KUBELET_HOLD_COMMAND_FD"

// runtimeVariables are the variables that the Go runtime reads.
var runtimeVariables = []string{"GODEBUG", "GOGC", "GOMAXPROCS", "GOMEMLIMIT", "GOTRACEBACK"}

// reexecute executes the program again without the command's arguments and runtimeVariables, and
// returns only if that fails. The Go runtime sizes itself by the node's CPUs, and "pkill -f" in the
// container would match the arguments. The other variables stay, because scripts read them from
// /proc/1/environ.
//
// The command travels in an anonymous file, which has no size limit, needs no writable directory,
// and keeps secrets out of audit logs.
func reexecute(cmd command) error {
	// Without MFD_CLOEXEC, the file survives the execution.
	fd, err := unix.MemfdCreate("command", 0)
	if err != nil {
		return err
	}
	defer func() { _ = syscall.Close(fd) }()
	if err := write(fd, encodeCommand(cmd)); err != nil {
		return err
	}
	if _, err := syscall.Seek(fd, 0, io.SeekStart); err != nil {
		return err
	}
	env := slices.DeleteFunc(slices.Clone(cmd.env), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == commandFDVariable || slices.Contains(runtimeVariables, name)
	})
	return syscall.Exec("/proc/self/exe", os.Args[:1], append(env,
		commandFDVariable+"="+strconv.Itoa(fd),
		"GOMAXPROCS=1",
		// Collect garbage from a heap of 1 MB instead of 4 MB.
		"GOGC=25",
		// Without asynchronous preemption, the runtime sends itself no SIGURG.
		"GODEBUG=asyncpreemptoff=1",
	))
}

// loadCommand returns the command, and whether this is the second execution.
func loadCommand() (cmd command, isReexecuted bool, err error) {
	if len(os.Args) > 1 {
		return command{args: os.Args[1:], env: originalEnvironment()}, false, nil
	}
	fd, err := strconv.Atoi(os.Getenv(commandFDVariable))
	if err != nil {
		return command{}, false, errors.New("no command was specified; usage: kubelet-hold COMMAND [ARG...]")
	}
	file := os.NewFile(uintptr(fd), commandFDVariable)
	defer func() { _ = file.Close() }()
	data, err := io.ReadAll(file)
	if err != nil {
		return command{}, false, err
	}
	// The kernel has named the process after /proc/self/exe.
	name := []byte("kubelet-hold\x00")
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_NAME, uintptr(unsafe.Pointer(&name[0])), 0)
	cmd, err = decodeCommand(string(data))
	return cmd, true, err
}

// originalEnvironment returns the environment with its duplicates, which os.Environ drops.
func originalEnvironment() []string {
	env := os.Environ()
	original := readFile("/proc/self/environ")
	if len(original) <= len(joinTerminated(env)) {
		return env
	}
	return splitTerminated(original)
}

// encodeCommand returns the number of arguments, the arguments, and the environment.
func encodeCommand(cmd command) string {
	return joinTerminated(slices.Concat([]string{strconv.Itoa(len(cmd.args))}, cmd.args, cmd.env))
}

func decodeCommand(data string) (command, error) {
	first, rest, _ := strings.Cut(data, "\x00")
	words := splitTerminated(rest)
	count, err := strconv.Atoi(first)
	if err != nil || count < 1 || count > len(words) {
		return command{}, errors.New(commandFDVariable + " does not refer to a command")
	}
	return command{args: words[:count], env: words[count:]}, nil
}

// joinTerminated ends each word with NUL, which no argument or variable contains.
func joinTerminated(words []string) string {
	return strings.Join(append(slices.Clip(words), ""), "\x00")
}

func splitTerminated(data string) []string {
	words := strings.Split(data, "\x00")
	return words[:len(words)-1]
}
