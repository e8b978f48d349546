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
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// git runs git commands. This tool delegates diffs, hashes and merges to git so that its patches
// are interchangeable with standard git patches.
type git struct {
	// args precede the subcommand, for example to select the repository.
	args []string
	// dir is the directory that git runs in.
	dir string
	// env is the complete environment.
	env []string
	// lock is inherited by every git process. If this tool is killed, a surviving git process holds
	// the lock and blocks the next run until that process exits.
	lock *os.File
}

// environment returns the caller's environment without GIT_* variables, which can point git at
// another repository, for example in a hook.
func environment(extra ...string) []string {
	var env []string
	for _, kv := range os.Environ() {
		if !strings.HasPrefix(kv, "GIT_") {
			env = append(env, kv)
		}
	}
	return append(append(env, "LC_ALL=C"), extra...)
}

// gitAt returns a git that runs in dir with the user's configuration.
func gitAt(dir string) git {
	return git{dir: dir, env: environment()}
}

// gitFor returns a git for the repository whose working tree is dir. Enclosing repositories and the
// user's configuration are ignored so that patches are identical on every machine. The fixed author
// and date make commit hashes depend only on content, which lets compose detect that the tree is up
// to date.
func gitFor(dir string, lock *os.File) git {
	const who, mail, when = "hack/tree", "tree@dynamic-containers", "1700000000 +0000"
	return git{
		// Ignore the user's global attributes and excludes. For example, diff=golang changes hunk
		// headers, and a global exclude would omit new files.
		args: []string{"-c", "core.attributesFile=" + os.DevNull, "-c", "core.excludesFile=" + os.DevNull, "--git-dir=" + filepath.Join(dir, ".git"), "--work-tree=" + dir},
		dir:  dir,
		env: environment("GIT_CONFIG_NOSYSTEM=1", "GIT_ATTR_NOSYSTEM=1", "GIT_CONFIG_GLOBAL="+os.DevNull,
			"GIT_AUTHOR_NAME="+who, "GIT_AUTHOR_EMAIL="+mail, "GIT_AUTHOR_DATE="+when,
			"GIT_COMMITTER_NAME="+who, "GIT_COMMITTER_EMAIL="+mail, "GIT_COMMITTER_DATE="+when),
		lock: lock,
	}
}

// forSources returns a git that can list the files of this repository in root, and tell which are
// ignored. A source archive has no .git, so there it borrows the repository of g with an empty
// index, which makes every file untracked.
func (g git) forSources(root string) git {
	if _, err := os.Stat(filepath.Join(root, ".git")); err == nil {
		return gitAt(root)
	}
	g = g.withWorkTree(root)
	g.env = append(slices.Clip(g.env), "GIT_INDEX_FILE="+filepath.Join(root, "_output", "no-index"))
	return g
}

// withWorkTree returns a git for the same repository that reads the files in dir.
func (g git) withWorkTree(dir string) git {
	g.args = append(slices.Clip(g.args), "--work-tree="+dir)
	g.dir = dir
	return g
}

func (g git) command(args ...string) *exec.Cmd {
	cmd := exec.Command("git", append(slices.Clip(g.args), args...)...)
	cmd.Dir = g.dir
	cmd.Env = g.env
	if g.lock != nil {
		cmd.ExtraFiles = []*os.File{g.lock}
	}
	return cmd
}

// pipe runs git with the given standard input and returns its standard output. The error includes
// git's standard error.
func (g git) pipe(stdin io.Reader, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := g.command(args...)
	cmd.Stdin = stdin
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		if message := strings.TrimSpace(stderr.String()); message != "" {
			return "", fmt.Errorf("git %s: %s", args[0], message)
		}
		return "", fmt.Errorf("git %s: %w", args[0], err)
	}
	return stdout.String(), nil
}

func (g git) run(args ...string) (string, error) {
	return g.pipe(nil, args...)
}

// revision resolves a name to a commit hash. It returns "" if the name does not exist.
func (g git) revision(name string) string {
	out, err := g.run("rev-parse", "--quiet", "--verify", name+"^{commit}")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(out)
}

