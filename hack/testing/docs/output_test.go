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

package docs

import (
	"regexp"
	"strings"
	"testing"
)

// variable matches what differs between runs: the suffixes of generated names, durations, and the
// spaces that align columns.
var variable = regexp.MustCompile(`(-[bcdfghjklmnpqrstvwxz2456789]{5,10})+\b|\b\d+ ms\b|\b(\d+[ms])+\b|\s+`)

// progress matches the lines that the plugin prints only if the node is slow.
var progress = regexp.MustCompile(`(?m)^(warning: )?waiting for container .*\n`)

// matchesOutput returns true if the output is the text that a page shows. In that text, "..."
// stands for any output.
func matchesOutput(shown, output string) bool {
	normalize := func(text string) string {
		return variable.ReplaceAllStringFunc(strings.TrimSpace(text), func(match string) string {
			if strings.TrimSpace(match) == "" {
				return " "
			}
			return "*"
		})
	}
	var parts []string
	for part := range strings.SplitSeq(shown, "...") {
		parts = append(parts, regexp.QuoteMeta(normalize(part)))
	}
	pattern := regexp.MustCompile("^" + strings.Join(parts, ".*") + "$")
	return pattern.MatchString(normalize(output)) || pattern.MatchString(normalize(progress.ReplaceAllString(output, "")))
}

func TestMatchesOutput(t *testing.T) {
	const output = "warning: slow\npod/web-5c8d7b6f9-7kq2x   Running   7s\nexit code 1\n"
	if !matchesOutput(output, "waiting for container w: ContainerCreating\n"+output) {
		t.Error("a line of progress changes the result")
	}
	for shown, want := range map[string]bool{
		output: true,
		"...\npod/web-6d9f8c7b5-w4n8d Running 1m2s\n...\n": true,
		"warning: ...\nexit code 1\n":                      true,
		"pod/web-5c8d7b6f9-7kq2x Running 7s\nexit code 1":  false,
		"...\npod/web-5c8d7b6f9-7kq2x Pending 7s\n...\n":   false,
		"...\nexit code 2\n":                               false,
	} {
		if got := matchesOutput(shown, output); got != want {
			t.Errorf("got %v for %q, want %v", got, shown, want)
		}
	}
}
