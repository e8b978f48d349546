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
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// outcome is what a rebase makes of a patch.
type outcome int

const (
	fits outcome = iota
	carried
	moved
	taken
	deletesChanged
	conflict
	conflictGenerated
	occupied
	gone
	baseMissing
	editedByHand
	fileTaken
	fileDiffers
)

// outcomes says what each outcome means, in the order of the list, and what is left to do.
var outcomes = []struct{ title, todo string }{
	fits:              {title: "fits as it is"},
	carried:           {title: "carried over"},
	moved:             {title: "carried over to where upstream moved the file"},
	taken:             {title: "removed, as upstream has the change"},
	deletesChanged:    {title: "carried over, but upstream changed the file that it deletes"},
	conflict:          {"conflict", "'make tree', resolve the <<<<<<< marks in _output/tree, 'make save'"},
	conflictGenerated: {"conflict in a generated file", "'make tree', take upstream's file in _output/tree ('git checkout upstream -- FILE'), run what the patch names, 'make save'"},
	occupied:          {"upstream moved the file into one that has a patch of its own", "bring the change there by hand, and remove the patch"},
	gone:              {"upstream has no such file, nor one like it", "see what became of its content, and remove the patch"},
	fileTaken:         {title: "our file, removed, as upstream has the same"},
	fileDiffers:       {"our file, and upstream has another one there", "remove ours, 'make tree', bring what upstream's lacks into _output/tree, 'make save'"},
	baseMissing:       {"the upstream file that it was made for is not at hand", "'make tree' with the pins of that release, then again with the new ones"},
	editedByHand:      {"edited by hand", "take the edit back, and make it in _output/tree after the rebase"},
}

// rebased is a patch and what became of it, or a file of ours that upstream has now, which has nothing but a path.
type rebased struct {
	*patch
	outcome outcome
	// to is the path of the upstream file now.
	to string
	// result is the upstream file with our change, possibly between conflict markers, or the zero blob if that is deleted.
	result blob
	// rewrite is set if the patch has to be written again.
	rewrite bool
}

func (p *rebased) isFile() bool {
	return p.outcome == fileTaken || p.outcome == fileDiffers
}

// rebase carries the patches over to the pinned upstream, after go.mod was moved to another release. Each patch is
// dealt with on its own: what becomes of one does not hold up the others. Where upstream and we changed the same lines,
// the new patch has both between conflict markers, to be resolved in the tree. The error says what is left to do; until
// there is none, a rebase can be repeated, and changes only what is not carried over yet.
func (w *workspace) rebase() error {
	t, err := w.open(false)
	if err != nil {
		return err
	}
	defer t.close()
	o, err := readOverlay(w.root, t.git)
	if err != nil {
		return err
	}
	patches, err := t.carryOver(o)
	if err != nil {
		return err
	}
	if err := w.writeRebased(t, patches); err != nil {
		return err
	}
	return w.report(t, patches)
}

// carryOver merges our changes into the upstream files of now. It only writes objects.
func (t *tree) carryOver(o *overlay) ([]*rebased, error) {
	upstream, err := t.files(t.upstream)
	if err != nil {
		return nil, err
	}
	var (
		gone    []*patch
		patches []*rebased
		hashes  []string
	)
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		p := o.patches[path]
		if _, ok := upstream[path]; !ok && !p.deletes {
			gone = append(gone, p)
		}
	}
	moves, err := t.movedFiles(gone, upstream)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		p := &rebased{patch: o.patches[path], to: path}
		if to := moves[path]; to != "" {
			p.to = to
			if o.patches[to] != nil {
				p.outcome = occupied
			}
		}
		patches = append(patches, p)
		hashes = append(hashes, p.pre, p.post, upstream[p.to].hash)
	}
	contents, err := t.contents(hashes)
	if err != nil {
		return nil, err
	}
	for _, p := range patches {
		if p.outcome == occupied {
			continue
		}
		if err := t.carry(p, upstream[p.to], contents); err != nil {
			return nil, fmt.Errorf("%s%s: %w", p.path, patchSuffix, err)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(o.files)) {
		if theirs, ok := upstream[path]; ok {
			file := &rebased{patch: &patch{path: path}, to: path, outcome: fileDiffers}
			if theirs == o.files[path] {
				file.outcome = fileTaken
			}
			patches = append(patches, file)
		}
	}
	return patches, nil
}

// carry finds the outcome for one patch, whose upstream file is now the given one.
func (t *tree) carry(p *rebased, now blob, contents map[string][]byte) error {
	var (
		base, ours = contents[p.pre], contents[p.post]
		marks      = conflictMarker.MatchString(p.diff) // of an earlier rebase
		clash      bool
		err        error
	)
	switch {
	case now == blob{} && p.deletes:
		p.outcome, p.rewrite = taken, true
	case now == blob{}:
		p.outcome = gone
	case now.hash == p.pre && p.to == p.path:
		p.outcome = fits
		clash = marks
		p.result = blob{mode: now.mode, hash: p.post}
	case p.deletes:
		p.outcome, p.rewrite = deletesChanged, true
	case base == nil || ours == nil:
		p.outcome = baseMissing
	case !p.makes(base, ours):
		p.outcome = editedByHand
	default:
		p.outcome, p.rewrite = carried, true
		if p.to != p.path {
			p.outcome = moved
		}
		p.result.mode = now.mode
		p.result.hash, clash, err = t.merge(contents[now.hash], base, ours)
		clash = clash || marks
		if p.result == now {
			p.outcome = taken
		}
	}
	if clash {
		p.outcome = conflict
		if _, generated := p.field("Generated-by"); generated {
			p.outcome = conflictGenerated
		}
	}
	return err
}