// makeTree runs steps against a temporary index, leaving the user's index untouched, and returns
// the hash of the resulting tree object. The temporary index starts as a copy of index, or empty if
// index is nil.
func (g git) makeTree(index []byte, steps func(git) error) (string, error) {
	dir, err := os.MkdirTemp("", "tree-index-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "index")
	if index != nil {
		if err := os.WriteFile(file, index, 0o600); err != nil {
			return "", err
		}
	}
	g.env = append(slices.Clip(g.env), "GIT_INDEX_FILE="+file)
	if err := steps(g); err != nil {
		return "", err
	}
	out, err := g.run("write-tree")
	return strings.TrimSpace(out), err
}

// composedMessage is the message of the commit that contains the overlay.
const composedMessage = "dynamic containers\n"

// commitTree creates a commit for a tree object without moving any branch.
func (g git) commitTree(tree, parent, message string) (string, error) {
	out, err := g.pipe(strings.NewReader(message), "commit-tree", "-p", parent, tree)
	return strings.TrimSpace(out), err
}

// blob is the git mode and hash of a file.
type blob struct {
	mode, hash string
}

// regular returns true for a regular file, as opposed to a symlink or a submodule.
func (b blob) regular() bool {
	return strings.HasPrefix(b.mode, "100")
}

// indexLine returns the updateIndex input line that places the blob at path.
func (b blob) indexLine(path string) string {
	return fmt.Sprintf("%s %s\t%s\x00", b.mode, b.hash, path)
}

// noFile removes a path from the index when passed to updateIndex.
var noFile = blob{mode: "0", hash: strings.Repeat("0", 40)}

// updateIndex applies lines produced by indexLine to the index.
func (g git) updateIndex(lines string) error {
	_, err := g.pipe(strings.NewReader(lines), "update-index", "--add", "-z", "--index-info")
	return err
}

// emptyTree is the hash of the empty tree object, which exists implicitly in every repository.
const emptyTree = "4b825dc642cb6eb9a060e54bf8d69288fbee4904"

// files lists every file of a commit or tree.
func (g git) files(treeish string) (map[string]blob, error) {
	changes, err := g.changes(emptyTree, treeish)
	files := map[string]blob{}
	for _, c := range changes {
		files[c.path] = c.new
	}
	return files, err
}

// change is a file that differs between two trees. A zero blob means that the file does not exist.
type change struct {
	path     string
	old, new blob
}

// String formats the change for a list of unsaved edits.
func (c change) String() string {
	switch {
	case c.old == blob{}:
		return "added     " + c.path
	case c.new == blob{}:
		return "deleted   " + c.path
	default:
		return "modified  " + c.path
	}
}

// changes lists the files that differ between two commits or trees, sorted by path.
func (g git) changes(from, to string) ([]change, error) {
	out, err := g.run("diff-tree", "-r", "-z", "--no-renames", "--raw", "--full-index", from, to)
	if err != nil {
		return nil, err
	}
	var changes []change
	fields := splitNUL(out)
	for i := 0; i+1 < len(fields); i += 2 {
		meta := strings.Fields(strings.TrimPrefix(fields[i], ":"))
		if len(meta) != 5 {
			return nil, fmt.Errorf("git diff-tree: unexpected line %q", fields[i])
		}
		c := change{path: fields[i+1]}
		if meta[4] != "A" {
			c.old = blob{mode: meta[0], hash: meta[2]}
		}
		if meta[4] != "D" {
			c.new = blob{mode: meta[1], hash: meta[3]}
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// contents reads blobs in one batch and returns them by hash. Missing blobs are omitted.
func (g git) contents(hashes []string) (map[string][]byte, error) {
	out, err := g.pipe(strings.NewReader(strings.Join(hashes, "\n")+"\n"), "cat-file", "--batch")
	if err != nil {
		return nil, err
	}
	contents := map[string][]byte{}
	for out != "" {
		var (
			hash string
			size int
		)
		head, rest, _ := strings.Cut(out, "\n")
		if n, _ := fmt.Sscanf(head, "%s blob %d", &hash, &size); n < 2 {
			out = rest // '<hash> missing', or the empty line that ends the input
			continue
		}
		contents[hash] = []byte(rest[:size])
		out = rest[size+1:]
	}
	return contents, nil
}

func splitNUL(s string) []string {
	if s == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(s, "\x00"), "\x00")
}
