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
	"os"
	"path/filepath"
	"strings"
)

// save writes the tree's edits to the overlay and updates the composed commit. It writes nothing if
// the overlay cannot represent an edit, or if an edited file also changed in the overlay after the
// tree was composed.
func (w *workspace) save() error {
	t, err := openTree(w.root)
	if err != nil {
		return err
	}
	defer t.close()
	if t.fresh {
		return fmt.Errorf("%s does not exist: run 'make tree'", t.name)
	}
	e, err := t.edits()
	if err != nil {
		return err
	}
	if e.none() {
		w.printf("%s has no edits\n", t.name)
		return nil
	}
	writes, err := w.plan(t, e)
	if err != nil {
		return err
	}
	for _, step := range writes {
		if err := step.do(w.root); err != nil {
			return fmt.Errorf("%w (the edits are still in %s: run 'make save' again)", err, t.name)
		}
	}
	// Update the composed commit last. If save is interrupted earlier, the next run finds the same
	// edits.
	commit, err := t.commitTree(e.snapshot, upstreamTag, composedMessage)
	if err != nil {
		return err
	}
	if err := w.tagVersion(t.git, commit); err != nil {
		return err
	}
	if _, err := t.run("reset", "--quiet", "--mixed", commit); err != nil {
		return err
	}
	if err := t.updateRefs(commit); err != nil {
		return err
	}
	for _, step := range writes {
		w.printf("%s\n", step)
	}
	for _, step := range writes {
		if step.note != "" {
			w.printf("note: %s %s\n", step.name, step.note)
		}
	}
	return nil
}

// write is an overlay file to write, or to remove if data is nil.
type write struct {
	// name is the file's path in this repository.
	name string
	data []byte
	mode os.FileMode
	// note describes a manual step that the user must take.
	note string
}

func (s write) String() string {
	if s.data == nil {
		return "removed " + s.name
	}
	return "wrote   " + s.name
}

// do performs the write atomically, through a temporary file and a rename.
func (s write) do(root string) error {
	file := filepath.Join(root, filepath.FromSlash(s.name))
	if s.data == nil {
		err := os.Remove(file)
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	temp := filepath.Join(filepath.Dir(file), "."+filepath.Base(file)+".saving")
	if err := os.WriteFile(temp, s.data, s.mode); err != nil {
		return err
	}
	return errors.Join(os.Chmod(temp, s.mode), os.Rename(temp, file))
}

// plan returns the writes that store the edits in the overlay. The error lists every edit that
// cannot be saved.
func (w *workspace) plan(t *tree, e *edits) ([]write, error) {
	o, err := readOverlay(w.root, t.git)
	if err != nil {
		return nil, err
	}
	upstream, err := t.files(upstreamTag)
	if err != nil {
		return nil, err
	}
	diff, err := diffs(t.git, upstreamTag, e.snapshot)
	if err != nil {
		return nil, err
	}
	var hashes []string
	for _, c := range e.changes {
		hashes = append(hashes, c.new.hash, upstream[c.path].hash)
	}
	contents, err := t.contents(hashes)
	if err != nil {
		return nil, err
	}
	var (
		writes []write
		errs   []error
	)
	for _, c := range e.changes {
		reject := func(format string, args ...any) {
			errs = append(errs, fmt.Errorf("%s: "+format, append([]any{c.path}, args...)...))
		}
		old, isUpstream := upstream[c.path]
		isGone := c.new == blob{}
		saved := o.result(c.path, old)
		step := write{name: c.path, mode: 0o644}
		switch {
		case !inOverlay(c.path):
			reject("only changes in %s can be saved", strings.Join(overlayDirs, ", "))
		case !isGone && !c.new.regular():
			reject("only regular files can be saved")
		case isUpstream && !isGone && c.new.mode != old.mode:
			reject("the mode of an upstream file cannot be changed (it is %s)", old.mode)
		case !isUpstream && strings.HasSuffix(c.path, patchSuffix):
			reject("a new file cannot be named *%s: the overlay reserves that suffix for patches", patchSuffix)
		case saved == c.new: // The overlay already has this edit.
		case saved != c.old:
			reject("conflict: the file also changed in the overlay after the tree was composed")
		case !isUpstream:
			if step.data = contents[c.new.hash]; c.new.mode == "100755" {
				step.mode = 0o755
			}
			writes = append(writes, step)
		default:
			step.name += patchSuffix
			if c.new != old { // Otherwise, the file matches upstream and the patch is removed.
				header := ""
				if p := o.patches[c.path]; p != nil {
					header = p.header
				}
				if header == "" {
					header = freshHeader(isGenerated(c.path, contents[old.hash]))
					step.note = "needs its header filled in"
				}
				step.data = []byte(header + diff[c.path])
			}
			writes = append(writes, step)
		}
	}
	if len(errs) == 0 {
		errs = w.rejectIgnored(t, writes)
	}
	if len(errs) > 0 {
		return nil, fmt.Errorf("nothing was saved:\n%w", errors.Join(errs...))
	}
	return writes, nil
}

// rejectIgnored returns an error for each file that this repository ignores, because readOverlay
// would skip the file.
func (w *workspace) rejectIgnored(t *tree, writes []write) []error {
	var errs []error
	for _, step := range writes {
		if step.data == nil {
			continue
		}
		if _, err := t.forSources(w.root).run("check-ignore", "--quiet", "--", step.name); err == nil {
			errs = append(errs, fmt.Errorf("%s: ignored by this repository (.gitignore or your own excludes)", step.name))
		}
	}
	return errs
}
