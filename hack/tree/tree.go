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
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Refs in the tree's repository.
const (
	// branch is the branch that is checked out.
	branch = "dynamic-containers"
	// upstreamTag points to the first commit, the imported upstream release.
	upstreamTag = "refs/tags/upstream"
	// composedTag points to the second commit, which applies the overlay. Any difference between the
	// working tree and this commit is an unsaved edit.
	composedTag = "refs/tags/composed"
	// seriesTag points to the last commit of the most recently exported series.
	seriesTag = "refs/tags/series"
	// movingRef points to the target commit while the tree is being updated. If it exists at startup,
	// the previous update was interrupted.
	movingRef = "refs/tree/moving"
)

// tree is the composed tree, _output/tree, and its git repository.
type tree struct {
	git
	// path is the location of the tree on disk, and name is the path shown in messages.
	path, name string
	// fresh is true if the tree does not exist yet. In that case, path is a temporary directory that
	// is renamed to final when the tree is complete.
	fresh bool
	final string
	// release is the pinned upstream version, such as v1.37.2, and upstream is its commit.
	release, upstream string
}

// openTree locks the tree of the repository in root and completes any interrupted update. The
// returned tree is either fresh, or at composedTag plus the user's edits.
func openTree(root string) (*tree, error) {
	output := filepath.Join(root, "_output")
	if err := os.MkdirAll(output, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(output, "tree.lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	t := &tree{path: filepath.Join(output, "tree"), name: "_output/tree"}
	if err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		err = fmt.Errorf("locking %s: %w", lock.Name(), err)
	} else {
		err = t.open(lock)
	}
	if err != nil {
		lock.Close()
		return nil, err
	}
	return t, nil
}

// close releases the lock on the tree.
func (t *tree) close() { t.lock.Close() }

func (t *tree) open(lock *os.File) error {
	_, err := os.Lstat(t.path)
	switch {
	case err == nil:
		t.git = gitFor(t.path, lock)
		if t.revision(composedTag) == "" {
			return fmt.Errorf("%s exists but was not created by 'make tree': move or delete it", t.name)
		}
		return t.finishMove()
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	// Create a new tree in a temporary directory and rename it when it is complete. If an interrupted
	// run finished importing upstream, which is the slowest step, reuse the import.
	t.fresh = true
	t.final = t.path
	t.path += ".new"
	t.git = gitFor(t.path, lock)
	if out, err := t.run("for-each-ref", "refs/upstream"); err == nil && out != "" {
		_ = os.Remove(filepath.Join(t.path, ".git", "index.lock"))
		return nil
	}
	if err := os.RemoveAll(t.path); err != nil {
		return err
	}
	return t.init()
}

// init creates an empty repository with line ending conversion disabled. Upstream's .gitattributes
// would otherwise change the line endings of some upstream test data.
func (t *tree) init() error {
	if err := os.MkdirAll(t.path, 0o755); err != nil {
		return err
	}
	for _, args := range [][]string{
		// An empty --template prevents git from installing the user's hooks.
		{"init", "--quiet", "--template=", "--initial-branch=" + branch},
		{"config", "core.autocrlf", "false"},
		{"config", "core.compression", "1"}, // Fast, and still about 4:1.
		{"config", "gc.auto", "0"},          // A rebase needs old objects.
		{"config", "user.name", "dynamic containers"},
		{"config", "user.email", "tree@dynamic-containers"},
	} {
		if _, err := t.run(args...); err != nil {
			return err
		}
	}
	info := filepath.Join(t.path, ".git", "info")
	return errors.Join(os.Mkdir(info, 0o755), os.WriteFile(filepath.Join(info, "attributes"), []byte("* -text !eol\n"), 0o644))
}

// snapshot stores the working tree, except ignored files, as a tree object and returns its hash.
func (t *tree) snapshot() (string, error) {
	// Start from the user's index so that git reads only the files that changed.
	index, err := os.ReadFile(filepath.Join(t.path, ".git", "index"))
	if err != nil {
		return "", err
	}
	return t.makeTree(index, func(g git) error {
		_, err := g.run("add", "--all", "--", t.path)
		return err
	})
}

// edits are the user's changes to the tree since it was composed.
type edits struct {
	// snapshot is the tree object for the working tree.
	snapshot string
	// changes are the files that differ from the composed commit, whether committed or not.
	changes []change
	// commits are one-line summaries of the commits on top of the composed commit.
	commits []string
}

func (e *edits) none() bool {
	return len(e.changes)+len(e.commits) == 0
}

// edits returns the unsaved edits.
func (t *tree) edits() (*edits, error) {
	snapshot, err := t.snapshot()
	if err != nil {
		return nil, err
	}
	changes, err := t.changes(composedTag, snapshot)
	if err != nil {
		return nil, err
	}
	e := &edits{snapshot: snapshot, changes: changes}
	log, err := t.run("log", "--format=%h %s", composedTag+"..HEAD")
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(log) {
		e.commits = append(e.commits, strings.TrimSpace(line))
	}
	return e, nil
}

// rejectEdits returns an error that lists the unsaved edits, or nil if there are none.
func (t *tree) rejectEdits() error {
	e, err := t.edits()
	if err != nil || e.none() {
		return err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s has unsaved edits:\n", t.name)
	for _, c := range e.changes {
		fmt.Fprintf(&b, "  %s\n", c)
	}
	for _, c := range e.commits {
		fmt.Fprintf(&b, "  commit    %s\n", c)
	}
	fmt.Fprintf(&b, "Nothing was changed. Run 'make save' to write the edits to the overlay.")
	return errors.New(b.String())
}

// moveTo checks out the given commit. It touches only the files that differ, which keeps builds
// incremental. The caller must ensure that there are no unsaved edits. If moveTo is interrupted,
// finishMove completes it on the next run.
func (t *tree) moveTo(commit string) error {
	if _, err := t.run("update-ref", movingRef, commit); err != nil {
		return err
	}
	if err := t.move(); err != nil || !t.fresh {
		return err
	}
	return os.Rename(t.path, t.final)
}

// move checks out movingRef. Every step is idempotent.
func (t *tree) move() error {
	// With a stale index, reset rewrites every file whose mtime or inode changed, even if the content
	// is the same.
	if _, err := t.run("update-index", "-q", "--refresh"); err != nil {
		return err
	}
	if _, err := t.run("reset", "--quiet", "--hard", movingRef); err != nil {
		return err
	}
	return t.updateRefs(t.revision(movingRef))
}

// updateRefs atomically points the tags at commit and its parent, and deletes movingRef.
func (t *tree) updateRefs(commit string) error {
	_, err := t.pipe(strings.NewReader(fmt.Sprintf("start\nupdate %s %s\nupdate %s %s^\ndelete %s\ncommit\n",
		composedTag, commit, upstreamTag, commit, movingRef)), "update-ref", "--stdin")
	return err
}

// finishMove completes an interrupted move. Each affected file must be missing, or contain the old
// content or a prefix of the new content. Any other content is a later edit, so finishMove returns
// an error instead of overwriting it.
func (t *tree) finishMove() error {
	if t.revision(movingRef) == "" {
		return nil
	}
	// This process holds the tree lock, so index.lock is stale.
	_ = os.Remove(filepath.Join(t.path, ".git", "index.lock"))
	changes, err := t.changes(composedTag, movingRef)
	if err != nil {
		return err
	}
	var hashes []string
	for _, c := range changes {
		hashes = append(hashes, c.old.hash, c.new.hash)
	}
	contents, err := t.contents(hashes)
	if err != nil {
		return err
	}
	var edited []string
	for _, c := range changes {
		data, err := os.ReadFile(t.file(c.path))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || errors.Is(err, syscall.EISDIR) {
			continue
		} else if err != nil {
			return err
		}
		isOldContent := c.old != blob{} && bytes.Equal(data, contents[c.old.hash])
		isNewContent := c.new != blob{} && bytes.HasPrefix(contents[c.new.hash], data)
		if !isOldContent && !isNewContent {
			edited = append(edited, "  "+c.path)
		}
	}
	if len(edited) > 0 {
		return fmt.Errorf("an earlier 'make tree' was interrupted, and these files were edited afterward:\n%s\n"+
			"Nothing was changed. Move the files elsewhere, run 'make tree', and reapply your edits.", strings.Join(edited, "\n"))
	}
	return t.move()
}

// file returns the path on disk of a file in the tree.
func (t *tree) file(name string) string {
	return filepath.Join(t.path, filepath.FromSlash(name))
}

// upstreamWith returns the tree object of upstream with the given files in place of its own. A zero
// blob deletes the file.
func (t *tree) upstreamWith(files map[string]blob) (string, error) {
	return t.makeTree(nil, func(g git) error {
		if _, err := g.run("read-tree", t.upstream); err != nil {
			return err
		}
		var index strings.Builder
		for path, file := range files {
			index.WriteString(cmp.Or(file, noFile).indexLine(path))
		}
		return g.updateIndex(index.String())
	})
}
