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

package plugin

import (
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"
)

// TestContainerLogs validates that lines are not printed twice after a reconnect.
func TestContainerLogs(t *testing.T) {
	node := newFakeNode(t, newPod("main"))
	streams, _, out, errOut := genericiooptions.NewTestIOStreams()
	logs := &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}

	const first, second, third = "2026-01-01T00:00:01.1Z one\n", "2026-01-01T00:00:01.2Z  two\n", "2026-01-01T00:00:02Z three"
	node.logs(first)
	logs.printRemaining(t.Context())
	node.logs(first + second)
	logs.printRemaining(t.Context())
	logs.printRemaining(t.Context())
	node.logs(second + third)
	logs.printRemaining(t.Context())
	if want := "one\n two\nthree"; out.String() != want {
		t.Errorf("got output %q, want %q", out, want)
	}
	if errOut.String() != "" {
		t.Errorf("got warnings %q", errOut)
	}

	logs = &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}
	out.Reset()
	logs.skip(t.Context())
	node.logs(third + "\n2026-01-01T00:00:03Z four\n")
	logs.printRemaining(t.Context())
	if want := "four\n"; out.String() != want {
		t.Errorf("got output %q after skip, want %q", out, want)
	}

	// The runtime can write concurrent stdout and stderr lines in any order.
	logs = &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}
	out.Reset()
	node.logs(second + first + "2026-01-01T00:00:01.15Z between\n")
	logs.printRemaining(t.Context())
	logs.printRemaining(t.Context())
	if want := " two\none\nbetween\n"; out.String() != want {
		t.Errorf("got output %q for out-of-order timestamps, want %q", out, want)
	}

	// CRI-O gives the same timestamp to all lines that it reads at once.
	logs = &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}
	out.Reset()
	const same, too = "2026-01-01T00:00:01.1Z same\n", "2026-01-01T00:00:01.1Z too\n"
	node.logs(same + same)
	logs.printRemaining(t.Context())
	node.logs(same + same + too)
	logs.printRemaining(t.Context())
	if want := "same\nsame\ntoo\n"; out.String() != want {
		t.Errorf("got output %q for identical timestamps, want %q", out, want)
	}

	// Timestamps are in the node's time zone.
	logs = &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}
	out.Reset()
	node.logs("2026-01-01T00:00:01.1+05:45 Kathmandu\n")
	logs.printRemaining(t.Context())
	logs.printRemaining(t.Context())
	if want := "Kathmandu\n"; out.String() != want {
		t.Errorf("got output %q for a node in another time zone, want %q", out, want)
	}
}

func TestRotatedLogs(t *testing.T) {
	const at = "2026-01-01T00:00:01."
	for name, tc := range map[string]struct{ followed, newFile, want string }{
		"within the last line":     {followed: at + "1Z wait: done\n", newFile: at + "2Z done\n", want: "wait: done\n"},
		"within an earlier line":   {followed: at + "1Z wait: done\n" + at + "3Z a\n", newFile: at + "2Z done\n" + at + "3Z a\n" + at + "4Z b\n", want: "wait: done\na\nb\n"},
		"before a different line":  {followed: at + "1Z a\n", newFile: at + "2Z ab\n" + at + "3Z b\n", want: "a\nab\nb\n"},
		"before an identical line": {followed: at + "1Z a\n", newFile: at + "2Z a\n", want: "a\na\n"},
		"before an empty line":     {followed: at + "1Z a\n", newFile: at + "2Z \n", want: "a\n\n"},
	} {
		t.Run(name, func(t *testing.T) {
			node := newFakeNode(t, newPod("main"))
			streams, _, out, _ := genericiooptions.NewTestIOStreams()
			logs := &containerLogs{IOStreams: streams, pods: node.CoreV1().Pods("ns"), pod: "p", container: "main"}
			for _, response := range []string{tc.followed, tc.newFile, tc.newFile} {
				node.logs(response)
				logs.printRemaining(t.Context())
			}
			if out.String() != tc.want {
				t.Errorf("got output %q, want %q", out, tc.want)
			}
		})
	}
}
