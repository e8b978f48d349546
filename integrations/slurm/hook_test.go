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
	"slices"
	"strings"
	"testing"
)

// expand imitates how Slurm 24.11 expands "# %@:%b".
func expand(args []string, image string) string {
	var quoted []string
	for _, arg := range args {
		quoted = append(quoted, "'"+strings.ReplaceAll(arg, "'", `'"'"''`)+"'")
	}
	return "/bin/sh-cexec hook # " + strings.Join(quoted, " ") + ":" + image
}

func TestParseShellCommand(t *testing.T) {
	values := []string{"", "a b", "'", "''", "it's", `'"'"'`, `"'"''`, "' '", "':", "# '", "\n", "host:5000/a:1"}
	for _, first := range values {
		for _, second := range values {
			for _, wantImage := range values {
				wantArgs := []string{first, second}
				args, image, err := parseShellCommand(expand(wantArgs, wantImage))
				if err != nil || !slices.Equal(args, wantArgs) || image != wantImage {
					t.Errorf("got %q, %q, %v; want %q, %q", args, image, err, wantArgs, wantImage)
				}
			}
		}
	}
	for _, malformed := range []string{"", "# 'a", "# 'a'", "# 'a' image"} {
		if _, _, err := parseShellCommand(malformed); err == nil {
			t.Errorf("got no error for %q", malformed)
		}
	}
}
