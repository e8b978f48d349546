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

func TestSave(t *testing.T) {
	const header = "Why: The test needs a patch.\nKEP: correctness\n\n"
	for name, tc := range map[string]struct {
		edit func(*harness)
		// want holds the overlay files that change. "" means that the file is deleted or empty.
		want map[string]string
		// wantOutput is the expected output of save.
		wantOutput string
	}{
		"nothing edited": {
			edit:       func(*harness) {},
			wantOutput: "_output/tree has no edits\n",
		},
		"an upstream file": {
			edit: func(h *harness) { h.replace("cmd/dir with space/main.go", "main\n", "main\n\nfunc main() {}\n") },
			want: map[string]string{"cmd/dir with space/main.go.patch": "Why:\nKEP:\n\n" +
				"diff --git a/cmd/dir with space/main.go b/cmd/dir with space/main.go\n" +
				"INDEX\n--- a/cmd/dir with space/main.go\t\n+++ b/cmd/dir with space/main.go\t\n@@ -1 +1,3 @@\n package main\n+\n+func main() {}\n"},
			wantOutput: "wrote   cmd/dir with space/main.go.patch\nnote: cmd/dir with space/main.go.patch needs its header filled in\n",
		},
		"a patched file keeps its header": {
			edit: func(h *harness) { h.replace("pkg/numbers.go", "v30 = 30", "v30 = 3000") },
			want: map[string]string{"pkg/numbers.go.patch": header +
				"diff --git a/pkg/numbers.go b/pkg/numbers.go\nINDEX\n--- a/pkg/numbers.go\n+++ b/pkg/numbers.go\n" +
				"@@ -13,3 +13,3 @@ var (\n \tv09 = 9\n-\tv10 = 10\n+\tv10 = 1000\n \tv11 = 11\n" +
				"@@ -33,3 +33,3 @@ var (\n \tv29 = 29\n-\tv30 = 30\n+\tv30 = 3000\n \tv31 = 31\n"},
			wantOutput: "wrote   pkg/numbers.go.patch\n",
		},
		"a generated file keeps its Generated-by header": {
			edit: func(h *harness) { h.replace("pkg/zz_generated.deepcopy.go", "generated = 1", "generated = 2") },
			want: map[string]string{"pkg/zz_generated.deepcopy.go.patch": "Why: The test needs a patch.\nKEP: correctness\nGenerated-by: hack/update-codegen.sh\n\n" +
				"diff --git a/pkg/zz_generated.deepcopy.go b/pkg/zz_generated.deepcopy.go\nINDEX\n--- a/pkg/zz_generated.deepcopy.go\n+++ b/pkg/zz_generated.deepcopy.go\n" +
				"@@ -3 +3,3 @@\n package numbers\n+\n+var generated = 2\n"},
			wantOutput: "wrote   pkg/zz_generated.deepcopy.go.patch\n",
		},
		"a reverted edit": {
			edit:       func(h *harness) { h.edit("pkg/numbers.go", numbers(40)) },
			want:       map[string]string{"pkg/numbers.go.patch": ""},
			wantOutput: "removed pkg/numbers.go.patch\n",
		},
		"an upstream file deleted": {
			edit: func(h *harness) { h.remove(h.tree("pkg/numbers_test.go")) },
			want: map[string]string{"pkg/numbers_test.go.patch": "Why:\nKEP:\n\n" +
				"diff --git a/pkg/numbers_test.go b/pkg/numbers_test.go\ndeleted file mode 100644\nINDEX\n--- a/pkg/numbers_test.go\n+++ /dev/null\n@@ -1 +0,0 @@\n-package numbers\n"},
			wantOutput: "wrote   pkg/numbers_test.go.patch\nnote: pkg/numbers_test.go.patch needs its header filled in\n",
		},
		"a new file": {
			edit:       func(h *harness) { h.edit("staging/src/k8s.io/api/new/new.go", "package new\n") },
			want:       map[string]string{"staging/src/k8s.io/api/new/new.go": "package new\n"},
			wantOutput: "wrote   staging/src/k8s.io/api/new/new.go\n",
		},
		"a new file that is empty": {
			edit:       func(h *harness) { h.edit("pkg/empty", "") },
			want:       map[string]string{"pkg/empty": ""},
			wantOutput: "wrote   pkg/empty\n",
		},
		"a new file with line endings that upstream's .gitattributes would convert": {
			edit:       func(h *harness) { h.edit("pkg/new.txt", "line\r\n") },
			want:       map[string]string{"pkg/new.txt": "line\r\n"},
			wantOutput: "wrote   pkg/new.txt\n",
		},
		"an overlay file": {
			edit:       func(h *harness) { h.replace("pkg/dynamic/dynamic.go", "package dynamic", "package dynamic // edited") },
			want:       map[string]string{"pkg/dynamic/dynamic.go": license + "package dynamic // edited\n"},
			wantOutput: "wrote   pkg/dynamic/dynamic.go\n",
		},
		"an overlay file deleted": {
			edit:       func(h *harness) { h.remove(h.tree("pkg/dynamic/dynamic.go")) },
			want:       map[string]string{"pkg/dynamic/dynamic.go": ""},
			wantOutput: "removed pkg/dynamic/dynamic.go\n",
		},
		"commits and a binary file": {
			edit: func(h *harness) {
				h.edit("pkg/binary.bin", "\x00\x03")
				h.git("-c", "user.name=me", "-c", "user.email=me@localhost", "commit", "--quiet", "--all", "-m", "my work")
			},
			want: map[string]string{"pkg/binary.bin.patch": "Why:\nKEP:\n\n" +
				"diff --git a/pkg/binary.bin b/pkg/binary.bin\nINDEX\nGIT binary patch\nliteral 2\nJcmZQz1^@sB00aO4\n\nliteral 3\nKcmZQzWC8#H2LJ>B\n\n"},
			wantOutput: "wrote   pkg/binary.bin.patch\nnote: pkg/binary.bin.patch needs its header filled in\n",
		},
		"line endings are preserved": {
			edit: func(h *harness) { h.edit("pkg/dos.txt", "line ends\r\nthat stay\r\n") },
			want: map[string]string{"pkg/dos.txt.patch": "Why:\nKEP:\n\n" +
				"diff --git a/pkg/dos.txt b/pkg/dos.txt\nINDEX\n--- a/pkg/dos.txt\n+++ b/pkg/dos.txt\n@@ -1,2 +1,2 @@\n line ends\r\n-that must stay\r\n+that stay\r\n"},
			wantOutput: "wrote   pkg/dos.txt.patch\nnote: pkg/dos.txt.patch needs its header filled in\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := withOverlay(t)
			before := h.overlayFiles()
			tc.edit(h)
			edited := h.files(h.tree(""))
			if diff := cmp.Diff(tc.wantOutput, h.must(h.save)); diff != "" {
				t.Errorf("unexpected output (-want +got):\n%s", diff)
			}

			changed := map[string]string{}
			after := h.overlayFiles()
			for file, content := range after {
				if old, ok := before[file]; !ok || old != content {
					changed[file] = content
				}
			}
			for file := range before {
				if _, ok := after[file]; !ok {
					changed[file] = ""
				}
			}
			for file := range changed {
				if want, ok := tc.want[file]; ok {
					tc.want[file] = maskIndex(want)
					changed[file] = maskIndex(changed[file])
				}
			}
			if diff := cmp.Diff(tc.want, changed); diff != "" && len(tc.want)+len(changed) > 0 {
				t.Errorf("unexpected overlay changes (-want +got):\n%s", diff)
			}

			// After save, the tree is clean and composing from scratch reproduces it.
			if out := h.must(h.compose); !strings.Contains(out, "up to date") {
				t.Errorf("the tree is not up to date after save: %s", out)
			}
			if got := h.git("status", "--porcelain"); got != "" {
				t.Errorf("git reports changes after save:\n%s", got)
			}
			if err := os.RemoveAll(h.tree("")); err != nil {
				t.Fatal(err)
			}
			h.must(h.compose)
			if diff := cmp.Diff(edited, h.files(h.tree(""))); diff != "" {
				t.Errorf("the recomposed tree differs from the saved tree (-want +got):\n%s", diff)
			}
		})
	}
}

