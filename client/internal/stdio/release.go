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
	// Released is called when the command starts. It can be nil.
	Released func()
}

// releaseLine returns the line that starts the command, without the newline.
func (s Settings) releaseLine(marker string, confirmation confirmation) string {
	line := fmt.Sprintf("marker=%s stdin=%t confirm=%t exit=%t grace=%d",
		marker, s.Stdin, confirmation == confirmedByMarkers, s.ReportExit, min(int64(s.GracePeriod.Seconds()), math.MaxInt32))
	if s.KillAfter > 0 {
		line += fmt.Sprintf(" kill=%d", min(max(s.KillAfter.Milliseconds(), 1), math.MaxInt32))
	}
	return line
}
