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
	"slices"
	"strconv"
	"strings"
)

// The values of markers, other than an exit code.
const (
	markerStopped         = "sig"
	markerOverLimit       = "lim"
	markerWaitsForFilters = "flt"
	markerCut             = "cut"
	markerEnd             = "end"
)

// outcome is what happened after the release.
type outcome struct {
	code int
	// isSignaled is true if the program has received a signal.
	isSignaled  bool
	isOverLimit bool
	// isOutputCut is true if the wait for processes with an open output timed out.
	isOutputCut bool
	// needsStatus is true if only the Pod's status can explain a failure.
	needsStatus bool
}

// message is one write to an output.
type message struct {
	fd   int
	text string
}

func (s settings) markerMessage(fd int, value string) message {
	return message{fd, "\x03" + s.marker + value}
}

// markers returns the writes of step 5, and whether step 6 follows.
func markers(s settings, o outcome, isTerminal bool) (messages []message, discardsInput bool) {
	add := func(fd int, value string) {
		messages = append(messages, s.markerMessage(fd, value))
	}
	if o.isOutputCut {
		add(stderr, markerCut)
	}

	isPlainFailure := o.code < exitSignalBase && !o.needsStatus
	codeSuffices := o.code == 0 || isPlainFailure
	hasEndedByItself := !o.isSignaled && !o.isOverLimit
	if s.exit && hasEndedByItself && codeSuffices {
		add(stderr, strconv.Itoa(1000 + o.code)[1:])
	}

	if s.confirm {
		for _, fd := range outputs(isTerminal) {
			add(fd, markerEnd)
		}
		return messages, !isTerminal
	}
	if s.stdin && !isTerminal && !o.isSignaled {
		add(stderr, markerEnd)
		return messages, true
	}
	return messages, false
}

// needsStatus returns whether the container has a termination message, or may have had an OOM kill.
// The root directory is a parameter for tests.
func needsStatus(root string) bool {
	if info, err := os.Stat(root + "dev/termination-log"); err == nil && info.Size() > 0 {
		return true
	}
	for _, path := range []string{"sys/fs/cgroup/memory.events", "sys/fs/cgroup/memory/memory.oom_control"} {
		if slices.Contains(strings.Split(readFile(root+path), "\n"), "oom_kill 0") {
			return false
		}
	}
	return true
}
