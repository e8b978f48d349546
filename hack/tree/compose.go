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
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// workspace is a checkout of this repository, with its pinned modules, overlay and composed tree.
type workspace struct {
	// root is the top-level directory of the repository.
	root string
	// fetch downloads upstream modules.
	fetch fetcher
	// out receives progress messages and results.
	out io.Writer
}

func (w *workspace) printf(format string, args ...any) {
	fmt.Fprintf(w.out, format, args...)
}

// withOverlay opens the tree as open does, reads the overlay, and calls f with both.
func (w *workspace) withOverlay(allowEdits bool, f func(*tree, *overlay) error) error {
	t, err := w.open(allowEdits)
	if err != nil {
		return err
	}
	defer t.close()
	o, err := readOverlay(w.root, t.git)
	if err != nil {
		return err
	}
	return f(t, o)
}

// open locks the tree and imports the pinned upstream release if it has not been imported yet. If
// allowEdits is false, open returns an error for a tree with unsaved edits.
func (w *workspace) open(allowEdits bool) (_ *tree, err error) {
	pins, err := readPins(w.root)
	if err != nil {
		return nil, err
	}
	t, err := openTree(w.root)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	if !t.fresh && !allowEdits {
		if err := t.rejectEdits(); err != nil {
			return nil, err
		}
	}
	t.release = pins.release()
	t.upstream, err = w.importUpstream(t.git, pins)
	return t, err
}

// compose updates the tree to match the pinned upstream release and the overlay. If the overlay
// does not apply or the tree has unsaved edits, compose changes nothing.
func (w *workspace) compose() error {
	start := time.Now()
	t, err := w.open(false)
	if err != nil {
		return err
	}
	defer t.close()
	o, readErr := readOverlay(w.root, t.git)
	if o == nil {
		return readErr
	}
	// Build even after a read error, so that one run reports every file that does not apply.
	commit, err := t.build(o)
	if err := errors.Join(readErr, err); err != nil {
		return err
	}
	if err := w.tagVersion(t.git, commit); err != nil {
		return err
	}
	summary := fmt.Sprintf("upstream %s, %d patches, %d new files", t.release, len(o.patches), len(o.files))
	done := "composed"
	changed := ""
	if !t.fresh {
		if commit == t.revision(composedTag) {
			w.printf("%s is up to date: %s\n", t.name, summary)
			return nil
		}
		changes, err := t.changes(composedTag, commit)
		if err != nil {
			return err
		}
		done = "updated"
		changed = fmt.Sprintf("; %d files changed", len(changes))
	}
	if err := t.moveTo(commit); err != nil {
		return err
	}
	w.printf("%s %s: %s%s (%.1f s)\n", t.name, done, summary, changed, time.Since(start).Seconds())
	return nil
}

// build applies the overlay to upstream and returns the resulting commit, without touching the
// working tree. The error has one line for each overlay file that does not apply.
func (t *tree) build(o *overlay) (string, error) {
	before, err := t.files(t.upstream)
	if err != nil {
		return "", err
	}
	var (
		errs         []error
		add, patches strings.Builder
		apply        []*patch
	)
	for _, path := range slices.Sorted(maps.Keys(o.files)) {
		if _, ok := before[path]; ok {
			errs = append(errs, fmt.Errorf("%s: would overwrite an upstream file: change it with a patch (edit it in %s, then 'make save'), or see docs/development/contributing.md if a new release added it", path, t.name))
			continue
		}
		add.WriteString(o.files[path].indexLine(path))
	}
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		p := o.patches[path]
		switch old, ok := before[path]; {
		case !ok:
			errs = append(errs, fmt.Errorf("%s%s: there is no upstream file %s", path, patchSuffix, path))
		case old.hash != p.pre:
			errs = append(errs, fmt.Errorf("%s%s: upstream file %s changed: the patch expected %s, found %s (see docs/development/contributing.md)", path, patchSuffix, path, p.pre, old.hash))
		default:
			apply = append(apply, p)
			patches.WriteString(p.diff)
		}
	}
	id, err := t.makeTree(nil, func(g git) error {
		if _, err := g.run("read-tree", t.upstream); err != nil {
			return err
		}
		if len(apply) > 0 && g.apply(patches.String()) != nil {
			// Retry the patches one at a time to identify the failures. This is slow but rare.
			apply = slices.DeleteFunc(apply, func(p *patch) bool {
				err := g.apply(p.diff)
				if err != nil {
					errs = append(errs, corrupt(p, err.Error()))
				}
				return err != nil
			})
		}
		return g.updateIndex(add.String())
	})
	if err != nil {
		return "", errors.Join(append(errs, err)...)
	}
	after, err := t.files(id)
	if err != nil {
		return "", err
	}
	for _, p := range apply {
		if want := o.result(p.path, before[p.path]); after[p.path] != want {
			errs = append(errs, corrupt(p, fmt.Sprintf("its index line expects %s, but the result is %s", p.post, after[p.path].hash)))
		}
	}
	if len(errs) > 0 {
		return "", errors.Join(errs...)
	}
	return t.commitTree(id, t.upstream, composedMessage)
}

// apply applies a patch to the index. The context must match exactly. The caller checks the hash of
// the result to detect a hunk that applied at the wrong offset.
func (g git) apply(diff string) error {
	_, err := g.pipe(strings.NewReader(diff), "apply", "--cached", "--whitespace=nowarn", "-")
	return err
}

// corrupt returns the error for a patch that does not apply or yields the wrong hash, usually
// because it was edited by hand.
func corrupt(p *patch, reason string) error {
	return fmt.Errorf("%s%s: corrupt patch: %s (edit the tree and 'make save' instead of editing patches)", p.path, patchSuffix, strings.ReplaceAll(reason, "\n", "; "))
}
