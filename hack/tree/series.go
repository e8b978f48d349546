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

// seriesFile lists the commits that the overlay is divided into for upstream. Its head explains it.
const seriesFile = "hack/tree/series.yaml"

// part is one commit of the series.
type part struct {
	Message string              `json:"message"`
	Files   []string            `json:"files"`
	Changes map[string][]string `json:"changes"`
}

// series is the overlay as commits that follow each other.
type series struct {
	parts []part
	// owners are the indices of the commits by the files of the overlay, those of patches with their suffix.
	owners map[string]int
}

// readSeries reads the list of commits, and finds the one for each file of the overlay. The error has a line for every file
// without one, and for all in the list that stands for nothing.
func readSeries(root string, o *overlay) (*series, error) {
	data, err := os.ReadFile(filepath.Join(root, seriesFile))
	if err != nil {
		return nil, err
	}
	s := &series{owners: map[string]int{}}
	if err := yaml.UnmarshalStrict(data, &s.parts); err != nil {
		return nil, fmt.Errorf("%s: %w", seriesFile, err)
	}
	var errs []error
	refuse := func(format string, args ...any) {
		errs = append(errs, fmt.Errorf(seriesFile+": "+format, args...))
	}

	byBeginning := map[string]int{}
	for i, p := range s.parts {
		for _, beginning := range p.Files {
			if _, ok := byBeginning[beginning]; ok {
				refuse("%q is there twice", beginning)
			}
			byBeginning[beginning] = i
		}
	}
	names := slices.Collect(maps.Keys(o.files))
	for path := range o.patches {
		names = append(names, path+patchSuffix)
	}
	unused := maps.Clone(byBeginning)
	for _, name := range slices.Sorted(slices.Values(names)) {
		fits := slices.DeleteFunc(slices.Collect(maps.Keys(byBeginning)), func(beginning string) bool { return !strings.HasPrefix(name, beginning) })
		if len(fits) == 0 {
			refuse("no commit has %s: add it to the files of one", name)
			continue
		}
		longest := slices.MaxFunc(fits, func(a, b string) int { return len(a) - len(b) })
		s.owners[name] = byBeginning[longest]
		delete(unused, longest)
	}
	for _, beginning := range slices.Sorted(maps.Keys(unused)) {
		refuse("%q stands for no file", beginning)
	}
	for _, p := range s.parts {
		for _, path := range slices.Sorted(maps.Keys(p.Changes)) {
			for _, piece := range p.Changes[path] {
				if patch := o.patches[path]; patch == nil || !slices.ContainsFunc(patch.changes(), func(change string) bool { return strings.Contains(change, piece) }) {
					refuse("no change of %s has %q", path, piece)
				}
			}
		}
	}
	return s, errors.Join(errs...)
}

// owner is the index of the commit that has a change of an upstream file.
func (s *series) owner(path, change string) int {
	for i, p := range s.parts {
		if slices.ContainsFunc(p.Changes[path], func(piece string) bool { return strings.Contains(change, piece) }) {
			return i
		}
	}
	return s.owners[path+patchSuffix]
}

// isDivided tells whether several commits change an upstream file.
func (s *series) isDivided(path string) bool {
	return slices.ContainsFunc(s.parts, func(p part) bool { return p.Changes[path] != nil })
}

// message is that of the commit: what the list says, and what its patches say of themselves.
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
		message += "\nKEP-5972: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(sections))), ", ") + "\n"
	}
	return message + reasons.String()
}

// buildSeries makes the commits of the series on top of upstream, without moving any branch, and returns the last one. It
// is an error if that does not hold what the composed commit does.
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
		id, err := t.makeTree(nil, func(g git) error {
			if _, err := g.run("read-tree", t.upstream); err != nil {
				return err
			}
			var lines strings.Builder
			for path, file := range o.files {
				if s.owners[path] <= i {
					lines.WriteString(file.indexLine(path))
				}
			}
			for path, p := range o.patches {
				file := o.result(path, before[path])
				switch {
				case s.isDivided(path):
					text := p.partly(string(contents[p.pre]), func(change string) bool { return s.owner(path, change) <= i })
					hash, err := g.pipe(strings.NewReader(text), "hash-object", "-w", "--stdin")
					if err != nil {
						return err
					}
					file.hash = strings.TrimSpace(hash)
				case s.owners[path+patchSuffix] > i:
					continue
				case p.deletes:
					file = noFile
				}
				lines.WriteString(file.indexLine(path))
			}
			return g.updateIndex(lines.String())
		})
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
		return "", fmt.Errorf("the series does not end with what 'make tree' composes: %v", rest)
	}
	return last, nil
}

// seriesFolder is where the series is written.
const seriesFolder = "_output/series"

// series writes the overlay as patches that 'git am' applies to a checkout of upstream, one for each commit.
func (w *workspace) series() error {
	t, err := w.open(true)
	if err != nil {
		return err
	}
	defer t.close()
	o, err := readOverlay(w.root, t.git)
	if err != nil {
		return err
	}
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
	if _, err := t.run("update-ref", seriesTag, last); err != nil {
		return err
	}
	dir := filepath.Join(w.root, seriesFolder)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	commits := t.upstream + ".." + last
	if _, err := t.run("format-patch", "--quiet", "--full-index", "--binary", "--no-renames", "--output-directory="+dir, commits); err != nil {
		return err
	}
	log, err := t.run("log", "--reverse", "--no-renames", "--shortstat", "--format=%s", commits)
	if err != nil {
		return err
	}
	w.say("%s\n%s has these commits for 'git am' on Kubernetes %s\n", log, seriesFolder, t.release)
	return nil
}
