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
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestComposeUpstreamLayout(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.must(h.compose)

	want := map[string]string{}
	maps.Copy(want, fakeModules()["k8s.io/kubernetes@v1.37.2"])
	for file, content := range fakeModules()["k8s.io/api@v0.37.2"] {
		want["staging/src/k8s.io/api/"+file] = content
	}
	delete(want, "vendor/OWNERS")
	want["go.mod"] = "module k8s.io/kubernetes\n\ngo 1.26.0\n\nrequire k8s.io/api v0.0.0\n\nreplace k8s.io/api => ./staging/src/k8s.io/api\n"
	want["go.work"] = "go 1.26.0\n\nuse (\n\t.\n\t./staging/src/k8s.io/api\n\t./hack/overrides\n)\n"
	want["hack/overrides/go.mod"] = "module overrides\n"
	want["hack/overrides/go.sum"] = ""
	want["hack/tools/go.mod"] = "module tools\n"
	want["hack/tools/go.sum"] = ""
	want["hack/tools/go.work"] = "use .\n"
	want["hack/lib/version.sh"] = `[[ "${KUBE_GIT_VERSION}" != *+* ]] && [[ "${DASHES_IN_VERSION}" == "--" ]]`
	want["Makefile"] = want["build/root/Makefile"]
	want["vendor/modules.txt"] = "## workspace\n# k8s.io/api v0.0.0 => ./staging/src/k8s.io/api\n## explicit; go 1.26.0\n"
	if diff := cmp.Diff(want, h.files(h.tree(""))); diff != "" {
		t.Errorf("unexpected tree (-want +got):\n%s", diff)
	}

	if info, err := os.Stat(h.tree("hack/run.sh")); err != nil || info.Mode().Perm()&0o111 == 0 {
		t.Errorf("script is not executable: mode %v, error %v", info.Mode(), err)
	}
	if got, want := h.git("log", "--format=%s"), "dynamic containers\nupstream v1.37.2"; got != want {
		t.Errorf("unexpected commits: %s", got)
	}
	if got := h.git("status", "--porcelain"); got != "" {
		t.Errorf("git reports changes in a new tree:\n%s", got)
	}
	if leftovers, _ := filepath.Glob(h.tree(".new*")); len(leftovers) > 0 {
		t.Errorf("unexpected leftover files: %v", leftovers)
	}
}

func TestTreeHasVersionTag(t *testing.T) {
	h := withOverlay(t)
	if got, want := h.git("describe"), "v1.37.2+dynamic.1"; got != want {
		t.Errorf("after a save, the tree has version %s, want %s", got, want)
	}
	h.write(versionSuffixFile, "+dynamic.2\n")
	h.must(h.compose)
	if got, want := h.git("describe"), "v1.37.2+dynamic.2"; got != want {
		t.Errorf("with a new suffix, the tree has version %s, want %s", got, want)
	}
}

func TestComposeTwiceChangesNothing(t *testing.T) {
	h := withOverlay(t)
	before := modTimes(h)
	head := h.git("rev-parse", "HEAD")
	if out := h.must(h.compose); !strings.Contains(out, "up to date") {
		t.Errorf("want the tree to be reported as up to date, got: %s", out)
	}
	if diff := cmp.Diff(before, modTimes(h)); diff != "" {
		t.Errorf("files were touched:\n%s", diff)
	}
	if got := h.git("rev-parse", "HEAD"); got != head {
		t.Errorf("HEAD moved from %s to %s", head, got)
	}
}

func TestComposeIsReproducible(t *testing.T) {
	h := withOverlay(t)
	head := h.git("rev-parse", "HEAD")
	if err := os.RemoveAll(h.tree("")); err != nil {
		t.Fatal(err)
	}
	h.must(h.compose)
	if got := h.git("rev-parse", "HEAD"); got != head {
		t.Errorf("recomposed tree has commit %s, want %s", got, head)
	}
}

