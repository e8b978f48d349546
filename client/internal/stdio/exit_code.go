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
	"io"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
)

const (
	// exitSetting is the shell variable with the text of the marker, which is empty by default.
	exitSetting = "_exit="
	// exitCodeLength is the number of digits after the marker.
	exitCodeLength = 3
)

// ExitDetector is a writer for the stderr of a held container, in which it detects the command's
// exit code. The pod status shows an exit only later, because the container runtime cleans up
// first.
//
// The container reports no exit code if the status can say more about the exit: after a stop
// signal, or if a failed command was killed, has run out of memory, or has written a termination
// message to the default path.
type ExitDetector struct {
	filter *markerFilter
}

// DetectExit makes a container from Hold write a random marker and its command's exit code to
// stderr. The returned writer copies all other bytes to stderr. The container must have no TTY.
func DetectExit(held *v1.Container, stderr io.Writer) *ExitDetector {
	text := rand.String(markerLength)
	held.Command[2] = strings.Replace(held.Command[2], exitSetting, exitSetting+text, 1)
	filter := newMarkerFilter(stderr, text, func() {})
	filter.valueLength = exitCodeLength
	return &ExitDetector{filter}
}

func (d *ExitDetector) Write(data []byte) (int, error) {
	return d.filter.Write(data)
}

// Finish writes the rest of the output, and returns the exit code, or nil if the container has
// reported none. Call it after Stream has returned nil.
func (d *ExitDetector) Finish() (*int, error) {
	code, err := strconv.ParseUint(d.filter.value, 10, 8)
	if err != nil {
		return nil, d.filter.flush()
	}
	return new(int(code)), d.filter.flush()
}
