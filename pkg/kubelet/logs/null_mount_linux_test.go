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
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// listenAsRuntime returns an endpoint on which the test's own process listens.
func listenAsRuntime(t *testing.T) string {
	socket := filepath.Join(t.TempDir(), "cri")
	listener, err := net.Listen("unix", socket)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, listener.Close()) })
	return "unix://" + socket
}

func TestDiscardWithNodev(t *testing.T) {
	dir := mountTmpfs(t, unix.MS_NODEV)
	path, endpoint := filepath.Join(dir, "0.log"), listenAsRuntime(t)
	// The second call is a retry after a failed start.
	for range 2 {
		release, err := Discard(t.Context(), path, endpoint)
		require.NoError(t, err)
		log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY|unix.O_NOFOLLOW, 0640)
		require.NoError(t, err)
		require.NoError(t, release())
		_, err = log.WriteString("secret")
		require.NoError(t, errors.Join(err, log.Close()))

		data, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Empty(t, data)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "1.log"), nil, 0640))
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.True(t, IsDiscarded(files[0]))
	assert.False(t, IsDiscarded(files[1]))
	assert.NoError(t, os.Remove(path))
}

func TestDiscardWhileRuntimeIsDown(t *testing.T) {
	path := filepath.Join(mountTmpfs(t, unix.MS_NODEV), "0.log")
	_, err := Discard(t.Context(), path, "unix://"+filepath.Join(t.TempDir(), "cri"))
	require.Error(t, err)
	require.NotErrorIs(t, err, errors.ErrUnsupported, "the container must not start with an ordinary log")
	assert.NoFileExists(t, path)
}

func TestMountThatDoesNotPropagate(t *testing.T) {
	dir := mountTmpfs(t, unix.MS_NODEV)
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(dir, link))
	// Go makes the mounts of a new namespace private.
	runtime := exec.Command("sleep", "3600")
	runtime.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	require.NoError(t, runtime.Start())
	defer func() {
		assert.NoError(t, runtime.Process.Kill())
		_ = runtime.Wait()
	}()
	path := filepath.Join(link, "0.log")
	release, err := Discard(t.Context(), path, listenAsRuntime(t))
	require.NoError(t, err)

	assert.ErrorIs(t, checkSeesDevice(int32(runtime.Process.Pid), path), errors.ErrUnsupported)
	assert.NoError(t, release())
}

func TestDetachNullDevices(t *testing.T) {
	root, endpoint := mountTmpfs(t, unix.MS_NODEV), listenAsRuntime(t)
	dir := filepath.Join(root, "pods")
	require.NoError(t, DetachNullDevices(dir), "the directory is missing on a new node")
	require.NoError(t, os.Mkdir(dir, 0750))
	_, err := Discard(t.Context(), filepath.Join(dir, "0.log"), endpoint)
	require.NoError(t, err)
	releaseOther, err := Discard(t.Context(), filepath.Join(root, "pods.log"), endpoint)
	require.NoError(t, err)

	require.NoError(t, DetachNullDevices(dir))
	assert.NoError(t, os.RemoveAll(dir))
	assert.NoError(t, releaseOther(), "a mount outside the directory must stay")
}
