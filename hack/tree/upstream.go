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
	"path"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/mod/modfile"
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
//
// The files are streamed from the module cache to git fast-import, which is several times faster
// than copying and adding 22,000 files. An interrupted import leaves nothing behind, because git
// discards a stream that does not end with 'done'.
func importUpstream(g git, p *pins, fetch fetcher, printf func(string, ...any)) (string, error) {
	ref := upstreamRef(p)
	if commit := g.revision(ref); commit != "" {
		return commit, nil
	}
	printf("importing upstream %s and its staging modules\n", p.release())
	dirs, err := fetch(p.modules())
	if err != nil {
		return "", err
	}
	kubernetes := dirs[module.Version{Path: kubernetesModule, Version: p.release()}]
	data, err := os.ReadFile(filepath.Join(kubernetes, "go.mod"))
	if err != nil {
		return "", err
	}
	mod, err := modfile.Parse("go.mod", data, nil)
	if err != nil {
		return "", fmt.Errorf("%s: %w", kubernetesModule, err)
	}
	stagingDirs, err := p.staging(mod)
	if err != nil {
		return "", err
	}

	verified := make(chan error, 1)
	go func() { verified <- verifyModules(p, dirs) }()
	stream, sink := io.Pipe()
	written := make(chan error, 1)
	go func() {
		err := func() error {
			w := bufio.NewWriterSize(sink, 1<<20)
			message := fmt.Sprintf("upstream %s\n\nPins: %s\n", p.release(), p.key())
			fmt.Fprintf(w, "commit %s\ncommitter hack/tree <tree@dynamic-containers> 1700000000 +0000\ndata %d\n%s\n", ref, len(message), message)
			if err := writeModule(w, kubernetes, ""); err != nil {
				return err
			}
			for m, stagingDir := range stagingDirs {
				if err := writeModule(w, dirs[m], stagingDir); err != nil {
					return err
				}
			}
			for file, data := range p.overrides {
				if err := importFile(w, file, data); err != nil {
					return err
				}
			}
			if err := <-verified; err != nil {
				return err
			}
			fmt.Fprint(w, "done\n")
			return w.Flush()
		}()
		sink.Close()
		written <- err
	}()
	_, err = g.pipe(stream, "fast-import", "--quiet", "--done", "--depth=0")
	stream.Close() // Unblock the writer if git has exited.
	// Prefer the writer's error. In that case, git reports only that its input is incomplete.
	if writeErr := <-written; writeErr != nil && !errors.Is(writeErr, io.ErrClosedPipe) {
		err = writeErr
	}
	if err != nil {
		return "", fmt.Errorf("importing upstream %s: %w", p.release(), err)
	}
	return g.revision(ref), nil
}

// writeModule writes the files of a module to git fast-import.
func writeModule(w *bufio.Writer, dir, stagingDir string) error {
	return filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(dir, name)
		if err != nil {
			return err
		}
		if entry.IsDir() {
			// The module's vendor/ contains only an OWNERS file, but its presence would enable vendor mode.
			if stagingDir == "" && rel == "vendor" {
				return filepath.SkipDir
			}
			return nil
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		dest := path.Join(stagingDir, filepath.ToSlash(rel))
		if data, err = adjustWorkspace(dest, data); err != nil {
			return err
		}
		return importFile(w, dest, data)
	})
}

// importFile writes one file to git fast-import.
func importFile(w *bufio.Writer, dest string, data []byte) error {
	mode := "100644"
	if bytes.HasPrefix(data, []byte("#!")) { // Module zips do not preserve file modes.
		mode = "100755"
	}
	fmt.Fprintf(w, "M %s inline %s\ndata %d\n", mode, dest, len(data))
	if _, err := w.Write(data); err != nil {
		return err
	}
	return w.WriteByte('\n')
}

// adjustWorkspace removes the unserved modules from the top-level go.mod and go.work, and adds the
// overrides module to go.work. It returns other files unchanged.
func adjustWorkspace(dest string, data []byte) ([]byte, error) {
	switch dest {
	case "go.mod":
		mod, err := modfile.Parse(dest, data, nil)
		if err != nil {
			return nil, err
		}
		for _, name := range unserved {
			if err := mod.DropReplace(name, ""); err != nil {
				return nil, err
			}
			if err := mod.DropRequire(name); err != nil {
				return nil, err
			}
		}
		mod.Cleanup()
		return mod.Format()
	case "go.work":
		work, err := modfile.ParseWork(dest, data, nil)
		if err != nil {
			return nil, err
		}
		for _, name := range unserved {
			if err := work.DropUse("./staging/src/" + name); err != nil {
				return nil, err
			}
		}
		work.AddNewUse("./"+overridesDir, "")
		work.Cleanup()
		return modfile.Format(work.Syntax), nil
	}
	return data, nil
}
