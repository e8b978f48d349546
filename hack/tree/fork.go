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
	"io/fs"
	"os"
	"path/filepath"
)

// fork exports a standalone git repository to the new directory dir: upstream with vendor, followed
// by the series and the documentation. It returns an error if dir exists or the tree has unsaved
// edits. After an error, dir is unchanged.
func (w *workspace) fork(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, fmt.Errorf("cannot export to %s: set DIR to a directory that does not exist yet", dir))
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	return w.withOverlay(false, func(t *tree, o *overlay) error {
		if err := w.tagSeries(t, o); err != nil {
			return err
		}
		// An interrupted export must not look like a complete one.
		temp, err := os.MkdirTemp(filepath.Dir(dir), filepath.Base(dir)+".incomplete-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(temp)
		repository := filepath.Join(temp, "fork")
		if err := w.cloneSeries(t, repository); err != nil {
			return err
		}
		if err := os.Rename(repository, dir); err != nil {
			return err
		}
		w.printf("Exported Kubernetes %s and the series to %s. To build it, see docs/development/fork.md.\n", t.release, dir)
		return nil
	})
}

// cloneSeries creates a repository in dir that has the series and the documentation, and no
// reference to the tree.
func (w *workspace) cloneSeries(t *tree, dir string) error {
	if err := os.Mkdir(dir, 0o777); err != nil {
		return err
	}
	g := gitFor(dir, nil)
	for _, args := range [][]string{
		{"init", "--quiet", "--initial-branch=" + branch},
		{"fetch", "--quiet", "--no-tags", t.path, seriesTag},
		{"reset", "--quiet", "--hard", "FETCH_HEAD"},
		{"update-ref", upstreamTag, t.upstream},
	} {
		if _, err := g.run(args...); err != nil {
			return err
		}
	}
	if err := w.commitDocs(g); err != nil {
		return err
	}
	return w.tagVersion(g, "HEAD")
}
