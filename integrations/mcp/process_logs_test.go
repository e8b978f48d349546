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
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestMarkerWithDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "script"), []byte("#!/bin/sh\necho ran\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ directory, program, want string }{
		{dir, "./script", startedMarker + "\nran\n"},
		{dir, "./missing", notExecutableMarker},
		{dir, "missing-program", notExecutableMarker},
		{dir + "/missing", "./script", startedMarker + "\ndirectory: cannot enter"},
	} {
		in := containerInput{Command: []string{tc.program}, Directory: tc.directory}
		container, err := (&server{images: []string{"image"}}).newContainer(in)
		if err != nil {
			t.Fatal(err)
		}
		command := withMarker(in, container.Command)
		if got, err := exec.CommandContext(t.Context(), command[0], command[1:]...).Output(); !strings.HasPrefix(string(got), tc.want) {
			t.Errorf("%s in %s: got %q and error %v, want %q", tc.program, tc.directory, got, err, tc.want)
		}
	}
}