func TestComposeFromSourceArchive(t *testing.T) {
	h := withOverlay(t)
	want := h.git("rev-parse", "HEAD")
	for _, dir := range []string{".git", "_output"} {
		if err := os.RemoveAll(h.repo(dir)); err != nil {
			t.Fatal(err)
		}
	}
	h.write("pkg/file.ignored", "not part of the overlay\n")
	h.must(h.compose)
	h.must(h.verify)
	if got := h.git("rev-parse", "HEAD"); got != want {
		t.Errorf("the tree has commit %s, but the tree of a clone has %s", got, want)
	}

	h.edit("pkg/new.ignored", "would be lost\n")
	h.wantLines(h.fails(h.save), "nothing was saved:", "pkg/new.ignored: ignored by this repository (.gitignore or your own excludes)")

	t.Chdir(h.tree("pkg"))
	if root, err := findRoot(); err != nil || filepath.Base(root) != filepath.Base(h.root) {
		t.Errorf("findRoot returned %q and error %v, want %s", root, err, h.root)
	}
}

func TestComposeTouchesOnlyChangedFiles(t *testing.T) {
	h := withOverlay(t)
	before := modTimes(h)
	h.write("pkg/dynamic/dynamic.go", license+"package dynamic // changed\n")
	h.write("pkg/new.go", license+"package pkg\n")
	h.remove(h.repo("staging/src/k8s.io/api/core/v1/dynamic.go"))
	h.remove(h.repo("pkg/dynamic/dynamic_test.go"))
	h.must(h.compose)

	after := modTimes(h)
	var touched []string
	for name, when := range after {
		if !when.Equal(before[name]) {
			touched = append(touched, name)
		}
	}
	for name := range before {
		if _, ok := after[name]; !ok {
			touched = append(touched, "-"+name)
		}
	}
	slices.Sort(touched)
	h.wantLines(touched, "-pkg/dynamic/dynamic_test.go", "-staging/src/k8s.io/api/core/v1/dynamic.go", "pkg/dynamic/dynamic.go", "pkg/new.go")
	if got := h.read(h.tree("pkg/dynamic/dynamic.go")); !strings.Contains(got, "changed") {
		t.Errorf("the overlay change was not applied: %s", got)
	}
	if got := h.git("status", "--porcelain"); got != "" {
		t.Errorf("git reports changes:\n%s", got)
	}
}

// An overlay directory can be replaced by a file with the same name, and vice versa.
func TestComposeReplacesDirectoryWithFile(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.write("pkg/thing/a/b.txt", "b\n")
	h.must(h.compose)
	if err := os.RemoveAll(h.repo("pkg/thing")); err != nil {
		t.Fatal(err)
	}
	h.write("pkg/thing", "file\n")
	h.must(h.compose)
	if got := h.read(h.tree("pkg/thing")); got != "file\n" {
		t.Errorf("got %q", got)
	}
	h.remove(h.repo("pkg/thing"))
	h.write("pkg/thing/a/b.txt", "b\n")
	h.must(h.compose)
	if got := h.read(h.tree("pkg/thing/a/b.txt")); got != "b\n" {
		t.Errorf("got %q", got)
	}
}

func modTimes(h *harness) map[string]time.Time {
	h.Helper()
	times := map[string]time.Time{}
	for name := range h.files(h.tree("")) {
		info, err := os.Stat(h.tree(name))
		if err != nil {
			h.Fatal(err)
		}
		times[name] = info.ModTime()
	}
	return times
}

