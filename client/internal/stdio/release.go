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
	"context"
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
	// Relay makes the streams outlast a lost connection. It needs Program.
	Relay bool
	// CheckReconnect is called before each further connection of a relay. An error ends the streams.
	// The context limits that call. CheckReconnect can be nil.
	CheckReconnect func(context.Context) error
	// StopReconnecting, if it is closed, leaves a relay only its current connection.
	StopReconnecting <-chan struct{}
	// OnConnection is called with the cause after a relay has lost its connection, and with nil after
	// it has restored the connection. It can be nil.
	OnConnection func(lost error)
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
	// Finished means that a relay only has to deliver the rest of stdout.
	Finished
)

// maxTimeLimit is the longest limit that Program accepts, in milliseconds. That is over 30 years.
const maxTimeLimit = 1<<40 - 1

func (s Settings) notify(event Event) {
	if s.OnEvent != nil {
		s.OnEvent(event)
	}
}

func (s Settings) notifyConnection(lost error) {
	if s.OnConnection != nil {
		s.OnConnection(lost)
	}
}

// releaseLine returns the line that starts the command, without the newline.
func (s Settings) releaseLine(marker string) string {
	line := fmt.Sprintf("marker=%s stdin=%t confirm=%t exit=%t report=true grace=%d",
		marker, s.Stdin, !s.Relay, s.ReportExit, min(int64(s.GracePeriod.Seconds()), math.MaxInt32))
	if s.KillAfter > 0 {
		line += fmt.Sprintf(" kill=%d", min(max(s.KillAfter.Milliseconds(), 1), math.MaxInt32))
	}
	if s.TimeLimit > 0 {
		line += fmt.Sprintf(" limit=%d", min(max(s.TimeLimit.Milliseconds(), 1), maxTimeLimit))
	}
	return line
}
