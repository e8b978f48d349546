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
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// process is an entry of /proc. It uses only files that gVisor also has.
type process struct {
	pid, parent, group, session int
	// state is a letter, as in ps.
	state byte
	// cpuTicks includes the children that the process has reaped.
	cpuTicks int
}

// becomeSubreaper makes orphans children of the program, also if it is not process 1. The program
// then has a descendant exactly if it has a child.
func becomeSubreaper() {
	// If a seccomp profile denies the call, process 1 reaps the orphans, as in a plain Pod.
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
}

// listDescendants returns the descendants of a process, without zombies.
func listDescendants(root int) []process {
	var all []process
	names, _ := readDirectory("/proc")
	for _, name := range names {
		if name[0] < '0' || name[0] > '9' {
			continue
		}
		if p, ok := parseStat(readFile("/proc/" + name + "/stat")); ok {
			all = append(all, p)
		}
	}
	return slices.DeleteFunc(descendantsOf(root, all), func(p process) bool { return p.state == 'Z' })
}

func descendantsOf(root int, all []process) []process {
	children := map[int][]process{}
	for _, p := range all {
		if p.pid != root {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	descendants := children[root]
	for i := 0; i < len(descendants); i++ {
		descendants = append(descendants, children[descendants[i].pid]...)
	}
	return descendants
}

// parseStat parses /proc/PID/stat. See proc_pid_stat(5).
func parseStat(stat string) (process, bool) {
	// The name is in parentheses, and can contain any character.
	pid, _, _ := strings.Cut(stat, " ")
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < 18 {
		return process{}, false
	}
	number := func(text string) int {
		n, _ := strconv.Atoi(text)
		return n
	}
	p := process{pid: number(pid), state: fields[0][0], parent: number(fields[1]), group: number(fields[2]), session: number(fields[3])}
	for _, ticks := range fields[11:15] {
		p.cpuTicks += number(ticks)
	}
	// A process whose main thread has exited looks like a zombie, but its other threads run.
	if threads := number(fields[17]); p.state == 'Z' && threads > 1 {
		p.state = 'S'
	}
	return p, p.pid > 0
}

func (p process) path(name string) string {
	return "/proc/" + strconv.Itoa(p.pid) + "/" + name
}

// file returns the target of a link in /proc/PID/fd, or the empty string.
func (p process) file(fd string) string {
	file, _ := os.Readlink(p.path("fd/" + fd))
	return file
}

// openFiles returns the targets of the links in /proc/PID/fd, except that of stdin. The error
// reports that the process cannot be inspected.
func (p process) openFiles() ([]string, error) {
	fds, err := readDirectory(p.path("fd"))
	if errors.Is(err, os.ErrPermission) {
		return nil, err
	}
	var files []string
	for _, fd := range fds {
		// Unlike stat, readlink cannot block on a file system.
		file, err := os.Readlink(p.path("fd/" + fd))
		if errors.Is(err, os.ErrPermission) {
			return nil, err
		}
		if err == nil && fd != "0" {
			files = append(files, file)
		}
	}
	return files, nil
}

// inputPipe returns the file of stdin if that is a pipe, with or without a name.
func (p process) inputPipe() string {
	file := p.file("0")
	if strings.HasPrefix(file, "pipe:") {
		return file
	}
	// With this flag, a network file system answers from its cache, and cannot block.
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, p.path("fd/0"), unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE, &stat)
	if err == nil && stat.Mode&unix.S_IFMT == unix.S_IFIFO {
		return file
	}
	return ""
}

// groupTargets returns the arguments for kill(2) that reach each process once, through its group.
func groupTargets(processes []process, ownGroup int) []int {
	var targets []int
	for _, p := range processes {
		target := -p.group
		// To kill, 0 is the caller's group, and -1 is every process, also of other containers.
		if p.group <= 1 || p.group == ownGroup {
			target = p.pid
		}
		if !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}
	return targets
}

// signalDescendants signals the groups of all descendants, and returns whether it has reached any.
func signalDescendants(sig syscall.Signal) bool {
	return signalEach(groupTargets(listDescendants(os.Getpid()), syscall.Getpgrp()), sig)
}

// signalEach signals the targets of kill(2), and returns whether it has reached any.
func signalEach(targets []int, sig syscall.Signal) bool {
	hasReachedAny := false
	for _, target := range targets {
		if syscall.Kill(target, sig) == nil {
			hasReachedAny = true
		}
	}
	return hasReachedAny
}

func readDirectory(path string) ([]string, error) {
	directory, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = directory.Close() }()
	return directory.Readdirnames(0)
}
