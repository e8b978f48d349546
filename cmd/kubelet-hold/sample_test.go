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
	"strings"
	"testing"
)

func TestAssignRoles(t *testing.T) {
	// A process is "input>files". A leading "+" makes it a child of the process before it. want has
	// a letter for each process: filter, daemon, or neither.
	for name, tc := range map[string]struct{ processes, want string }{
		"redirected daemon":         {">null", "-"},
		"daemon":                    {">out >null,err", "dd"},
		"command's own input":       {"own>out", "d"},
		"filter":                    {"a>out", "f"},
		"pipe without an output":    {"a>null >a", "--"},
		"descendants of a filter":   {"a>out +>null +>err", "fff"},
		"child of a daemon":         {">out +>null", "d-"},
		"filter below a daemon":     {">a +a>out", "df"},
		"writer to a filter":        {">a a>out", "df"},
		"chain of filters":          {">c c>b b>a a>out", "dfff"},
		"writer to a filter's part": {">b a>out +b>null", "dff"},
	} {
		var processes []remainingProcess
		for i, text := range strings.Fields(tc.processes) {
			p := remainingProcess{process: process{pid: i + 10, parent: 1}}
			text, isChild := strings.CutPrefix(text, "+")
			if isChild {
				p.parent = p.pid - 1
			}
			input, files, _ := strings.Cut(text, ">")
			p.inputPipe, p.files = input, strings.Split(files, ",")
			processes = append(processes, p)
		}
		roles := assignRoles(processes, "own", []string{"out", "err"})
		var got []byte
		for _, p := range processes {
			got = append(got, map[role]byte{roleNone: '-', roleDaemon: 'd', roleFilter: 'f'}[roles[p.pid]])
		}
		if string(got) != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
