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

package hold

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func binaryWith(t *testing.T, content string) (*Binary, error) {
	path := filepath.Join(t.TempDir(), fileName)
	require.NoError(t, os.WriteFile(path, []byte(content), 0600))
	return Read(path)
}

func mustCopy(t *testing.T, b *Binary, podDir string) (string, fs.FileInfo) {
	path, err := b.EnsureCopy(podDir)
	require.NoError(t, err)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, b.content, content)
	info, err := os.Lstat(path)
	require.NoError(t, err)
	return path, info
}

func TestReadRejectsOtherFiles(t *testing.T) {
	for _, content := range []string{"", "<html>Not Found</html>"} {
		_, err := binaryWith(t, content)
		require.ErrorContains(t, err, "is not a Linux executable")
	}
	_, err := Read(filepath.Join(t.TempDir(), fileName))
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestAnyUserCanExecuteCopy(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0077))
	b, err := binaryWith(t, elfMagic)
	require.NoError(t, err)
	_, info := mustCopy(t, b, t.TempDir())
	assert.Equal(t, fs.FileMode(0755), info.Mode())
}

func TestConcurrentStartsShareOneCopy(t *testing.T) {
	b, err := binaryWith(t, elfMagic)
	require.NoError(t, err)
	podDir := t.TempDir()
	// An open file keeps its inode number from being reused.
	files := make([]*os.File, 20)
	var starts sync.WaitGroup
	for i := range files {
		starts.Go(func() {
			if path, err := b.EnsureCopy(podDir); err == nil {
				files[i], _ = os.Open(path)
			}
		})
	}
	starts.Wait()

	_, want := mustCopy(t, b, podDir)
	for _, file := range files {
		got, err := file.Stat()
		require.NoError(t, err)
		assert.True(t, os.SameFile(want, got))
		require.NoError(t, file.Close())
	}
}

func TestNextKubeletReplacesCopy(t *testing.T) {
	podDir := t.TempDir()
	previous, err := binaryWith(t, elfMagic+"1")
	require.NoError(t, err)
	previous.modTime = previous.modTime.Add(-time.Hour)
	path, _ := mustCopy(t, previous, podDir)
	running, err := os.Open(path)
	require.NoError(t, err)
	// The previous kubelet was killed during a write.
	require.NoError(t, os.WriteFile(path+".tmp", []byte("incomplete"), 0600))

	next, err := binaryWith(t, elfMagic+"2")
	require.NoError(t, err)
	mustCopy(t, next, podDir)

	content, err := io.ReadAll(running)
	require.NoError(t, err)
	assert.Equal(t, previous.content, content, "the file that running containers execute")
	require.NoError(t, running.Close())
	assert.NoFileExists(t, path+".tmp")
}

func TestCopyDoesNotRecreatePodDirectory(t *testing.T) {
	b, err := binaryWith(t, elfMagic)
	require.NoError(t, err)
	_, err = b.EnsureCopy(filepath.Join(t.TempDir(), "deleted"))
	require.ErrorIs(t, err, fs.ErrNotExist)
}
