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
	"bytes"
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
	stderr io.Writer
	marker []byte
	// pending is output that could be the beginning of the marker.
	pending []byte
	found   bool
}

// DetectSuccess makes a container from Hold write a random marker to stderr if its command
// succeeds. The returned writer copies all other bytes to stderr. The container must have no TTY.
func DetectSuccess(held *v1.Container, stderr io.Writer) *SuccessDetector {
	text := rand.String(16)
	held.Command[2] = strings.Replace(held.Command[2], successSetting, successSetting+text, 1)
	return &SuccessDetector{stderr: stderr, marker: []byte("\x03" + text)}
}

func (d *SuccessDetector) Write(data []byte) (int, error) {
	output := append(d.pending, data...)
	if before, after, ok := bytes.Cut(output, d.marker); ok {
		output = append(before, after...)
		d.found = true
	}
	d.pending = nil
	if i := bytes.LastIndexByte(output, d.marker[0]); i >= 0 && bytes.HasPrefix(d.marker, output[i:]) {
		output, d.pending = output[:i], output[i:]
	}
	// Even an empty write fails if stderr is closed.
	if len(output) > 0 {
		if _, err := d.stderr.Write(output); err != nil {
			return 0, err
		}
	}
	return len(data), nil
}

// Finish writes the rest of the output, and returns true if the command has succeeded. Call it
// after Stream has returned nil.
func (d *SuccessDetector) Finish() (succeeded bool, err error) {
	if len(d.pending) > 0 {
		_, err = d.stderr.Write(d.pending)
	}
	return d.found, err
}
