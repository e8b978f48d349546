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

	"github.com/google/go-cmp/cmp"
)

func TestForkIsStandalone(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, testSeries)
	h.write("docs/README.md", "# Documentation\n")
	exported := filepath.Join(t.TempDir(), "new parent", "fork")
	h.must(func() error { return h.fork(exported) })
	want := h.files(h.tree(""))
	want["README.md"] = forkNotice + want["README.md"]
	want["docs/README.md"] = pageNotice("docs/README.md") + "# Documentation\n"
	if diff := cmp.Diff(want, h.files(exported)); diff != "" {
		t.Errorf("the fork differs from the composed tree and the documentation (-want +got):\n%s", diff)
	}
	if entries, _ := os.ReadDir(filepath.Dir(exported)); len(entries) != 1 {
		t.Errorf("the export left %v", entries)
	}
	if err := os.RemoveAll(h.root); err != nil {
		t.Fatal(err)
	}

	for command, want := range map[string]string{
		"log --format=%s upstream..": "docs: describe dynamic containers\nTest it\nAdd the rest\nFix ten\n",
		"describe":                   "v1.37.2+dynamic.1\n",
		"status --porcelain":         "",
		"remote":                     "",
		"fsck --no-progress":         "",
	} {
		if got, err := gitAt(exported).run(strings.Fields(command)...); err != nil || got != want {
			t.Errorf("git %s: got %q and error %v, want %q", command, got, err, want)
		}
	}
}

func TestForkAdaptsLinks(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, testSeries)
	// Upstream has a different file with this name.
	h.write("hack/run.sh", "")
	const unchanged = "[page](page.md#top) [site](https://example.com/a.patch) `handlers[0](event)`\n"
	h.write("docs/page.md", unchanged+"[numbers.go.patch](../pkg/numbers.go.patch) [the\nscript](../hack/run.sh)\n")
	exported := filepath.Join(t.TempDir(), "fork")
	h.must(func() error { return h.fork(exported) })

	want := pageNotice("docs/page.md") + unchanged + "[numbers.go](../pkg/numbers.go) the\nscript\n"
	if diff := cmp.Diff(want, h.files(exported)["docs/page.md"]); diff != "" {
		t.Errorf("unexpected page (-want +got):\n%s", diff)
	}
}

func TestForkRejectsExistingDirectory(t *testing.T) {
	h := withOverlay(t)
	dir := t.TempDir()
	h.wantLines(h.fails(func() error { return h.fork(dir) }),
		"cannot export to "+dir+": set DIR to a directory that does not exist yet")
}

func TestForkRejectsUnsavedEdits(t *testing.T) {
	h := withOverlay(t)
	h.edit("pkg/unsaved.go", "package numbers\n")
	parent := t.TempDir()
	lines := h.fails(func() error { return h.fork(filepath.Join(parent, "fork")) })
	h.wantLines(lines[:1], "_output/tree has unsaved edits:")
	if entries, _ := os.ReadDir(parent); len(entries) > 0 {
		t.Errorf("the failed export left %v", entries)
	}
}