// movedFiles finds out where upstream moved the files of patches: to a new file that has most of the content of the one
// that the patch was made for. Those that went nowhere are left out.
func (t *tree) movedFiles(gone []*patch, upstream map[string]blob) (map[string]string, error) {
	if len(gone) == 0 {
		return nil, nil
	}
	moves := map[string]string{}
	releases, err := t.run("for-each-ref", "--format=%(objectname)", "refs/upstream")
	if err != nil {
		return nil, err
	}
	for release := range strings.Lines(releases) {
		if err := t.addMoves(moves, gone, strings.TrimSpace(release), upstream); err != nil {
			return nil, err
		}
	}
	return moves, nil
}

// addMoves adds the files that were moved since a release. Git looks for renames among all files that differ; so that
// these are few, it compares upstream with itself, less what is new in it, and with the files that are gone.
func (t *tree) addMoves(moves map[string]string, gone []*patch, release string, upstream map[string]blob) error {
	before, err := t.files(release)
	if err != nil {
		return err
	}
	var index strings.Builder
	for _, p := range gone {
		if old := before[p.path]; old.hash == p.pre {
			index.WriteString(old.indexLine(p.path))
		}
	}
	if index.Len() == 0 {
		return nil // these patches are for other releases
	}
	for path := range upstream {
		if _, ok := before[path]; !ok {
			index.WriteString(noFile.indexLine(path))
		}
	}
	from, err := t.makeTree(nil, func(g git) error {
		if _, err := g.run("read-tree", t.upstream); err != nil {
			return err
		}
		return g.updateIndex(index.String())
	})
	if err != nil {
		return err
	}
	renames, err := t.run("diff-tree", "-r", "-z", "--find-renames", "-l0", "--diff-filter=R", "--name-status", from, t.upstream)
	fields := splitNUL(renames)
	for i := 0; i+2 < len(fields); i += 3 { // R<similarity>, from, to
		moves[fields[i+1]] = fields[i+2]
	}
	return err
}

// merge merges the change from base to ours into theirs. It returns the hash of the result, and whether both changed the
// same lines.
func (t *tree) merge(theirs, base, ours []byte) (hash string, clash bool, err error) {
	dir, err := os.MkdirTemp("", "tree-merge-")
	if err != nil {
		return "", false, err
	}
	defer os.RemoveAll(dir)
	var files []string
	for i, data := range [][]byte{theirs, base, ours} {
		files = append(files, filepath.Join(dir, fmt.Sprint(i)))
		if err := os.WriteFile(files[i], data, 0o644); err != nil {
			return "", false, err
		}
	}
	err = t.command(append([]string{"merge-file", "--quiet", "--diff3", "-L", "upstream " + t.release, "-L", "before", "-L", "dynamic containers"}, files...)...).Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() > 0 && exit.ExitCode() < 128 {
		clash, err = true, nil // the exit code counts the conflicts
	}
	if err != nil {
		return "", false, fmt.Errorf("git merge-file: %w", err)
	}
	hash, err = t.run("hash-object", "-w", "--no-filters", files[0])
	return strings.TrimSpace(hash), clash, err
}

// writeRebased writes the patches that are not what they were.
func (w *workspace) writeRebased(t *tree, patches []*rebased) error {
	for _, p := range patches {
		if p.outcome == fileTaken {
			if err := (write{name: p.path}).do(w.root); err != nil {
				return err
			}
		}
	}
	patches = slices.DeleteFunc(slices.Clone(patches), func(p *rebased) bool { return !p.rewrite })
	result, err := t.makeTree(nil, func(g git) error {
		if _, err := g.run("read-tree", t.upstream); err != nil {
			return err
		}
		var index strings.Builder
		for _, p := range patches {
			file := p.result
			if file == (blob{}) {
				file = noFile
			}
			index.WriteString(file.indexLine(p.to))
		}
		return g.updateIndex(index.String())
	})
	if err != nil {
		return err
	}
	diff, err := diffs(t.git, t.upstream, result)
	if err != nil {
		return err
	}
	for _, p := range patches {
		step := write{name: p.to + patchSuffix, mode: 0o644}
		if diff[p.to] != "" {
			step.data = []byte(p.header + diff[p.to])
		}
		if err := step.do(w.root); err != nil {
			return err
		}
		if p.to != p.path {
			if err := (write{name: p.path + patchSuffix}).do(w.root); err != nil {
				return err
			}
		}
	}
	return nil
}
