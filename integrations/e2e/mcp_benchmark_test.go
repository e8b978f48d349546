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

package e2e

import (
	"strings"
	"testing"

	"dynamic-containers/client/e2e/framework"
)

// BenchmarkMCP compares the tools with "kubectl exec". Run it with "make bench-clients".
func BenchmarkMCP(b *testing.B) {
	a := startAgent(newMCPFixture(b))
	id, _ := a.createWorkspace()
	pod := a.Start(framework.NewPod("main"))
	compare := func(name, tool string, args arguments, stdin, script string) {
		b.Run(name, func(b *testing.B) {
			framework.Compare(b, framework.Timed(func() { a.call(tool, args) }), framework.Timed(func() {
				command := a.Command("kubectl", "exec", pod.Name, "--stdin", "--", "sh", "-c", script)
				command.Stdin = strings.NewReader(stdin)
				a.Must(command.Run())
			}))
		})
	}
	for _, c := range []struct{ name, script string }{{"no-output", "true"}, {"5MB", "head -c 5000000 /dev/zero"}} {
		compare("run_command/"+c.name, "run_command", shell(id, c.script), "", c.script)
	}
	// One call reads at most 64 KiB of a file.
	for _, c := range []struct{ name, text string }{{"10B", "some text\n"}, {"5MB", strings.Repeat("some text\n", 500_000)}} {
		compare("write_file/"+c.name, "write_file", arguments{"workspace": id, "path": "file", "text": c.text}, c.text, "cat >/tmp/file")
		compare("read_file/"+c.name, "read_file", arguments{"workspace": id, "path": "file"}, "", "head -c 65536 /tmp/file")
	}
}
