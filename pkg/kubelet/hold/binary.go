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

// Package hold provides the kubelet-hold binary to pods. See heldcommands.Path.
package hold

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// fileName names both the installed binary and its copy in a pod's directory.
	fileName = "kubelet-hold"
	elfMagic = "\x7fELF"
)

// Installed returns the binary that is in the directory of the kubelet's executable, after
// resolving symbolic links. Only the first call reads the file, so an upgrade cannot give a running
// kubelet a partly written binary, or take away a feature that the node has declared.
var Installed = sync.OnceValues(func() (*Binary, error) {
	kubelet, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return Read(filepath.Join(filepath.Dir(kubelet), fileName))
})

// Binary is the content of kubelet-hold.
//
// Each pod gets a copy. Mounting the installed file would be unsafe: the runtime would relabel it
// for one pod, and would create a directory in its place if it were missing.
type Binary struct {
	content []byte
	// modTime marks the copies that this kubelet process wrote, so that a start need not read them.
	// Any other copy can be of another version, or incomplete after a power loss.
	modTime time.Time
	// lock prevents a start from replacing the copy that the runtime has just labeled for another.
	lock sync.Mutex
}

// Read reads the binary at path.
func Read(path string) (*Binary, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(content, []byte(elfMagic)) {
		return nil, fmt.Errorf("%s is not a Linux executable", path)
	}
	// Some file systems store only seconds.
	return &Binary{content: content, modTime: time.Now().Truncate(time.Second)}, nil
}

// EnsureCopy returns the path of a current copy in podDir, which any user can execute. The copy is
// deleted with that directory.
func (b *Binary) EnsureCopy(podDir string) (string, error) {
	b.lock.Lock()
	defer b.lock.Unlock()

	path := filepath.Join(podDir, fileName)
	if b.isCopy(path) {
		return path, nil
	}
	// Running containers can be executing the previous copy, so do not write to that file.
	temporary := path + ".tmp"
	if err := b.write(temporary); err != nil {
		return "", errors.Join(err, os.RemoveAll(temporary))
	}
	if err := os.Rename(temporary, path); err != nil {
		return "", errors.Join(err, os.RemoveAll(temporary))
	}
	return path, nil
}

func (b *Binary) isCopy(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Size() == int64(len(b.content)) && info.ModTime().Equal(b.modTime)
}

func (b *Binary) write(path string) error {
	if err := os.WriteFile(path, b.content, 0600); err != nil {
		return err
	}
	// Unlike the mode of a new file, this one does not depend on the umask.
	if err := os.Chmod(path, 0755); err != nil {
		return err
	}
	return os.Chtimes(path, b.modTime, b.modTime)
}
