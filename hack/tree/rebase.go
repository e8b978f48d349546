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

// outcome is the result of rebasing one patch or new file.
type outcome int

const (
	unchanged outcome = iota
	merged
	moved
	upstreamed
	deletesChanged
	conflict
	conflictGenerated
	renameCollision
	gone
	baseMissing
	editedByHand
	fileUpstreamed
	fileDiffers
)

// outcomes holds the report title of each outcome and the manual action that it requires, if any.
// The report lists outcomes in this order.
var outcomes = []struct{ title, todo string }{
	unchanged:         {title: "unchanged"},
	merged:            {title: "rebased"},
	moved:             {title: "rebased onto a renamed file"},
	upstreamed:        {title: "removed because upstream has the change"},
	deletesChanged:    {title: "rebased, but upstream changed the file that the patch deletes"},
	conflict:          {"conflict", "run 'make tree', resolve the conflict markers in _output/tree, then run 'make save'"},
	conflictGenerated: {"conflict in a generated file", "run 'make tree', then 'git checkout upstream -- FILE' and the Generated-by command in _output/tree, then 'make save'"},
	renameCollision:   {"upstream renamed the file to a path that already has a patch", "apply the change to the new path by hand, then remove the old patch"},
	gone:              {"upstream deleted the file", "check where the code moved, then remove the patch"},
	fileUpstreamed:    {title: "new file removed because upstream has an identical file"},
	fileDiffers:       {"new file conflicts with an upstream file", "remove the overlay file, run 'make tree', merge its content into _output/tree, then run 'make save'"},
	baseMissing:       {"the base release of the patch is not imported", "run 'make tree' with the old pins, then restore the new pins"},
	editedByHand:      {"edited by hand", "revert the edit, then redo it in _output/tree after the rebase"},
}

// rebased is a patch and its rebase outcome. For a new file that upstream now also has, only the
// patch's path is set.
type rebased struct {
	*patch
	outcome outcome
	// to is the path of the upstream file in the new release.
	to string
	// result is the patched file, possibly with conflict markers. It is the zero blob if the patch
	// deletes the file.
	result blob
	// rewrite is true if the patch file must be rewritten.
	rewrite bool
}

func (p *rebased) isFile() bool {
	return p.outcome == fileUpstreamed || p.outcome == fileDiffers
}

// rebase updates the patches after go.mod is changed to another upstream release. Each patch is
// rebased independently. If upstream changed the same lines as a patch, the new patch contains
// conflict markers to resolve in the tree. The error lists the remaining manual work. Running
// rebase again is safe, and changes only the patches that have not been rebased yet.
func (w *workspace) rebase() error {
	return w.withOverlay(false, func(t *tree, o *overlay) error {
		patches, err := t.mergeAll(o)
		if err != nil {
			return err
		}
		if err := w.writeRebased(t, patches); err != nil {
			return err
		}
		return w.report(t, patches)
	})
}

// mergeAll merges every patch into the pinned upstream release. It writes git objects but no files.
func (t *tree) mergeAll(o *overlay) ([]*rebased, error) {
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
				p.outcome = renameCollision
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
		if p.outcome == renameCollision {
			continue
		}
		if err := t.mergePatch(p, upstream[p.to], contents); err != nil {
			return nil, fmt.Errorf("%s%s: %w", p.path, patchSuffix, err)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(o.files)) {
		if upstreamFile, ok := upstream[path]; ok {
			file := &rebased{patch: &patch{path: path}, to: path, outcome: fileDiffers}
			if upstreamFile == o.files[path] {
				file.outcome = fileUpstreamed
			}
			patches = append(patches, file)
		}
	}
	return patches, nil
}

