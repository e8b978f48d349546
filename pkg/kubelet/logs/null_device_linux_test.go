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

package logs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// mountTmpfs returns a new directory with the mount flags.
func mountTmpfs(t *testing.T, flags uintptr) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", flags, "mode=0750"); err != nil {
		t.Skipf("The test needs to mount a file system: %v", err)
	}
	t.Cleanup(func() { assert.NoError(t, unix.Unmount(dir, 0)) })
	return dir
}

func TestCreateNullDevice(t *testing.T) {
	t.Run("devices are allowed", func(t *testing.T) {
		path := filepath.Join(mountTmpfs(t, 0), "0.log")
		// The second call is a retry after a failed start.
		for range 2 {
			require.NoError(t, CreateNullDevice(path))
			require.NoError(t, os.WriteFile(path, []byte("secret"), 0600))
			data, err := os.ReadFile(path)
			require.NoError(t, err)
			assert.Empty(t, data)
		}
	})
	t.Run("nodev", func(t *testing.T) {
		path := filepath.Join(mountTmpfs(t, unix.MS_NODEV), "0.log")
		require.ErrorIs(t, CreateNullDevice(path), errors.ErrUnsupported)
		assert.NoFileExists(t, path, "the runtime could not open the device")
	})
	t.Run("another error", func(t *testing.T) {
		err := CreateNullDevice(filepath.Join(t.TempDir(), "missing", "0.log"))
		require.Error(t, err)
		assert.NotErrorIs(t, err, errors.ErrUnsupported)
	})
}
