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
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// forEachShell runs the test with each installed shell, under the name sh.
func forEachShell(t *testing.T, test func(t *testing.T, shell string)) {
	for _, name := range []string{"dash", "bash", "busybox"} {
		t.Run(name, func(t *testing.T) {
			path, err := exec.LookPath(name)
			if err != nil {
				t.Skip(err)
			}
			shell := filepath.Join(t.TempDir(), "sh")
			if err := os.Symlink(path, shell); err != nil {
				t.Fatal(err)
			}
			test(t, shell)
		})
	}
}

func runWrapped(t *testing.T, shell string, wrapped []string, input string) (string, error) {
	command := exec.CommandContext(t.Context(), shell, wrapped[1:]...)
	command.Env = []string{"PATH=/image", "LANG=C.UTF-8", "DYNAMIC_CONTAINER_TEMPORARY=attached"}
	command.Stdin = strings.NewReader(input)
	output, err := command.CombinedOutput()
	return string(output), err
}

func TestVariablesArriveLiterally(t *testing.T) {
	allBytes := []byte("BYTES=")
	for b := range byte(255) {
		allBytes = append(allBytes, b+1)
	}
	variables := []string{
		string(allBytes), "QUOTES=it's \"$(exit 1)\" `id` $$ $0 \\", "LINES=\n a\n\n", "EMPTY=", "TEXT=é€ā", "_line=mine", "IFS=x",
		"LARGE=" + strings.Repeat("x", 100_000), "a.b=it's\n", "-i=1", "BASH_FUNC_module%%=() { :\n}",
		"UID=7", "SHELLOPTS=x", "OPTIND=x", "RANDOM=x", "LC_ALL=missing", "LANG=missing", "TMOUT=1",
	}
	dropped := []string{"PATH=/user", "DYNAMIC_CONTAINER_TEMPORARY=logged", "DYNAMIC_CONTAINER_EXPIRES=true"}
	forEachShell(t, func(t *testing.T, shell string) {
		wrapped, input := withVariables([]string{"/bin/cat", "/proc/self/environ", "-"}, slices.Concat(variables, dropped))
		output, err := runWrapped(t, shell, wrapped, input+"own\ninput")
		if err != nil {
			t.Fatalf("%v: %.500s", err, output)
		}
		got := strings.Split(output, "\x00")
		for _, want := range slices.Concat(variables, []string{"PATH=/image", "DYNAMIC_CONTAINER_TEMPORARY=attached", "own\ninput"}) {
			if !slices.Contains(got, want) {
				t.Errorf("the output lacks %.300q", want)
			}
		}
		for _, unwanted := range dropped {
			if slices.Contains(got, unwanted) {
				t.Errorf("the command has %s", unwanted)
			}
		}
	})
}

func TestCommandDoesNotStartWithIncompleteVariables(t *testing.T) {
	forEachShell(t, func(t *testing.T, shell string) {
		wrapped, input := withVariables([]string{"/bin/echo", "started"}, []string{"A=1"})
		if output, err := runWrapped(t, shell, wrapped, strings.TrimSuffix(input, "\n")); err == nil || output != "" {
			t.Errorf("got output %q and error %v, want only an error", output, err)
		}
	})
}