func TestComposeRejectsUnsavedEdits(t *testing.T) {
	h := withOverlay(t)
	h.replace("pkg/other.go", "v05 = 5", "v05 = 50")
	h.git("add", "pkg/other.go") // Staged edits are also unsaved.
	h.remove(h.tree("pkg/dos.txt"))
	h.edit("pkg/untracked.go", "package numbers\n")
	h.edit("pkg/ignored.out", "not an edit\n")
	h.replace("pkg/numbers.go", "v20 = 20", "v20 = 2000")
	h.git("-c", "user.name=me", "-c", "user.email=me@localhost", "commit", "--quiet", "-m", "my work", "pkg/numbers.go")
	h.write("pkg/more.go", license+"package numbers\n")

	before := h.files(h.tree(""))
	h.wantLines(h.fails(h.compose),
		"_output/tree has unsaved edits:",
		"  deleted   pkg/dos.txt",
		"  modified  pkg/numbers.go",
		"  modified  pkg/other.go",
		"  added     pkg/untracked.go",
		"  commit    "+h.git("log", "-1", "--format=%h")+" my work",
		"Nothing was changed. Run 'make save' to write the edits to the overlay.")
	if diff := cmp.Diff(before, h.files(h.tree(""))); diff != "" {
		t.Errorf("the tree was changed:\n%s", diff)
	}

	h.must(h.save)
	h.must(h.compose)
	if got := h.read(h.tree("pkg/more.go")); got != license+"package numbers\n" {
		t.Errorf("got %q", got)
	}
}

func TestComposeListsEveryFailure(t *testing.T) {
	h := withOverlay(t)
	zeros := strings.Repeat("0", 40)
	numbers := h.read(h.repo("pkg/numbers.go.patch"))
	index := indexLine.FindStringSubmatch(numbers)
	head := h.git("rev-parse", "HEAD")
	other, err := gitAt(h.tree("")).run("rev-parse", "upstream:pkg/other.go")
	if err != nil {
		t.Fatal(err)
	}
	otherBlob := strings.TrimSpace(other)

	// The upstream file does not match the patch's base hash.
	h.write("pkg/numbers.go.patch", strings.Replace(numbers, index[1], zeros, 1))
	// The result does not match the hash in the patch's index line.
	generated := h.read(h.repo("pkg/zz_generated.deepcopy.go.patch"))
	wrong := strings.Replace(generated, "generated = 1", "generated = 2", 1)
	h.write("pkg/zz_generated.deepcopy.go.patch", wrong)
	hash, err := gitAt(h.tree("")).pipe(strings.NewReader(strings.Replace(h.read(h.tree("pkg/zz_generated.deepcopy.go")), "generated = 1", "generated = 2", 1)), "hash-object", "--stdin")
	if err != nil {
		t.Fatal(err)
	}
	// The context does not match.
	h.write("pkg/other.go.patch", fmt.Sprintf("diff --git a/pkg/other.go b/pkg/other.go\nindex %s..%s 100644\n--- a/pkg/other.go\n+++ b/pkg/other.go\n@@ -1 +1 @@\n-package nowhere\n+package somewhere\n", otherBlob, zeros))
	h.write("pkg/gone.go.patch", fmt.Sprintf("diff --git a/pkg/gone.go b/pkg/gone.go\nindex %s..%s 100644\n", zeros, zeros))
	h.write("pkg/dos.txt", "overlay\n")
	h.write("pkg/text.txt.patch", "not a patch\n")

	got := h.fails(h.compose)
	slices.Sort(got)
	h.wantLines(got,
		"pkg/dos.txt: would overwrite an upstream file: change it with a patch (edit it in _output/tree, then 'make save'), or see docs/development/contributing.md if a new release added it",
		"pkg/gone.go.patch: there is no upstream file pkg/gone.go",
		"pkg/numbers.go.patch: upstream file pkg/numbers.go changed: the patch expected "+zeros+", found "+index[1]+" (see docs/development/contributing.md)",
		"pkg/other.go.patch: corrupt patch: git apply: error: patch failed: pkg/other.go:1; error: pkg/other.go: patch does not apply (edit the tree and 'make save' instead of editing patches)",
		"pkg/text.txt.patch: must contain the diff of exactly one file, found 0",
		"pkg/zz_generated.deepcopy.go.patch: corrupt patch: its index line expects "+indexLine.FindStringSubmatch(wrong)[2]+", but the result is "+strings.TrimSpace(hash)+" (edit the tree and 'make save' instead of editing patches)",
	)
	if got := h.git("rev-parse", "HEAD"); got != head {
		t.Errorf("HEAD moved from %s to %s", head, got)
	}
	if got := h.git("status", "--porcelain"); got != "" {
		t.Errorf("the tree was changed:\n%s", got)
	}
}

