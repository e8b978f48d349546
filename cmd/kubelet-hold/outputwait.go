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
	"maps"
	"os"
	"slices"
	"time"
)

// sample is the state of the remaining processes at one time.
type sample struct {
	// hasWriter is true if a process has stdout or stderr open.
	hasWriter bool
	// isOutputFull is true if a writer would wait for the reader.
	isOutputFull bool
	// isRunning is true if a process uses or waits for a CPU or a disk.
	isRunning bool
	// usage has an entry for each process ID.
	usage map[int]usage
}

// usage changes when a process works. CPU time alone is too coarse to show a filter that mostly
// sleeps.
type usage struct {
	cpuTicks   int
	ioCounters string
}

// takeSample inspects the remaining processes of the command with the given session.
func takeSample(session int) sample {
	var outputFiles []string
	for _, link := range []string{"/proc/self/fd/1", "/proc/self/fd/2"} {
		if file, err := os.Readlink(link); err == nil {
			outputFiles = append(outputFiles, file)
		}
	}
	processes := listDescendants(os.Getpid())
	s := sample{isOutputFull: isOutputFull(), usage: map[int]usage{}}
	for _, p := range processes {
		s.isRunning = s.isRunning || p.state == 'R' || p.state == 'D'
		s.usage[p.pid] = usage{cpuTicks: p.cpuTicks, ioCounters: readFile(p.path("io"))}
	}
	s.hasWriter = slices.ContainsFunc(processes, func(p process) bool {
		isOpen, err := p.hasOpen(outputFiles)
		if err != nil {
			// The process has another user, or is not dumpable. A filter such as "sudo tee" stays
			// in the command's session. A daemon leaves the session, and closes its outputs.
			return p.session == session
		}
		return isOpen
	})
	return s
}

// outputWait decides how long the program waits for processes that have an output open.
type outputWait struct {
	previous sample
	// idle is the time since the last sign of work.
	idle time.Duration
	// total is the time in which the reader kept up.
	total time.Duration
}

// after returns the state after a sample that follows the previous one by the given time.
func (w outputWait) after(s sample, elapsed time.Duration) outputWait {
	next := outputWait{previous: s, total: w.total}
	if s.isOutputFull {
		return next
	}
	next.total += elapsed
	if !s.isRunning && maps.Equal(s.usage, w.previous.usage) {
		next.idle = w.idle + elapsed
	}
	return next
}

func (w outputWait) hasTimedOut() bool {
	return w.idle >= timeouts.idleWriter || w.total >= timeouts.workingWriter
}
