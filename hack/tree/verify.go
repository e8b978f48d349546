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
	"path/filepath"
	"slices"
	"strings"
)

// verify checks the overlay and prints the line budget. It ignores unsaved edits in the tree. The
// error lists every problem.
func (w *workspace) verify() error {
	t, err := w.open(true)
	if err != nil {
		return err
	}
	defer t.close()
	var problems []string
	note := func(err error) {
		if err != nil {
			problems = append(problems, strings.Split(err.Error(), "\n")...)
		}
	}
	o, err := readOverlay(w.root, t.git)
	if o == nil {
		return err
	}
	note(err)
	if err == nil {
		// Skip the build after a read error to avoid reporting the same problem twice.
		commit, err := t.build(o)
		note(err)
		if err == nil {
			note(t.roundTrip(commit, o))
			_, err = t.buildSeries(w.root, o, commit)
			note(err)
		}
	}
	contents, err := o.contents(t.git)
	if err != nil {
		return err
	}
	problems = append(problems, lintOverlay(o, contents)...)
	tools, err := w.lintTools(t)
	if err != nil {
		return err
	}
	problems = append(problems, tools...)

	w.printf("%s", measure(o, contents))
	if len(problems) > 0 {
		return fmt.Errorf("\n%s\nproblems found: %d", strings.Join(problems, "\n"), len(problems))
	}
	return nil
}

// roundTrip verifies that diffing the composed commit reproduces every patch byte for byte. New
// files are copied verbatim and need no check.
func (t *tree) roundTrip(commit string, o *overlay) error {
	diff, err := diffs(t.git, t.upstream, commit)
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		if diff[path] != o.patches[path].diff {
			errs = append(errs, fmt.Errorf("%s%s: differs from the output of 'make save' (edit the tree and 'make save' instead of editing patches)", path, patchSuffix))
		}
	}
	return errors.Join(errs...)
}

// lintOverlay checks the patches and the files of the overlay.
func lintOverlay(o *overlay, contents map[string][]byte) []string {
	var problems []string
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		p := o.patches[path]
		for _, problem := range lintPatch(p, contents[p.pre]) {
			problems = append(problems, path+patchSuffix+": "+problem)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(o.files)) {
		for _, problem := range lintFile(path, contents[o.files[path].hash]) {
			problems = append(problems, path+": "+problem)
		}
	}
	return problems
}

// lintTools checks the Go files of this repository that are not in the overlay.
func (w *workspace) lintTools(t *tree) ([]string, error) {
	listing, err := t.forSources(w.root).run("ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", "*.go")
	if err != nil {
		return nil, err
	}
	var problems []string
	for _, name := range splitNUL(listing) {
		data, err := os.ReadFile(filepath.Join(w.root, name))
		if inOverlay(name) || os.IsNotExist(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, problem := range lintFile(name, data) {
			problems = append(problems, name+": "+problem)
		}
	}
	return problems, nil
}