func TestComposeRejectsMalformedPatches(t *testing.T) {
	h := withOverlay(t)
	good := h.read(h.repo("pkg/numbers.go.patch"))
	hash := strings.Repeat("a", 40)
	for name, tc := range map[string]struct {
		text, want string
	}{
		"no diff":            {"Why: x.\n", "pkg/numbers.go.patch: must contain the diff of exactly one file, found 0"},
		"two files":          {good + good, "pkg/numbers.go.patch: must contain the diff of exactly one file, found 2"},
		"other file":         {strings.ReplaceAll(good, "numbers.go", "other.go"), `pkg/numbers.go.patch: must change pkg/numbers.go: expected the line "diff --git a/pkg/numbers.go b/pkg/numbers.go"`},
		"abbreviated hashes": {indexLine.ReplaceAllString(good, "index abcdef1..abcdef2 100644"), "pkg/numbers.go.patch: has no index line with full hashes: write it with 'make save'"},
		"new file":           {"diff --git a/pkg/numbers.go b/pkg/numbers.go\nnew file mode 100644\nindex " + hash + ".." + hash + "\n", "pkg/numbers.go.patch: adds a file: store new files in the overlay without the .patch suffix"},
		"mode":               {"diff --git a/pkg/numbers.go b/pkg/numbers.go\nold mode 100644\nnew mode 100755\n", "pkg/numbers.go.patch: changes the mode of an upstream file, which is not supported"},
	} {
		t.Run(name, func(t *testing.T) {
			h.write("pkg/numbers.go.patch", tc.text)
			h.wantLines(h.fails(h.compose), tc.want)
		})
	}
}

func TestComposeRejectsNonRegularFiles(t *testing.T) {
	h := withOverlay(t)
	if err := os.Symlink("numbers.go", h.repo("pkg/link.go")); err != nil {
		t.Fatal(err)
	}
	h.write("pkg/inner/file.go", "package inner\n")
	for _, args := range [][]string{{"init", "--quiet"}, {"-c", "user.name=me", "-c", "user.email=me@localhost", "commit", "--quiet", "--allow-empty", "-m", "inner"}} {
		if _, err := gitAt(h.repo("pkg/inner")).run(args...); err != nil {
			t.Fatal(err)
		}
	}
	h.wantLines(h.fails(h.compose),
		"pkg/inner: the overlay can contain only regular files",
		"pkg/link.go: the overlay can contain only regular files")
}

func TestComposeChecksThePins(t *testing.T) {
	for name, tc := range map[string]struct {
		corrupt func(*harness)
		want    string
	}{
		"wrong checksum": {
			func(h *harness) { h.write("go.sum", strings.Replace(h.read(h.repo("go.sum")), "h1:", "h1:x", 1)) },
			"checksum mismatch: go.sum has h1:x",
		},
		"edited module": {
			func(h *harness) {
				// Exceed every buffer, so that git has read part of the module before the checksum is verified.
				writeFile(h.T, filepath.Join(h.modules, "k8s.io/api@v0.37.2/extra.go"), strings.Repeat("package api\n", 1<<19))
			},
			"k8s.io/api@v0.37.2: checksum mismatch: go.sum has",
		},
		"no checksum": {
			func(h *harness) { h.write("go.sum", "") },
			"go.sum has no checksum for k8s.io/api@v0.37.2",
		},
		"module dropped by tidy": {
			func(h *harness) {
				h.write("go.mod", strings.Replace(h.read(h.repo("go.mod")), "require k8s.io/api v0.37.2\n", "", 1))
			},
			"go.mod must pin these modules at v0.37.2 to match k8s.io/kubernetes v1.37.2: k8s.io/api (see docs/development/contributing.md)",
		},
		"kubernetes dropped by tidy": {
			func(h *harness) { h.write("go.mod", "module dynamic-containers\n") },
			"go.mod does not pin k8s.io/kubernetes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, fakeModules())
			good := []string{h.read(h.repo("go.mod")), h.read(h.repo("go.sum"))}
			tc.corrupt(h)
			if got := strings.Join(h.fails(h.compose), "\n"); !strings.Contains(got, tc.want) {
				t.Errorf("got %q, want %q", got, tc.want)
			}
			if _, err := os.Stat(h.tree("")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("a tree was created from invalid modules: %v", err)
			}
			h.write("go.mod", good[0])
			h.write("go.sum", good[1])
			_ = os.Remove(filepath.Join(h.modules, "k8s.io/api@v0.37.2/extra.go"))
			h.must(h.compose)
			if _, err := os.Stat(h.tree("staging/src/k8s.io/api/extra.go")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("a file from the invalid module is in the tree: %v", err)
			}
		})
	}
}

