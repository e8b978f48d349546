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
)

// sample is the state of the remaining processes at one time.
type sample struct {
	// daemons has the IDs of the processes that have an output open, and are no part of a filter.
	daemons []int
	// filters is the activity of the filters, and others that of all other processes. A daemon can
	// wait for a process that has no output open.
	filters, others activity
	// isOutputFull is true if a writer would wait for the reader.
	isOutputFull bool
}

func (s sample) hasFilters() bool { return len(s.filters.usage) > 0 }
func (s sample) hasWriters() bool { return s.hasFilters() || len(s.daemons) > 0 }

// activity shows whether some processes work.
type activity struct {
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

func (a *activity) add(p process) {
	if a.usage == nil {
		a.usage = map[int]usage{}
	}
	a.isRunning = a.isRunning || p.state == 'R' || p.state == 'D'
	a.usage[p.pid] = usage{cpuTicks: p.cpuTicks, ioCounters: readFile(p.path("io"))}
}

func (a *activity) isIdleSince(previous activity) bool {
	return !a.isRunning && maps.Equal(a.usage, previous.usage)
}

// takeSample inspects the remaining processes of the command with the given session.
func takeSample(session int) sample {
	// Reading /proc is not atomic, and misses a process whose parent exits meanwhile.
	if s := sampleOnce(session); s.hasWriters() {
		return s
	}
	return sampleOnce(session)
}

func sampleOnce(session int) sample {
	self := process{pid: os.Getpid()}
	ownInput, outputs := self.file("0"), []string{self.file("1"), self.file("2")}
	var processes []remainingProcess
	for _, p := range listDescendants(self.pid) {
		files, err := p.openFiles()
		// If the process has another user, or is not dumpable, its files are unknown. A process such
		// as "sudo tee" stays in the command's session. One that leaves it also closes its outputs.
		if err != nil && p.session == session {
			files = outputs
		}
		processes = append(processes, remainingProcess{process: p, inputPipe: p.inputPipe(), files: files})
	}

	s := sample{isOutputFull: isOutputFull()}
	roles := assignRoles(processes, ownInput, outputs)
	for _, p := range processes {
		if roles[p.pid] == roleFilter {
			s.filters.add(p.process)
			continue
		}
		s.others.add(p.process)
		if roles[p.pid] == roleDaemon {
			s.daemons = append(s.daemons, p.pid)
		}
	}
	return s
}

// remainingProcess is a process with its open files, which are targets of links in /proc/PID/fd.
type remainingProcess struct {
	process
	// inputPipe is empty unless stdin is a pipe.
	inputPipe string
	// files omits stdin, because a terminal is also the input of a process that writes elsewhere.
	files []string
}

// role says how the program waits for a remaining process. The package comment defines the roles.
type role int

const (
	roleNone role = iota
	roleDaemon
	roleFilter
)

// assignRoles returns the role for each process ID.
func assignRoles(processes []remainingProcess, ownInput string, outputs []string) map[int]role {
	roles := map[int]role{}
	outputs = slices.Clone(outputs)
	isOutput := func(file string) bool { return slices.Contains(outputs, file) }
	// The input of a filter counts as an output, so each new filter can reveal more writers.
	for hasNewFilter := true; hasNewFilter; {
		hasNewFilter = false
		for _, p := range processes {
			isWriter := slices.ContainsFunc(p.files, isOutput)
			readsPipe := p.inputPipe != "" && p.inputPipe != ownInput
			switch {
			case roles[p.pid] == roleFilter:
			case roles[p.parent] == roleFilter, isWriter && readsPipe:
				roles[p.pid], hasNewFilter = roleFilter, true
				if readsPipe {
					outputs = append(outputs, p.inputPipe)
				}
			case isWriter:
				roles[p.pid] = roleDaemon
			}
		}
	}
	return roles
}
