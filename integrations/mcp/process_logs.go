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
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
)

// The API serves only a container's current log file, and does not say whether there were earlier
// ones. The log of a process therefore begins with a marker line, which a rotation takes away.
const (
	startedMarker       = "[the process has started]"
	notExecutableMarker = "[the program is missing or not executable]"
	// markerRange is the part of the log that has the marker. The shell can print warnings first.
	markerRange = 4096
	// markerTimeout limits the wait for the marker, because the log can already have been rotated.
	markerTimeout = 5 * time.Second

	rotationNote = "The node has rotated the log, so earlier output is not available. To retain all output, redirect it to a file."
)

// printMarker merges stderr into stdout, so that no output of the process can overtake the marker.
// It looks for the program from the process's directory. changeDirectory reports a missing one.
const printMarker = `(cd "$1" 2>/dev/null || exit 0; case $2 in */*) [ -f "$2" ] && [ -x "$2" ] ;; *) command -v -- "$2" >/dev/null ;; esac) &&
echo '` + startedMarker + `' || echo '` + notExecutableMarker + `'
shift 2; exec "$@" 2>&1`

// withMarker wraps the command that newContainer has built from the input.
func withMarker(in containerInput, command []string) []string {
	return slices.Concat([]string{"/bin/sh", "-c", printMarker, "sh", absolutePath(in.Directory), in.Command[0]}, command)
}

// awaitMarker waits until a new process has logged its marker. It returns an error only if the
// marker says that the program cannot run.
func (s *server) awaitMarker(ctx context.Context, pod *v1.Pod, process, program string) error {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	// If the log is not available, read_process reports that.
	if marker, _ := s.readMarker(ctx, pod, v1.PodLogOptions{Container: process, Follow: true}); marker == notExecutableMarker {
		return fmt.Errorf("command: %q is missing or not executable; check the path and the image", program)
	}
	return nil
}

// readMarker returns "" if the current log file has no marker.
func (s *server) readMarker(ctx context.Context, pod *v1.Pod, options v1.PodLogOptions) (string, error) {
	options.LimitBytes = new(int64(markerRange))
	logs, err := s.pods().GetLogs(pod.Name, &options).Stream(ctx)
	if err != nil {
		return "", err
	}
	defer logs.Close() //nolint:errcheck
	lines := bufio.NewScanner(logs)
	for lines.Scan() {
		if line := lines.Text(); line == startedMarker || line == notExecutableMarker {
			return line, nil
		}
	}
	return "", lines.Err()
}

// readLog returns the last lines of a process's output, and whether its log has been rotated.
func (s *server) readLog(ctx context.Context, pod *v1.Pod, process string, lines int64) (_ output, isRotated bool, _ error) {
	logs, err := s.pods().GetLogs(pod.Name, &v1.PodLogOptions{Container: process, TailLines: &lines}).Stream(ctx)
	if err != nil {
		return output{}, false, err
	}
	defer logs.Close() //nolint:errcheck
	beginning, err := io.ReadAll(io.LimitReader(logs, markerRange))
	if err != nil {
		return output{}, false, err
	}
	beginning = bytes.Replace(beginning, []byte(startedMarker+"\n"), nil, 1)
	var buffer limitedBuffer
	if _, err := io.Copy(&buffer, io.MultiReader(bytes.NewReader(beginning), logs)); err != nil {
		return output{}, false, err
	}
	// Check last, in case the node has rotated the log just before the request above.
	marker, err := s.readMarker(ctx, pod, v1.PodLogOptions{Container: process})
	return buffer.output(), marker == "", err
}