func TestComposeAfterPinsChange(t *testing.T) {
	h := withOverlay(t)
	next := nextRelease()
	next["k8s.io/kubernetes@v1.37.3"]["pkg/other.go"] = numbers(21)
	h.pin(next)

	h.replace("pkg/other.go", "v01 = 1\n", "v01 = 11\n")
	if got := h.fails(h.compose); got[0] != "_output/tree has unsaved edits:" {
		t.Errorf("unexpected lines: %q", got)
	}
	h.git("checkout", "--quiet", "pkg/other.go")

	before := modTimes(h)
	h.must(h.compose)
	if got := h.read(h.tree("pkg/other.go")); got != numbers(21) {
		t.Errorf("the upstream change was not applied: %s", got)
	}
	if after := modTimes(h); !after["pkg/numbers.go"].Equal(before["pkg/numbers.go"]) {
		t.Error("an unchanged file was rewritten")
	}
	if got, want := h.git("log", "--format=%s"), "dynamic containers\nupstream v1.37.3"; got != want {
		t.Errorf("unexpected commits: %s", got)
	}
}

// nextRelease returns the fake upstream modules with the version changed to v1.37.3.
func nextRelease() map[string]map[string]string {
	modules := fakeModules()
	return map[string]map[string]string{
		"k8s.io/kubernetes@v1.37.3": modules["k8s.io/kubernetes@v1.37.2"],
		"k8s.io/api@v0.37.3":        modules["k8s.io/api@v0.37.2"],
	}
}

func TestComposeRejectsUnmanagedDirectory(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.edit("precious.txt", "mine\n")
	h.wantLines(h.fails(h.compose), "_output/tree exists but was not created by 'make tree': move or delete it")
	if got := h.read(h.tree("precious.txt")); got != "mine\n" {
		t.Errorf("got %q", got)
	}
}

func TestComposeIgnoresUserGitConfig(t *testing.T) {
	h := newHarness(t, fakeModules())
	// Simulate a git hook, and a user configuration that would change diffs and line endings.
	t.Setenv("GIT_DIR", filepath.Join(h.root, "nowhere"))
	t.Setenv("GIT_INDEX_FILE", filepath.Join(h.root, "nowhere"))
	config := filepath.Join(t.TempDir(), "config")
	writeFile(t, config, "[core]\n\tautocrlf = input\n[diff]\n\tnoprefix = true\n\tcontext = 7\n")
	t.Setenv("GIT_CONFIG_GLOBAL", config)
	h.must(h.compose)
	h.replace("pkg/numbers.go", "v10 = 10", "v10 = 1000")
	h.replace("pkg/dos.txt", "stay", "not change")
	h.must(h.save)
	if got, want := h.read(h.repo("pkg/numbers.go.patch")), "@@ -11,7 +11,7 @@ var (\n \tv07 = 7\n \tv08 = 8\n \tv09 = 9\n-\tv10 = 10\n+\tv10 = 1000\n \tv11 = 11\n \tv12 = 12\n \tv13 = 13\n"; !strings.HasSuffix(got, want) {
		t.Errorf("unexpected patch:\n%s", got)
	}
	h.must(h.compose)
}

