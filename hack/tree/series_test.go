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
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const testSeries = `
- message: |
    Fix ten

    It was wrong.
  changes:
    pkg/numbers.go: [v10 = 1000]
- message: Add the rest
  files: [pkg/, staging/]
- message: Test it
  files: [pkg/dynamic/dynamic_test]
`

func TestSeriesReproducesComposedTree(t *testing.T) {
	h := withOverlay(t)
	h.replace("pkg/numbers.go", "v12 = 12", "v12 = 1200") // close enough for the same hunk
	h.replace("pkg/numbers.go", "v30 = 30", "v30 = 3000")
	h.remove(h.tree("pkg/other.go"))
	h.edit("pkg/binary.bin", "\x00\x02\x01")
	h.must(h.save)
	h.fillHeaders()
	h.write(seriesFile, testSeries)
	h.must(h.verify)
	h.must(h.series)

	// A plain checkout of upstream, with upstream's attributes.
	dir := t.TempDir()
	checkout := gitAt(dir)
	checkout.env = append(checkout.env, "GIT_COMMITTER_NAME=somebody", "GIT_COMMITTER_EMAIL=somebody@example.com")
	git := func(args ...string) string {
		t.Helper()
		out, err := checkout.run(args...)
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSpace(out)
	}
	git("clone", "--quiet", "--no-checkout", h.tree(""), ".")
	git("checkout", "--quiet", "upstream")
	patches, err := filepath.Glob(filepath.Join(h.repo(seriesDir), "*.patch"))
	if err != nil {
		t.Fatal(err)
	}
	git(append([]string{"am", "--quiet"}, patches...)...)

	if diff := git("diff", "--name-status", h.git("rev-parse", "composed"), "HEAD"); diff != "" {
		t.Errorf("the applied series differs from the composed tree:\n%s", diff)
	}
	want := `Fix ten

It was wrong.


1	1	pkg/numbers.go
Add the rest

pkg/binary.bin:
    The test needs a patch.

pkg/numbers.go:
    The test needs a patch.

pkg/other.go:
    The test needs a patch.

pkg/zz_generated.deepcopy.go:
    The test needs a patch.


-	-	pkg/binary.bin
7	0	pkg/dynamic/dynamic.go
2	2	pkg/numbers.go
0	24	pkg/other.go
2	0	pkg/zz_generated.deepcopy.go
7	0	staging/src/k8s.io/api/core/v1/dynamic.go
Test it


7	0	pkg/dynamic/dynamic_test.go`
	if diff := cmp.Diff(want, git("log", "--reverse", "--format=%B", "--numstat", "upstream..")); diff != "" {
		t.Errorf("unexpected commits (-want +got):\n%s", diff)
	}
}

func TestSeriesValidation(t *testing.T) {
	h := withOverlay(t)
	h.write(seriesFile, `
- message: One
  files: [pkg/dynamic/, pkg/gone.go]
  changes:
    pkg/numbers.go: [v11 = 11]
    pkg/other.go: [v10]
- message: Two
  files: [pkg/dynamic/]
`)
	want := []string{
		`hack/tree/series.yaml: "pkg/dynamic/" is listed more than once`,
		"hack/tree/series.yaml: pkg/numbers.go.patch belongs to no commit: add it to a commit's files",
		"hack/tree/series.yaml: pkg/zz_generated.deepcopy.go.patch belongs to no commit: add it to a commit's files",
		"hack/tree/series.yaml: staging/src/k8s.io/api/core/v1/dynamic.go belongs to no commit: add it to a commit's files",
		`hack/tree/series.yaml: "pkg/gone.go" matches no file`,
		`hack/tree/series.yaml: no change to pkg/numbers.go contains "v11 = 11"`,
		`hack/tree/series.yaml: no change to pkg/other.go contains "v10"`,
	}
	h.wantLines(h.fails(h.series), want...)
	h.wantLines(h.fails(h.verify), append(want, "problems found: 7")...)
}
