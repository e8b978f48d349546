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
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRebase(t *testing.T) {
	h := withOverlay(t)
	h.replace("pkg/other.go", "v05 = 5", "v05 = 50")
	h.edit("staging/src/k8s.io/api/core/v1/types.go", "package v1\n\n// Pod can be changed.\ntype Pod struct{}\n")
	h.must(h.save)
	h.fillHeaders()
	h.must(h.compose)
	before := h.overlayFiles()

	next := nextRelease()
	kubernetes := next["k8s.io/kubernetes@v1.37.3"]
	// Upstream makes an unrelated change, a conflicting change, and the same change as a patch.
	kubernetes["pkg/numbers.go"] = "// Package numbers counts.\n" + strings.Replace(numbers(40), "v35 = 35", "v35 = 3500", 1)
	kubernetes["pkg/other.go"] = strings.Replace(numbers(20), "v05 = 5", "v05 = 55", 1)
	next["k8s.io/api@v0.37.3"]["core/v1/types.go"] = "package v1\n\n// Pod can be changed.\ntype Pod struct{}\n"
	h.pin(next)
	if got := h.fails(h.compose); len(got) != 3 {
		t.Errorf("want three patches to fail, got: %q", got)
	}

	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: conflict: run 'make tree', resolve the conflict markers in _output/tree, then run 'make save'")
	conflict := `
conflict: 1
  pkg/other.go.patch
    line 9
      upstream - v05 = 5
               + v05 = 55
      patch    - v05 = 5
               + v05 = 50
`
	want := `4 patches for upstream v1.37.3

unchanged: 1

rebased: 1
  pkg/numbers.go.patch

removed because upstream has the change: 1
  staging/src/k8s.io/api/core/v1/types.go.patch
` + conflict
	if diff := cmp.Diff(want, h.output.String()); diff != "" {
		t.Errorf("unexpected output (-want +got):\n%s", diff)
	}
	after := h.overlayFiles()
	for name := range before {
		switch name {
		case "pkg/numbers.go.patch", "pkg/other.go.patch", "staging/src/k8s.io/api/core/v1/types.go.patch":
		default:
			if before[name] != after[name] {
				t.Errorf("%s was changed", name)
			}
		}
	}

	// A second rebase reports the unresolved conflict again and changes nothing.
	h.fails(h.rebase)
	if got := h.output.String(); !strings.HasSuffix(got, conflict) {
		t.Errorf("the second rebase does not list the conflict: %s", got)
	}
	if diff := cmp.Diff(after, h.overlayFiles()); diff != "" {
		t.Errorf("the second rebase changed patches:\n%s", diff)
	}

	h.must(h.compose)
	if got, want := h.read(h.tree("pkg/numbers.go")), strings.Replace(kubernetes["pkg/numbers.go"], "v10 = 10", "v10 = 1000", 1); got != want {
		t.Errorf("unexpected merge (-want +got):\n%s", cmp.Diff(want, got))
	}
	if got := strings.Join(h.fails(h.verify), "\n"); !strings.Contains(got, "pkg/other.go.patch: has conflict markers") {
		t.Errorf("verify accepts conflict markers: %s", got)
	}
	if got := strings.Join(h.fails(h.series), "\n"); !strings.Contains(got, "pkg/other.go.patch: has conflict markers") {
		t.Errorf("series accepts conflict markers: %s", got)
	}
	h.edit("pkg/other.go", strings.Replace(numbers(20), "v05 = 5", "v05 = 5550", 1))
	h.must(h.save)
	h.must(h.verify)
	if diff := cmp.Diff("3 patches for upstream v1.37.3\n\nunchanged: 3\n", h.must(h.rebase)); diff != "" {
		t.Errorf("unexpected output (-want +got):\n%s", diff)
	}
}