// Each round changes the overlay and kills compose at a random time. The next compose must produce
// the correct tree without manual cleanup.
func TestComposeSurvivesKill(t *testing.T) {
	h := newHarness(t, fakeModules())
	// Time one compose to choose the range of kill delays.
	start := time.Now()
	if err := h.composeProcess().Run(); err != nil {
		t.Fatal(err)
	}
	took := time.Since(start)
	const rounds = 12
	killed := 0
	for round := range rounds {
		if round%5 == 0 { // Occasionally start without a tree.
			if err := os.RemoveAll(h.tree("")); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 30 {
			h.write(fmt.Sprintf("pkg/round%d/file%d.txt", i%3, i), strings.Repeat(fmt.Sprintf("round %d\n", round), 2000))
		}
		for i := range 10 {
			_ = os.Remove(h.repo(fmt.Sprintf("pkg/round%d/file%d.txt", i%3, (i+round)%30)))
		}
		cmd := h.composeProcess()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(rand.N(took))
		if cmd.Process.Kill() == nil && cmd.Wait() != nil {
			killed++
		}
		h.must(h.compose)
		tree := h.files(h.tree(""))
		for name, content := range h.overlayFiles() {
			if tree[name] != content {
				t.Fatalf("round %d: %s does not match the overlay", round, name)
			}
		}
		if got := h.git("status", "--porcelain"); got != "" {
			t.Fatalf("round %d: git reports changes:\n%s", round, got)
		}
	}
	if killed == 0 {
		t.Error("every compose finished before it was killed, so recovery was not tested")
	}
	t.Logf("killed %d of %d", killed, rounds)
}

func TestComposeKeepsEditsMadeAfterAnInterruption(t *testing.T) {
	h := withOverlay(t)
	composed := h.git("rev-parse", "HEAD")
	h.write("pkg/dynamic/dynamic.go", license+"package dynamic // new\n")
	h.must(h.compose)
	next := h.git("rev-parse", "HEAD")

	// Simulate a compose that was killed between the two commits, leaving a partially written file.
	interrupt := func(content string) {
		t.Helper()
		h.git("reset", "--quiet", "--hard", composed)
		h.git("update-ref", composedTag, composed)
		h.git("update-ref", movingRef, next)
		h.edit("pkg/dynamic/dynamic.go", content)
		writeFile(t, h.tree(".git/index.lock"), "")
	}

	interrupt(license + "package dyn")
	h.edit("pkg/mine.go", "package numbers\n")
	if got := h.fails(h.compose); len(got) != 3 || got[1] != "  added     pkg/mine.go" {
		t.Errorf("unexpected lines: %q", got)
	}
	if got := h.read(h.tree("pkg/dynamic/dynamic.go")); got != license+"package dynamic // new\n" {
		t.Errorf("the interrupted move was not completed: %q", got)
	}
	h.remove(h.tree("pkg/mine.go"))

	interrupt(license + "package dynamic // edited by hand\n")
	h.wantLines(h.fails(h.compose),
		"an earlier 'make tree' was interrupted, and these files were edited afterward:",
		"  pkg/dynamic/dynamic.go",
		"Nothing was changed. Move the files elsewhere, run 'make tree', and reapply your edits.")
	if got := h.read(h.tree("pkg/dynamic/dynamic.go")); !strings.Contains(got, "edited by hand") {
		t.Errorf("an edit was lost: %q", got)
	}
}

func TestComposeRunsOneAtATime(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.write("pkg/new.go", license+"package numbers\n")
	first := h.composeProcess()
	second := h.composeProcess()
	for _, cmd := range []interface{ Start() error }{first, second} {
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(first.Wait(), second.Wait()); err != nil {
		t.Errorf("concurrent composes failed: %v", err)
	}
	if out := h.must(h.compose); !strings.Contains(out, "up to date") {
		t.Errorf("got: %s", out)
	}
}

func TestComposeAppliesChangedOverrides(t *testing.T) {
	h := newHarness(t, fakeModules())
	h.must(h.compose)
	want := "module overrides\n\nrequire golang.org/x/net v0.62.0\n"
	h.write("hack/overrides/go.mod", want)
	h.must(h.compose)
	if got := h.files(h.tree(""))["hack/overrides/go.mod"]; got != want {
		t.Errorf("go.mod of the overrides in the tree: got %q, want %q", got, want)
	}
}