// maskIndex replaces the index line with a placeholder. compose verifies the hashes.
func maskIndex(patch string) string {
	return indexLine.ReplaceAllString(patch, "INDEX")
}

func TestSaveRejectsUnsupportedEdits(t *testing.T) {
	h := withOverlay(t)
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", home)
	writeFile(t, filepath.Join(home, "git", "ignore"), "*.scratch.go\n")
	h.edit("go.mod", "module k8s.io/kubernetes\n")
	h.edit("new-at-the-top.txt", "x\n")
	h.edit("pkg/new.patch", "x\n")
	h.edit("pkg/new.ignored", "x\n")
	h.edit("pkg/new.scratch.go", "package numbers\n")
	if err := os.Symlink("numbers.go", h.tree("pkg/link.go")); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(h.tree("pkg/other.go"), 0o755); err != nil {
		t.Fatal(err)
	}
	h.edit("pkg/fine.go", "package numbers\n")

	overlay := h.overlayFiles()
	tree := h.files(h.tree(""))
	h.wantLines(h.fails(h.save),
		"nothing was saved:",
		"go.mod: only changes in api, cmd, pkg, plugin, staging, test can be saved",
		"new-at-the-top.txt: only changes in api, cmd, pkg, plugin, staging, test can be saved",
		"pkg/link.go: only regular files can be saved",
		"pkg/new.patch: a new file cannot be named *.patch: the overlay reserves that suffix for patches",
		"pkg/other.go: the mode of an upstream file cannot be changed (it is 100644)")
	for _, file := range []string{"new-at-the-top.txt", "pkg/new.patch", "pkg/link.go"} {
		h.remove(h.tree(file))
	}
	h.git("checkout", "--quiet", "go.mod", "pkg/other.go")
	h.wantLines(h.fails(h.save), "nothing was saved:",
		"pkg/new.ignored: ignored by this repository (.gitignore or your own excludes)",
		"pkg/new.scratch.go: ignored by this repository (.gitignore or your own excludes)")
	if diff := cmp.Diff(overlay, h.overlayFiles()); diff != "" {
		t.Errorf("the overlay was changed:\n%s", diff)
	}
	if got := h.read(h.tree("pkg/fine.go")); got != tree["pkg/fine.go"] {
		t.Errorf("an edit was lost: %q", got)
	}
}