// mergePatch sets the outcome and result of one patch. upstream is the file in the new release.
func (t *tree) mergePatch(p *rebased, upstream blob, contents map[string][]byte) error {
	var (
		base, patched = contents[p.pre], contents[p.post]
		hasMarkers    = conflictMarker.MatchString(p.diff) // left by an earlier rebase
		conflicted    bool
		err           error
	)
	switch {
	case upstream == blob{} && p.deletes:
		p.outcome = upstreamed
		p.rewrite = true
	case upstream == blob{}:
		p.outcome = gone
	case upstream.hash == p.pre && p.to == p.path:
		p.outcome = unchanged
		conflicted = hasMarkers
		p.result = blob{mode: upstream.mode, hash: p.post}
	case p.deletes:
		p.outcome = deletesChanged
		p.rewrite = true
	case base == nil || patched == nil:
		p.outcome = baseMissing
	case !p.produces(base, patched):
		p.outcome = editedByHand
	default:
		p.outcome = merged
		p.rewrite = true
		if p.to != p.path {
			p.outcome = moved
		}
		p.result.mode = upstream.mode
		p.result.hash, conflicted, err = t.merge(contents[upstream.hash], base, patched)
		conflicted = conflicted || hasMarkers
		if p.result == upstream {
			p.outcome = upstreamed
		}
	}
	if conflicted {
		p.outcome = conflict
		if _, generated := p.field("Generated-by"); generated {
			p.outcome = conflictGenerated
		}
	}
	return err
}

// movedFiles maps the old paths of patched files to their new paths, using git's rename detection.
// Files that upstream deleted are omitted.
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

// addMoves adds the renames between an earlier release and the pinned release to moves. Rename
// detection considers every file that differs, so addMoves keeps that set small. It compares the
// pinned release against a copy that lacks the new files and includes the missing patched files.
func (t *tree) addMoves(moves map[string]string, gone []*patch, release string, upstream map[string]blob) error {
	before, err := t.files(release)
	if err != nil {
		return err
	}
	files := map[string]blob{}
	for _, p := range gone {
		if old := before[p.path]; old.hash == p.pre {
			files[p.path] = old
		}
	}
	if len(files) == 0 {
		return nil // The patches are based on a different release.
	}
	for path := range upstream {
		if _, ok := before[path]; !ok {
			files[path] = blob{}
		}
	}
	from, err := t.upstreamWith(files)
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

// merge performs a three-way merge of the change from base to patched into upstream. It returns the
// hash of the result and whether the merge had conflicts.
func (t *tree) merge(upstream, base, patched []byte) (hash string, conflicted bool, err error) {
	dir, err := os.MkdirTemp("", "tree-merge-")
	if err != nil {
		return "", false, err
	}
	defer os.RemoveAll(dir)
	var files []string
	for i, data := range [][]byte{upstream, base, patched} {
		files = append(files, filepath.Join(dir, fmt.Sprint(i)))
		if err := os.WriteFile(files[i], data, 0o644); err != nil {
			return "", false, err
		}
	}
	err = t.command(append([]string{"merge-file", "--quiet", "--diff3", "-L", "upstream " + t.release, "-L", "before", "-L", "dynamic containers"}, files...)...).Run()
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() > 0 && exit.ExitCode() < 128 {
		conflicted = true
		err = nil // The exit code is the number of conflicts.
	}
	if err != nil {
		return "", false, fmt.Errorf("git merge-file: %w", err)
	}
	hash, err = t.run("hash-object", "-w", "--no-filters", files[0])
	return strings.TrimSpace(hash), conflicted, err
}

// writeRebased rewrites the patches that changed, and removes the patches and new files that
// upstream now contains.
func (w *workspace) writeRebased(t *tree, patches []*rebased) error {
	for _, p := range patches {
		if p.outcome == fileUpstreamed {
			if err := (write{name: p.path}).do(w.root); err != nil {
				return err
			}
		}
	}
	patches = slices.DeleteFunc(slices.Clone(patches), func(p *rebased) bool { return !p.rewrite })
	files := map[string]blob{}
	for _, p := range patches {
		files[p.to] = p.result
	}
	result, err := t.upstreamWith(files)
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