func TestRebaseSkipsHandEditedPatch(t *testing.T) {
	const name = "pkg/numbers.go.patch"
	h := withOverlay(t)
	edited := strings.Replace(h.read(h.repo(name)), "v10 = 1000", "v10 = 1001", 1)
	h.write(name, edited)
	next := nextRelease()
	next["k8s.io/kubernetes@v1.37.3"]["pkg/numbers.go"] = "// Package numbers counts.\n" + numbers(40)
	h.pin(next)

	if got := strings.Join(h.fails(h.rebase), "\n"); !strings.Contains(got, "1: edited by hand") {
		t.Errorf("got error: %s", got)
	}
	if diff := cmp.Diff(edited, h.read(h.repo(name))); diff != "" {
		t.Errorf("the patch was changed:\n%s", diff)
	}
}

func TestRebaseContinuesAfterFailures(t *testing.T) {
	h := withOverlay(t)
	for name, content := range map[string]string{
		"pkg/other.go":        strings.Replace(numbers(20), "v05 = 5", "v05 = 50", 1),
		"pkg/numbers_test.go": "package numbers\n\nvar added = 1\n",
		"pkg/dos.txt":         "line ends\r\nthat we change\r\n",
	} {
		h.edit(name, content)
	}
	h.remove(h.tree("pkg/binary.bin"))
	h.must(h.save)
	h.fillHeaders()
	h.must(h.compose)
	before := h.overlayFiles()

	next := nextRelease()
	kubernetes := next["k8s.io/kubernetes@v1.37.3"]
	kubernetes["pkg/numbers.go"] = numbers(41)
	kubernetes["pkg/zz_generated.deepcopy.go"] += "\nvar upstream = 1\n"
	kubernetes["pkg/binary.bin"] = "\x00\x01\x02\x03"
	kubernetes["cmd/moved.go"] = "// Package numbers has moved.\n" + numbers(20)
	for _, name := range []string{"pkg/other.go", "pkg/numbers_test.go", "pkg/dos.txt"} {
		delete(kubernetes, name)
	}
	h.pin(next)
	if got := h.fails(h.compose); len(got) != 6 {
		t.Errorf("want all patches to fail, got: %q", got)
	}

	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: conflict in a generated file: run 'make tree', then 'git checkout upstream -- FILE' and the Generated-by command in _output/tree, then 'make save'",
		"  2: upstream deleted the file: check where the code moved, then remove the patch")
	want := `6 patches for upstream v1.37.3

rebased: 1
  pkg/numbers.go.patch

rebased onto a renamed file: 1
  cmd/moved.go.patch, was pkg/other.go

rebased, but upstream changed the file that the patch deletes: 1
  pkg/binary.bin.patch

conflict in a generated file: 1
  pkg/zz_generated.deepcopy.go.patch
      hack/update-codegen.sh

upstream deleted the file: 2
  pkg/dos.txt.patch
  pkg/numbers_test.go.patch
`
	if diff := cmp.Diff(want, h.output.String()); diff != "" {
		t.Errorf("unexpected output (-want +got):\n%s", diff)
	}

	for _, name := range []string{"pkg/dos.txt.patch", "pkg/numbers_test.go.patch"} {
		if h.overlayFiles()[name] != before[name] {
			t.Errorf("%s was changed although its upstream file no longer exists", name)
		}
		h.remove(h.repo(name))
	}
	h.must(h.compose)
	if got, want := h.read(h.tree("cmd/moved.go")), strings.Replace(kubernetes["cmd/moved.go"], "v05 = 5", "v05 = 50", 1); got != want {
		t.Errorf("unexpected merge (-want +got):\n%s", cmp.Diff(want, got))
	}
	if _, err := os.Stat(h.tree("pkg/binary.bin")); !os.IsNotExist(err) {
		t.Errorf("the file that a patch deletes exists: %v", err)
	}
	h.git("checkout", "upstream", "--", "pkg/zz_generated.deepcopy.go")
	h.must(h.save)
	h.must(h.rebase)
	h.must(h.verify)
}

