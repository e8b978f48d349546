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

	"sigs.k8s.io/yaml"
)

// seriesFile defines how the overlay is split into commits. Its header comment describes the
// format.
const seriesFile = "hack/tree/series.yaml"

// part is one commit of the series.
type part struct {
	Message string              `json:"message"`
	Files   []string            `json:"files"`
	Changes map[string][]string `json:"changes"`
	// Backport is nil unless the commit is a security fix from a later upstream release.
	Backport *backport `json:"backport"`
}

// series is the overlay split into a sequence of commits.
type series struct {
	parts []part
	// owners maps each overlay file to the index of its commit. Keys for patches include patchSuffix.
	owners map[string]int
}

// readParts returns the commits in seriesFile.
func readParts(root string) ([]part, error) {
	data, err := os.ReadFile(filepath.Join(root, seriesFile))
	if err != nil {
		return nil, err
	}
	var parts []part
	if err := yaml.UnmarshalStrict(data, &parts); err != nil {
		return nil, fmt.Errorf("%s: %w", seriesFile, err)
	}
	return parts, nil
}

// readSeries reads seriesFile and assigns each overlay file to a commit. The error has one line for
// each unassigned file and for each entry that matches nothing.
func readSeries(root string, o *overlay) (*series, error) {
	parts, err := readParts(root)
	if err != nil {
		return nil, err
	}
	s := &series{parts: parts, owners: map[string]int{}}
	var errs []error
	reject := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf(seriesFile+": "+format, args...))
	}

	byPrefix := map[string]int{}
	for i, p := range s.parts {
		for _, prefix := range p.Files {
			if _, ok := byPrefix[prefix]; ok {
				reject("%q is listed more than once", prefix)
			}
			byPrefix[prefix] = i
		}
	}
	names := slices.Collect(maps.Keys(o.files))
	for path := range o.patches {
		names = append(names, path+patchSuffix)
	}
	unused := maps.Clone(byPrefix)
	for _, name := range slices.Sorted(slices.Values(names)) {
		matches := slices.DeleteFunc(slices.Collect(maps.Keys(byPrefix)), func(prefix string) bool { return !strings.HasPrefix(name, prefix) })
		if len(matches) == 0 {
			reject("%s belongs to no commit: add it to a commit's files", name)
			continue
		}
		longest := slices.MaxFunc(matches, func(a, b string) int { return len(a) - len(b) })
		s.owners[name] = byPrefix[longest]
		delete(unused, longest)
	}
	for _, prefix := range slices.Sorted(maps.Keys(unused)) {
		reject("%q matches no file", prefix)
	}
	for _, p := range s.parts {
		if p.Backport != nil && !p.Backport.isValid() {
			reject("a backport needs an advisory, and a release such as v1.37.4, but has %q and %q", p.Backport.Advisory, p.Backport.Release)
		}
		for _, path := range slices.Sorted(maps.Keys(p.Changes)) {
			for _, piece := range p.Changes[path] {
				if patch := o.patches[path]; patch == nil || !slices.ContainsFunc(patch.changes(), func(change string) bool { return strings.Contains(change, piece) }) {
					reject("no change to %s contains %q", path, piece)
				}
			}
		}
	}
	return s, errors.Join(errs...)
}

// owner returns the index of the commit that contains the given change to an upstream file.
func (s *series) owner(path, change string) int {
	for i, p := range s.parts {
		if slices.ContainsFunc(p.Changes[path], func(piece string) bool { return strings.Contains(change, piece) }) {
			return i
		}
	}
	return s.owners[path+patchSuffix]
}

// isSplit returns true if the patch for path is split across commits.
func (s *series) isSplit(path string) bool {
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.Changes[path] != nil })
}

// message returns the message of commit i, followed by the KEP and Why headers of its patches.
func (s *series) message(i int, o *overlay) string {
	var (
		sections []string
		reasons  strings.Builder
	)
	for _, path := range slices.Sorted(maps.Keys(o.patches)) {
		if s.owners[path+patchSuffix] != i {
			continue
		}
		why, _ := o.patches[path].field("Why")
		fmt.Fprintf(&reasons, "\n%s:\n    %s\n", path, why)
		if kep, _ := o.patches[path].field("KEP"); kep != "correctness" {
			sections = append(sections, strings.Split(kep, ", ")...)
		}
	}
	message := strings.TrimSpace(s.parts[i].Message) + "\n"
	if len(sections) > 0 {
		message += "\nKEP sections: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(sections))), ", ") + "\n"
	}
	return message + reasons.String()
}

// buildSeries creates the commits of the series on top of upstream, without moving any branch, and
// returns the last commit. It returns an error if that commit's content differs from the composed
// commit.
func (t *tree) buildSeries(root string, o *overlay, composed string) (string, error) {
	s, err := readSeries(root, o)
	if err != nil {
		return "", err
	}
	before, err := t.files(t.upstream)
	if err != nil {
		return "", err
	}
	contents, err := o.contents(t.git)
	if err != nil {
		return "", err
	}
	last := t.upstream
	for i := range s.parts {
		files := map[string]blob{}
		for path, file := range o.files {
			if s.owners[path] <= i {
				files[path] = file
			}
		}
		for path, p := range o.patches {
			file := o.result(path, before[path])
			switch {
			case s.isSplit(path):
				text := p.applySelected(string(contents[p.pre]), func(change string) bool { return s.owner(path, change) <= i })
				hash, err := t.pipe(strings.NewReader(text), "hash-object", "-w", "--stdin")
				if err != nil {
					return "", err
				}
				file.hash = strings.TrimSpace(hash)
			case s.owners[path+patchSuffix] > i:
				continue
			case p.deletes:
				file = blob{}
			}
			files[path] = file
		}
		id, err := t.upstreamWith(files)
		if err != nil {
			return "", err
		}
		if last, err = t.commitTree(id, last, s.message(i, o)); err != nil {
			return "", err
		}
	}
	rest, err := t.changes(last, composed)
	if err != nil {
		return "", err
	}
	if len(rest) > 0 {
		return "", fmt.Errorf("the last commit of the series differs from the composed tree: %v", rest)
	}
	return last, nil
}

// tagSeries checks the overlay, builds the series, and points seriesTag at its last commit.
func (w *workspace) tagSeries(t *tree, o *overlay) error {
	composed, err := t.build(o)
	if err != nil {
		return err
	}
	contents, err := o.contents(t.git)
	if err != nil {
		return err
	}
	if problems := lintOverlay(o, contents); len(problems) > 0 {
		return errors.New(strings.Join(problems, "\n"))
	}
	last, err := t.buildSeries(w.root, o, composed)
	if err != nil {
		return err
	}
	_, err = t.run("update-ref", seriesTag, last)
	return err
}

// seriesDir is the output directory of the series.
const seriesDir = "_output/series"

// series exports the overlay as one patch per commit, for 'git am' on an upstream checkout.
func (w *workspace) series() error {
	return w.withOverlay(true, func(t *tree, o *overlay) error {
		if err := w.tagSeries(t, o); err != nil {
			return err
		}
		dir := filepath.Join(w.root, seriesDir)
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		commits := t.upstream + ".." + seriesTag
		if _, err := t.run("format-patch", "--quiet", "--full-index", "--binary", "--no-renames", "--output-directory="+dir, commits); err != nil {
			return err
		}
		log, err := t.run("log", "--reverse", "--no-renames", "--shortstat", "--format=%s", commits)
		if err != nil {
			return err
		}
		w.printf("%s\nWrote these commits to %s. Apply them with 'git am' on Kubernetes %s.\n", log, seriesDir, t.release)
		return nil
	})
}
