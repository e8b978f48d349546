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
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
)

// successSetting is the shell variable with the text of the marker, which is empty by default.
const successSetting = "_success="

// SuccessDetector is a writer for the stderr of a held container. It detects that the command has
// exited with code 0 without a stop signal. The pod status shows an exit only later, because
// the container runtime cleans up first.
type SuccessDetector struct {
	*markerFilter
	found bool
}

// DetectSuccess makes a container from Hold write a random marker to stderr if its command
// succeeds. The returned writer copies all other bytes to stderr. The container must have no TTY.
func DetectSuccess(held *v1.Container, stderr io.Writer) *SuccessDetector {
	text := rand.String(markerLength)
	held.Command[2] = strings.Replace(held.Command[2], successSetting, successSetting+text, 1)
	d := &SuccessDetector{}
	d.markerFilter = newMarkerFilter(stderr, text, func() { d.found = true })
	return d
}

// Finish writes the rest of the output, and returns true if the command has succeeded. Call it
// after Stream has returned nil.
func (d *SuccessDetector) Finish() (succeeded bool, err error) {
	return d.found, d.flush()
}
