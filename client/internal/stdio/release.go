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

package stdio

import (
	"fmt"
	"math"
	"time"
)

// Settings tell a holder how to run its command.
type Settings struct {
	// Stdin is true if the command has input. Otherwise, the input that is passed to Stream must be
	// nil or empty.
	Stdin bool
	// ReportExit makes the holder write the exit code to stderr. The pod status shows an exit only
	// later, because the container runtime cleans up first. The container must have no TTY.
	ReportExit bool
	// GracePeriod limits the wait for the remaining processes after a signal.
	GracePeriod time.Duration
	// KillAfter, if it is not zero, makes Program kill the command that long after a signal.
	KillAfter time.Duration
	// TimeLimit, if it is not zero, tells the holder to stop the command after that time. The holder
	// does so only if LimitConfirmed follows.
	TimeLimit time.Duration
	// OnEvent can be nil. It can be called from any goroutine, and several times for one event.
	OnEvent func(Event)
}

// Event is something that happens while a command runs. Only Program causes events other than
// Released, and not in all of its versions.
type Event int

const (
	// Released means that the command starts.
	Released Event = iota
	// LimitConfirmed means that the holder enforces Settings.TimeLimit. It precedes all output.
	LimitConfirmed
	// LimitExceeded means that the holder has begun to stop the command because of that limit.
	LimitExceeded
	// WaitsForFilters means that the command has exited, and a filter has run for ten more seconds.
	WaitsForFilters
)

// maxTimeLimit is the longest limit that Program accepts, in milliseconds. That is over 30 years.
const maxTimeLimit = 1<<40 - 1

func (s Settings) notify(event Event) {
	if s.OnEvent != nil {
		s.OnEvent(event)
	}
}

// releaseLine returns the line that starts the command, without the newline.
func (s Settings) releaseLine(marker string, confirmation confirmation) string {
	line := fmt.Sprintf("marker=%s stdin=%t confirm=%t exit=%t report=true grace=%d",
		marker, s.Stdin, confirmation == confirmedByMarkers, s.ReportExit, min(int64(s.GracePeriod.Seconds()), math.MaxInt32))
	if s.KillAfter > 0 {
		line += fmt.Sprintf(" kill=%d", min(max(s.KillAfter.Milliseconds(), 1), math.MaxInt32))
	}
	if s.TimeLimit > 0 {
		line += fmt.Sprintf(" limit=%d", min(max(s.TimeLimit.Milliseconds(), 1), maxTimeLimit))
	}
	return line
}
