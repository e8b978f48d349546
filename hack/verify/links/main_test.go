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
	"path/filepath"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return name
	}
	write("other.md", "# What `make up` does\n\n## Again\n\n## Again\n")
	write("script.sh", "")
	write("a.go", "package a\n\nfunc TestAddition(t *testing.T) {}\n\nvar _ = ginkgo.It(\"should add it\", nil)\n")

	for name, tc := range map[string]struct {
		text string
		// want is a substring of the expected error, or "" if all links are valid.
		want string
	}{
		"a file":                          {text: "[x](other.md)"},
		"a heading":                       {text: "[x](other.md#what-make-up-does)"},
		"a duplicate heading":             {text: "[x](other.md#again-1)"},
		"a heading of the same file":      {text: "# Here\n\n[x](#here)"},
		"a line of a file":                {text: "[x](script.sh#L10)"},
		"another site":                    {text: "[x](https://nowhere.invalid/x.md#y)"},
		"a link in code":                  {text: "`[x](missing.md)`\n\n    [x](missing.md)\n"},
		"a file that is missing":          {text: "[x](missing.md)", want: "broken link to missing.md"},
		"an image that is missing":        {text: "![x](missing.svg)", want: "broken link to missing.svg"},
		"a reference that is missing":     {text: "[x][1]\n\n[1]: missing.md", want: "broken link to missing.md"},
		"a heading that is missing":       {text: "[x](other.md#nothing)", want: "other.md has no such heading"},
		"a heading missing from the file": {text: "[x](#nothing)", want: "has no such heading"},
		"a Go file":                       {text: "[x](a.go)"},
		"a Go file that is missing":       {text: "[x](b.go)", want: "broken link to b.go"},
		"a test":                          {text: "[`TestAddition`](a.go)"},
		"a test that is missing":          {text: "| [`TestAdd`](a.go) |", want: "has no test TestAdd"},
		"a spec on two lines":             {text: "[should add\nit](a.go)"},
		"a spec that is missing":          {text: "[should add](a.go)", want: `has no spec "should add"`},
	} {
		t.Run(name, func(t *testing.T) {
			err := check(write("page.md", tc.text))
			if tc.want == "" && err != nil {
				t.Errorf("unexpected error: %v", err)
			}
			if tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want)) {
				t.Errorf("want an error containing %q, got: %v", tc.want, err)
			}
		})
	}
}
