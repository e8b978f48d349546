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
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"k8s.io/component-helpers/podcontainers"
	internalapi "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/test/utils/ktesting"
)

// logOpener opens the log when a container starts, as containerd does.
type logOpener struct {
	internalapi.RuntimeService
	path string
	log  *os.File
	// onReopen replaces ReopenContainerLog.
	onReopen func() error
}

func (r *logOpener) open() (err error) {
	if r.log != nil {
		_ = r.log.Close()
	}
	r.log, err = os.OpenFile(r.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY|unix.O_NOFOLLOW, 0640)
	return err
}

func (r *logOpener) StartContainer(ctx context.Context, id string) error {
	if err := r.open(); err != nil {
		return err
	}
	return r.RuntimeService.StartContainer(ctx, id)
}

func (r *logOpener) ReopenContainerLog(context.Context, string) error {
	return r.onReopen()
}

// logged writes output, and returns the content of the log file.
func (r *logOpener) logged(t *testing.T) string {
	_, err := r.log.WriteString("secret")
	require.NoError(t, err)
	data, err := os.ReadFile(r.path)
	require.NoError(t, err)
	return string(data)
}

// startWithNodev starts an attached container whose log directory does not allow devices.
func startWithNodev(t *testing.T) (ktesting.TContext, *commandFixture, *logOpener) {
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
	runtime.onReopen = runtime.open

	tCtx, f := startCommand(t, podcontainers.TemporaryAttached, func(f *commandFixture) {
		runtime.RuntimeService = f.m.runtimeService
		f.m.runtimeService, f.m.podLogsDirectory = runtime, dir
		SetRuntimeEndpoint(f.m, "unix://"+listener.Addr().String())
	})
	t.Cleanup(func() { assert.NoError(t, runtime.log.Close()) })
	return tCtx, f, runtime
}

func TestOutputIsDiscardedWithNodev(t *testing.T) {
	_, _, runtime := startWithNodev(t)
	assert.Empty(t, runtime.logged(t))
	restartCount, err := calcRestartCountByLogDir(filepath.Dir(runtime.path))
	require.NoError(t, err)
	assert.Zero(t, restartCount)
	assert.NoError(t, os.Remove(runtime.path), "the mount must be gone")
}

func TestEnsureLogDiscarded(t *testing.T) {
	failed := errors.New("failed")
	// restart returns the container after the runtime has restarted, and has opened the placeholder.
	restart := func(t *testing.T) (_ *commandFixture, _ *logOpener, ensure func() error) {
		tCtx, f, runtime := startWithNodev(t)
		id := f.status(tCtx).ID
		f.m.runtimeName = containerdName
		require.NoError(t, runtime.open())
		require.Equal(t, "secret", runtime.logged(t))
		return f, runtime, func() error { return f.m.EnsureLogDiscarded(tCtx, id) }
	}

	t.Run("success", func(t *testing.T) {
		_, runtime, ensure := restart(t)
		runtime.onReopen = func() error {
			// containerd writes to the previous file until it has opened the next one.
			runtime.logged(t)
			return runtime.open()
		}
		require.NoError(t, ensure())
		assert.Empty(t, runtime.logged(t))
		require.NoError(t, os.Remove(runtime.path), "the mount must be gone")
		assert.NoError(t, os.Remove(filepath.Dir(runtime.path)), "no other file must remain")
	})
	t.Run("the runtime does not reopen the log", func(t *testing.T) {
		_, runtime, ensure := restart(t)
		runtime.onReopen = func() error { return failed }
		require.ErrorIs(t, ensure(), kubecontainer.ErrOutputLogged)
		assert.ErrorIs(t, ensure(), kubecontainer.ErrOutputLogged, "the next client")
	})
	t.Run("the kubelet cannot mount", func(t *testing.T) {
		f, _, ensure := restart(t)
		SetRuntimeEndpoint(f.m, "")
		require.ErrorIs(t, ensure(), kubecontainer.ErrOutputLogged)
		assert.ErrorIs(t, ensure(), kubecontainer.ErrOutputLogged, "the next client")
	})
	t.Run("the container exits meanwhile", func(t *testing.T) {
		f, runtime, ensure := restart(t)
		runtime.onReopen = func() error {
			f.container.State = runtimeapi.ContainerState_CONTAINER_EXITED
			return failed
		}
		err := ensure()
		require.Error(t, err)
		assert.NotErrorIs(t, err, kubecontainer.ErrOutputLogged)
	})
	t.Run("the container started with an ordinary log", func(t *testing.T) {
		_, runtime, ensure := restart(t)
		require.NoError(t, os.Chmod(runtime.path, 0640))
		runtime.onReopen = func() error { return failed }
		assert.NoError(t, ensure())
	})
	t.Run("CRI-O", func(t *testing.T) {
		f, runtime, ensure := restart(t)
		f.m.runtimeName = "cri-o"
		runtime.onReopen = func() error { return failed }
		assert.NoError(t, ensure())
	})
}
