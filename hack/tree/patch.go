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
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/bluekeyes/go-gitdiff/gitdiff"
)

// patch is a change to one upstream file. A patch file consists of header lines, an empty line and
// the output of git diff.
type patch struct {
	// path is the path of the upstream file.
	path string
	// header is the text before the diff, including the trailing empty line.
	header string
	// diff is the output of git diff for this file.
	diff string
	// pre and post are the full blob hashes before and after the patch.
	pre, post string
	// deletes is true if the patch deletes the file. In that case, post is all zeros.
	deletes bool
	// hunks are the hunks of the diff. A binary patch has none.
	hunks []*gitdiff.TextFragment
}

var diffLine = regexp.MustCompile(`(?m)^diff --git .*$`)

// parsePatch parses the patch for path. It checks only the properties that compose depends on.
// lintPatch checks style.
func parsePatch(path, text string) (*patch, error) {
	starts := diffLine.FindAllStringIndex(text, -1)
	if len(starts) != 1 {
		return nil, fmt.Errorf("must contain the diff of exactly one file, found %d", len(starts))
	}
	p := &patch{path: path, header: text[:starts[0][0]], diff: text[starts[0][0]:]}
	if want := fmt.Sprintf("diff --git a/%s b/%s", path, path); text[starts[0][0]:starts[0][1]] != want {
		return nil, fmt.Errorf("must change %s: expected the line %q", path, want)
	}
	files, _, err := gitdiff.Parse(strings.NewReader(p.diff))
	if err != nil {
		return nil, fmt.Errorf("%w (edit the tree and 'make save' instead of editing patches)", err)
	}
	f := files[0]
	p.pre = f.OldOIDPrefix
	p.post = f.NewOIDPrefix
	p.deletes = f.IsDelete
	p.hunks = f.TextFragments
	switch {
	case f.IsNew:
		return nil, errors.New("adds a file: store new files in the overlay without the .patch suffix")
	case f.NewMode != 0 && f.NewMode != f.OldMode:
		return nil, errors.New("changes the mode of an upstream file, which is not supported")
	case len(p.pre) < 40 || len(p.pre) != len(p.post):
		return nil, errors.New("has no index line with full hashes: write it with 'make save'")
	}
	return p, nil
}

// field returns the value of a header line such as 'Why: ...', and whether the line exists.
func (p *patch) field(key string) (string, bool) {
	for line := range strings.Lines(p.header) {
		if value, ok := strings.CutPrefix(line, key+":"); ok {
			return strings.TrimSpace(value), true
		}
	}
	return "", false
}

// runs splits a hunk into alternating groups of changed lines and context lines.
func runs(h *gitdiff.TextFragment) [][]gitdiff.Line {
	var groups [][]gitdiff.Line
	for i, line := range h.Lines {
		if i == 0 || (line.Op == gitdiff.OpContext) != (h.Lines[i-1].Op == gitdiff.OpContext) {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], line)
	}
	return groups
}

// changed returns the added and removed lines of a run, in diff format.
func changed(run []gitdiff.Line) string {
	var b strings.Builder
	for _, line := range run {
		if line.Op != gitdiff.OpContext {
			b.WriteString(line.String())
		}
	}
	return b.String()
}

// changes returns the result of changed for every run in the patch.
func (p *patch) changes() []string {
	var all []string
	for _, h := range p.hunks {
		for _, run := range runs(h) {
			all = append(all, changed(run))
		}
	}
	return all
}

// applySelected returns the upstream file with only the chosen changes applied.
func (p *patch) applySelected(upstream string, chosen func(change string) bool) string {
	var b strings.Builder
	lines := strings.SplitAfter(upstream, "\n")
	next := 0
	for _, h := range p.hunks {
		begin := max(int(h.OldPosition)-1, 0)
		b.WriteString(strings.Join(lines[next:begin], ""))
		next = begin + int(h.OldLines)
		for _, run := range runs(h) {
			without := gitdiff.OpAdd
			if chosen(changed(run)) {
				without = gitdiff.OpDelete
			}
			for _, line := range run {
				if line.Op != without {
					b.WriteString(line.Line)
				}
			}
		}
	}
	return b.String() + strings.Join(lines[next:], "")
}

// produces returns true if applying the patch to upstream yields result.
func (p *patch) produces(upstream, result []byte) bool {
	var applied bytes.Buffer
	files, _, err := gitdiff.Parse(strings.NewReader(p.diff))
	return err == nil && gitdiff.Apply(&applied, bytes.NewReader(upstream), files[0]) == nil && bytes.Equal(applied.Bytes(), result)
}

// freshHeader returns the empty header for a new patch. verify fails until it is filled in.
func freshHeader(generated bool) string {
	if generated {
		return "Why:\nKEP:\nGenerated-by:\n\n"
	}
	return "Why:\nKEP:\n\n"
}

// diffs returns the diffs between two commits or trees in patch file format, by path. Every option
// that affects the output is explicit, so the result does not depend on git's defaults.
func diffs(g git, from, to string) (map[string]string, error) {
	out, err := g.run("diff-tree", "-r", "-p", "--unified=3", "--inter-hunk-context=0", "--full-index", "--binary",
		"--no-renames", "--no-color", "--no-ext-diff", "--no-textconv", "--diff-algorithm=histogram", "--indent-heuristic",
		"--src-prefix=a/", "--dst-prefix=b/", from, to)
	if err != nil {
		return nil, err
	}
	byPath := map[string]string{}
	starts := diffLine.FindAllStringIndex(out, -1)
	for i, start := range starts {
		end := len(out)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		// 'diff --git a/<path> b/<path>', where both paths are the same
		paths := strings.TrimPrefix(out[start[0]:start[1]], "diff --git ")
		byPath[paths[len("a/"):len(paths)/2]] = out[start[0]:end]
	}
	return byPath, nil
}
