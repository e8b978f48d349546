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
	"slices"
	"strings"
)

// overlayDirs are the directories of this repository that map to the same paths in the tree.
var overlayDirs = []string{"api", "cmd", "pkg", "plugin", "staging", "test"}

// overlayScript is the only upstream file outside of overlayDirs that the overlay can patch. It
// lists the binaries that upstream's make builds.
const overlayScript = "hack/lib/golang.sh"

// patchSuffix marks a change to an upstream file. In the overlay, '<path>.patch' is always a patch
// for '<path>', so a new file cannot have this suffix.
const patchSuffix = ".patch"

// inOverlay returns true if the path is under one of the overlay directories, or is overlayScript
// or its patch.
func inOverlay(path string) bool {
	if strings.TrimSuffix(path, patchSuffix) == overlayScript {
		return true
	}
	first, _, nested := strings.Cut(path, "/")
	return nested && slices.Contains(overlayDirs, first)
}

// overlay is the set of changes that this repository makes to upstream.
type overlay struct {
	// files are the new files, keyed by path. The hashes refer to blobs in the tree's repository.
	files map[string]blob
	// patches are the changes to upstream files, keyed by the path of the upstream file.
	patches map[string]*patch
}

// readOverlay reads the overlay in root and stores the file contents in the repository g. Untracked
// files that are not ignored are included, so that a missing 'git add' does not change the result.
// If some files are invalid, readOverlay returns the rest of the overlay together with an error
// that lists the invalid files.
func readOverlay(root string, g git) (*overlay, error) {
	names, err := g.forSources(root).run(append([]string{"ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", overlayScript + patchSuffix}, overlayDirs...)...)
	if err != nil {
		return nil, err
	}
	// git lists a nested repository with a trailing slash, and update-index would silently skip it.
	names = strings.ReplaceAll(names, "/\x00", "\x00")
	id, err := g.withWorkTree(root).makeTree(nil, func(g git) error {
		// --remove handles files that were deleted without 'git rm'.
		_, err := g.pipe(strings.NewReader(names), "update-index", "--add", "--remove", "-z", "--stdin")
		return err
	})
	if err != nil {
		return nil, err
	}
	o := &overlay{patches: map[string]*patch{}}
	if o.files, err = g.files(id); err != nil {
		return nil, err
	}
	contents, err := o.contents(g)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(o.files)) {
		path, isPatch := strings.CutSuffix(name, patchSuffix)
		var err error
		switch file := o.files[name]; {
		case !file.regular():
			err = errors.New("the overlay can contain only regular files")
		case isPatch:
			var p *patch
			if p, err = parsePatch(path, string(contents[file.hash])); err == nil {
				o.patches[path] = p
			}
		default:
			continue
		}
		delete(o.files, name)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
	}
	return o, errors.Join(errs...)
}

// contents returns the contents of the new files and of the unpatched upstream files, by hash.
func (o *overlay) contents(g git) (map[string][]byte, error) {
	var hashes []string
	for _, file := range o.files {
		hashes = append(hashes, file.hash)
	}
	for _, p := range o.patches {
		hashes = append(hashes, p.pre)
	}
	return g.contents(hashes)
}

// result returns the blob at path after the overlay is applied. upstream is the zero blob if
// upstream has no such file.
func (o *overlay) result(path string, upstream blob) blob {
	if file, ok := o.files[path]; ok {
		return file
	}
	if p := o.patches[path]; p != nil {
		if p.deletes {
			return blob{}
		}
		return blob{mode: upstream.mode, hash: p.post}
	}
	return upstream
}
