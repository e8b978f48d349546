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
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
)

// A fetcher downloads modules and returns the directory of each. Tests provide a fake.
type fetcher func([]module.Version) (map[module.Version]string, error)

// downloadModules fetches modules into the module cache with the go command.
func downloadModules(modules []module.Version) (map[module.Version]string, error) {
	args := []string{"mod", "download", "-json"}
	for _, m := range modules {
		args = append(args, m.String())
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.Command("go", args...)
	// Outside a module, the go command downloads only the named modules. In the repository root, it
	// would load the whole module graph first. verifyModules checks the sums in go.sum.
	cmd.Dir = os.TempDir()
	cmd.Env = append(os.Environ(), "GOWORK=off", "GO111MODULE=on")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	runErr := cmd.Run()

	dirs := map[module.Version]string{}
	var failed []error
	for dec := json.NewDecoder(&stdout); ; {
		var got struct{ Path, Version, Dir, Error string }
		if err := dec.Decode(&got); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("go mod download: %w", err)
		}
		if got.Error != "" {
			failed = append(failed, fmt.Errorf("go mod download %s@%s: %s", got.Path, got.Version, got.Error))
			continue
		}
		dirs[module.Version{Path: got.Path, Version: got.Version}] = got.Dir
	}
	if len(failed) > 0 {
		return nil, errors.Join(failed...)
	}
	if runErr != nil {
		return nil, fmt.Errorf("go mod download: %w: %s", runErr, strings.TrimSpace(stderr.String()))
	}
	return dirs, nil
}

// verifyModules compares the module directories with the checksums in go.sum. Unlike the go
// command's check at download time, this detects a modified module cache and works with any
// fetcher.
func verifyModules(p *pins, dirs map[module.Version]string) error {
	var (
		wait sync.WaitGroup
		errs = make([]error, len(p.modules()))
	)
	for i, m := range p.modules() {
		wait.Go(func() {
			sum, err := dirhash.HashDir(dirs[m], m.String(), dirhash.Hash1)
			if err == nil && sum != p.sums[m] {
				err = fmt.Errorf("checksum mismatch: go.sum has %s, %s has %s", p.sums[m], dirs[m], sum)
			}
			if err != nil {
				errs[i] = fmt.Errorf("%s: %w", m, err)
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// upstreamRef returns the ref for the import of the pinned upstream release. The ref exists only if
// the import completed.
func upstreamRef(p *pins) string {
	return "refs/upstream/" + p.key()
}

// importUpstream imports the pinned upstream release if necessary and returns its commit.
func (w *workspace) importUpstream(g git, p *pins) (string, error) {
	ref := upstreamRef(p)
	if commit := g.revision(ref); commit != "" {
		return commit, nil
	}
	w.printf("importing upstream %s and vendoring its dependencies\n", p.release())
	modules, err := w.fetch(p.modules())
	if err != nil {
		return "", err
	}
	// With a fixed name, the next run deletes what an interrupted run has left.
	dir := filepath.Join(w.root, "_output", "tree.import")
	if err := os.RemoveAll(dir); err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	if err := writeCheckout(dir, p, modules); err != nil {
		return "", err
	}
	if err := g.importDirectory(dir, ref, fmt.Sprintf(upstreamMessage, p.release(), p.key())); err != nil {
		return "", fmt.Errorf("importing upstream %s: %w", p.release(), err)
	}
	return g.revision(ref), nil
}

// importDirectory points ref at a new root commit with all files in dir.
//
// git fast-import is several times faster than adding 27,000 files. An interrupted import leaves
// nothing behind, because git discards a stream that does not end with 'done'.
func (g git) importDirectory(dir, ref, message string) error {
	stream, sink := io.Pipe()
	written := make(chan error, 1)
	go func() {
		defer sink.Close()
		written <- writeCommit(bufio.NewWriterSize(sink, 1<<20), os.DirFS(dir), ref, message)
	}()
	_, err := g.pipe(stream, "fast-import", "--quiet", "--done", "--depth=0")
	stream.Close() // Unblock the writer if git has exited.
	// Prefer the writer's error. In that case, git reports only that its input is incomplete.
	if writeErr := <-written; writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe) {
		return writeErr
	}
	return err
}

// writeCommit writes the input of git fast-import.
func writeCommit(w *bufio.Writer, files fs.FS, ref, message string) error {
	fmt.Fprintf(w, "commit %s\ncommitter hack/tree <tree@dynamic-containers> 1700000000 +0000\ndata %d\n%s\n", ref, len(message), message)
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		mode, data, err := readBlob(files, name, entry)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(w, "M %s inline %s\ndata %d\n%s\n", mode, name, len(data), data)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprint(w, "done\n")
	return w.Flush()
}

// readBlob returns the git mode and the content of a file or a symbolic link.
func readBlob(files fs.FS, name string, entry fs.DirEntry) (mode string, data []byte, err error) {
	if entry.Type() == fs.ModeSymlink {
		target, err := fs.ReadLink(files, name)
		return "120000", []byte(target), err
	}
	data, err = fs.ReadFile(files, name)
	if bytes.HasPrefix(data, []byte("#!")) { // Module zips do not preserve file modes.
		return "100755", data, err
	}
	return "100644", data, err
}
