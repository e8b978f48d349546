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

package kuberuntime

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"k8s.io/component-helpers/podcontainers"
	internalapi "k8s.io/cri-api/pkg/apis"
)

// logOpener opens the log when a container starts, as containerd does.
type logOpener struct {
	internalapi.RuntimeService
	path string
	log  *os.File
}

func (r *logOpener) StartContainer(ctx context.Context, id string) (err error) {
	if r.log, err = os.OpenFile(r.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY|unix.O_NOFOLLOW, 0640); err != nil {
		return err
	}
	return r.RuntimeService.StartContainer(ctx, id)
}

func TestOutputIsDiscardedWithNodev(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NODEV, ""); err != nil {
		t.Skipf("The test needs to mount a file system: %v", err)
	}
	t.Cleanup(func() { assert.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	listener, err := net.Listen("unix", filepath.Join(dir, "cri"))
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, listener.Close()) })
	logDir := BuildContainerLogsDirectory(dir, "ns", "pod", "uid", "command")
	runtime := &logOpener{path: filepath.Join(logDir, "0.log")}

	startCommand(t, podcontainers.TemporaryAttached, func(f *commandFixture) {
		runtime.RuntimeService = f.m.runtimeService
		f.m.runtimeService, f.m.podLogsDirectory = runtime, dir
		SetRuntimeEndpoint(f.m, "unix://"+listener.Addr().String())
	})
	_, err = runtime.log.WriteString("secret")
	require.NoError(t, err)
	require.NoError(t, runtime.log.Close())

	data, err := os.ReadFile(runtime.path)
	require.NoError(t, err)
	assert.Empty(t, string(data))
	restartCount, err := calcRestartCountByLogDir(logDir)
	require.NoError(t, err)
	assert.Zero(t, restartCount)
	assert.NoError(t, os.Remove(runtime.path), "the mount must be gone")
}
