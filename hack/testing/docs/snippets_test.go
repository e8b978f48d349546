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
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// examples are the Go files that a test runs: TestRunExample in client/e2e, and go test itself.
var examples = []string{"client/examples/run/main.go", "client/dynamiccontainers/example_test.go"}

// TestGoSnippets validates that each Go code block of the documentation is a part of an example.
func TestGoSnippets(t *testing.T) {
	const root = "../../.."
	read := func(path string) string {
		data, err := os.ReadFile(filepath.Join(root, path))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	unindented := strings.NewReplacer("\t", "").Replace
	var code string
	for _, path := range examples {
		code += unindented(read(path))
	}
	pages, err := exec.Command("find", root, "-name", "_output", "-prune", "-o", "-name", "*.md", "-printf", "%P\n").Output()
	if err != nil {
		t.Fatal(err)
	}
	snippets := 0
	for page := range strings.FieldsSeq(string(pages)) {
		for _, block := range codeBlock.FindAllStringSubmatch(read(page), -1) {
			if block[2] != "go" {
				continue
			}
			snippets++
			if !strings.Contains(code, unindented(block[3])) {
				t.Errorf("%s: this snippet is in none of %v:\n%s", page, examples, block[3])
			}
		}
	}
	if snippets == 0 {
		t.Error("found no Go snippet")
	}
}