// Upstream adopts a fix from this project, including its new files.
func TestRebaseWhenUpstreamAddsOverlayFiles(t *testing.T) {
	h := withOverlay(t)
	h.edit("pkg/taken.go", "package pkg\n\nvar taken = 1\n")
	h.edit("pkg/differs.go", "package pkg\n\nvar differs = 1\n")
	h.must(h.save)
	h.must(h.compose)

	next := nextRelease()
	kubernetes := next["k8s.io/kubernetes@v1.37.3"]
	kubernetes["pkg/taken.go"] = "package pkg\n\nvar taken = 1\n"
	kubernetes["pkg/differs.go"] = "package pkg\n\nvar differs = 2\n"
	h.pin(next)
	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: new file conflicts with an upstream file: remove the overlay file, run 'make tree', merge its content into _output/tree, then run 'make save'")
	want := "\nnew file removed because upstream has an identical file: 1\n  pkg/taken.go\n\nnew file conflicts with an upstream file: 1\n  pkg/differs.go\n"
	if got := h.output.String(); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want suffix %q", got, want)
	}
	h.remove(h.repo("pkg/differs.go"))
	h.must(h.compose)
	h.must(h.rebase)
}

func TestRebaseRenameCollision(t *testing.T) {
	h := withOverlay(t)
	h.replace("pkg/other.go", "v05 = 5", "v05 = 50")
	h.must(h.save)
	h.fillHeaders()
	h.must(h.compose)
	before := h.overlayFiles()["pkg/other.go.patch"]

	next := nextRelease()
	kubernetes := next["k8s.io/kubernetes@v1.37.3"]
	delete(kubernetes, "pkg/other.go")
	kubernetes["cmd/moved.go"] = numbers(20)
	h.pin(next)
	// Simulate a rebase that was interrupted after writing the new patch and before removing the old
	// patch.
	h.write("cmd/moved.go.patch", strings.ReplaceAll(before, "pkg/other.go", "cmd/moved.go"))

	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: upstream renamed the file to a path that already has a patch: apply the change to the new path by hand, then remove the old patch")
	if got := h.overlayFiles()["pkg/other.go.patch"]; got != before {
		t.Errorf("the patch was changed: %s", got)
	}
}

// An unresolved conflict is still reported after a rebase onto the following release.
func TestRebaseTwice(t *testing.T) {
	h := withOverlay(t)
	next := nextRelease()
	next["k8s.io/kubernetes@v1.37.3"]["pkg/numbers.go"] = strings.Replace(numbers(40), "v10 = 10", "v10 = 11", 1)
	h.pin(next)
	h.fails(h.rebase)
	h.must(h.compose)

	afterNext := map[string]map[string]string{}
	for name, files := range next {
		afterNext[strings.Replace(name, "37.3", "37.4", 1)] = files
	}
	afterNext["k8s.io/kubernetes@v1.37.4"]["pkg/numbers.go"] = strings.Replace(numbers(41), "v10 = 10", "v10 = 11", 1)
	h.pin(afterNext)
	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: conflict: run 'make tree', resolve the conflict markers in _output/tree, then run 'make save'")
}

func TestRebaseNeedsTheOldRelease(t *testing.T) {
	h := withOverlay(t)
	if err := os.RemoveAll(h.repo("_output")); err != nil {
		t.Fatal(err)
	}
	next := nextRelease()
	next["k8s.io/kubernetes@v1.37.3"]["pkg/numbers.go"] = numbers(41)
	delete(next["k8s.io/kubernetes@v1.37.3"], "pkg/zz_generated.deepcopy.go")
	h.pin(next)
	before := h.overlayFiles()
	h.wantLines(h.fails(h.rebase),
		"resolve the following, then run the rebase again:",
		"  1: upstream deleted the file: check where the code moved, then remove the patch",
		"  1: the base release of the patch is not imported: run 'make tree' with the old pins, then restore the new pins")
	if diff := cmp.Diff(before, h.overlayFiles()); diff != "" {
		t.Errorf("the overlay was changed:\n%s", diff)
	}
}