func TestSaveRejectsConflicts(t *testing.T) {
	h := withOverlay(t)
	// Simulate a pull that changes overlay files that were also edited in the tree.
	h.write("pkg/dynamic/dynamic.go", license+"package dynamic // theirs\n")
	h.remove(h.repo("pkg/numbers.go.patch"))
	h.write("pkg/both.go", "package numbers // theirs\n")
	h.write("pkg/theirs.go", "package numbers\n")

	h.replace("pkg/dynamic/dynamic.go", "package dynamic", "package dynamic // local")
	h.replace("pkg/numbers.go", "v30 = 30", "v30 = 3000")
	h.edit("pkg/both.go", "package numbers // local\n")
	h.edit("pkg/local.go", "package numbers\n")

	before := h.overlayFiles()
	h.wantLines(h.fails(h.save),
		"nothing was saved:",
		"pkg/both.go: conflict: the file also changed in the overlay after the tree was composed",
		"pkg/dynamic/dynamic.go: conflict: the file also changed in the overlay after the tree was composed",
		"pkg/numbers.go: conflict: the file also changed in the overlay after the tree was composed")
	if diff := cmp.Diff(before, h.overlayFiles()); diff != "" {
		t.Errorf("the overlay was changed:\n%s", diff)
	}

	// After the tree matches the overlay, save succeeds and compose applies the other pulled changes.
	h.edit("pkg/dynamic/dynamic.go", license+"package dynamic // theirs\n")
	h.edit("pkg/numbers.go", numbers(40))
	h.edit("pkg/both.go", "package numbers // theirs\n")
	if diff := cmp.Diff("wrote   pkg/local.go\n", h.must(h.save)); diff != "" {
		t.Errorf("unexpected output (-want +got):\n%s", diff)
	}
	h.must(h.compose)
	if got := h.read(h.tree("pkg/theirs.go")); got != "package numbers\n" {
		t.Errorf("got %q", got)
	}
}

func TestSavePreservesModeOfNewFiles(t *testing.T) {
	h := withOverlay(t)
	h.edit("test/run.sh", "#!/bin/sh\n")
	if err := os.Chmod(h.tree("test/run.sh"), 0o755); err != nil {
		t.Fatal(err)
	}
	h.must(h.save)
	if err := os.RemoveAll(h.tree("")); err != nil {
		t.Fatal(err)
	}
	h.must(h.compose)
	for _, file := range []string{h.repo("test/run.sh"), h.tree("test/run.sh")} {
		if info, err := os.Stat(file); err != nil || info.Mode().Perm()&0o111 == 0 {
			t.Errorf("%s is not executable (%v)", file, err)
		}
	}
}

// If save is interrupted after writing the overlay but before updating the composed commit, the
// next save finds the same edits.
func TestSaveCanBeRepeated(t *testing.T) {
	h := withOverlay(t)
	composed := h.git("rev-parse", "HEAD")
	h.replace("pkg/numbers.go", "v30 = 30", "v30 = 3000")
	h.edit("pkg/new.go", "package numbers\n")
	h.must(h.save)
	after := h.overlayFiles()
	h.git("reset", "--quiet", "--mixed", composed)
	h.git("update-ref", composedTag, composed)

	h.must(h.save)
	if diff := cmp.Diff(after, h.overlayFiles()); diff != "" {
		t.Errorf("the overlay changed (-want +got):\n%s", diff)
	}
	if out := h.must(h.compose); !strings.Contains(out, "up to date") {
		t.Errorf("got: %s", out)
	}
}

func TestSaveNeedsATree(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.wantLines(h.fails(h.save), "_output/tree does not exist: run 'make tree'")
	if left, _ := filepath.Glob(h.repo("_output/tree/*")); len(left) > 0 {
		t.Errorf("unexpected leftover files: %v", left)
	}
}
