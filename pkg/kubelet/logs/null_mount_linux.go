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
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"k8s.io/mount-utils"
)

// mountNullDevice mounts the null device over the file at path. The option nodev of the directory
// does not apply to that mount. A symbolic link would be simpler, but containerd does not follow
// one.
func mountNullDevice(ctx context.Context, path, runtimeEndpoint string) (detach func() error, _ error) {
	pid, err := listenerPID(ctx, runtimeEndpoint)
	if err != nil {
		return nil, err
	}
	if err := unix.Mount(os.DevNull, path, "", unix.MS_BIND, ""); err != nil {
		return nil, deniedAsUnsupported(&fs.PathError{Op: "mount", Path: path, Err: err})
	}
	if err := checkSeesDevice(pid, path); err != nil {
		return nil, errors.Join(err, detachMount(path))
	}
	return func() error { return detachMount(path) }, nil
}

// detachMount also succeeds while the runtime has the device open.
func detachMount(path string) error {
	if err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
		return &fs.PathError{Op: "umount", Path: path, Err: err}
	}
	return nil
}

// listenerPID returns the process that listens on the runtime's socket. If the runtime is down, the
// error does not match errors.ErrUnsupported, because the runtime could return and log the output.
func listenerPID(ctx context.Context, endpoint string) (int32, error) {
	socket := strings.TrimPrefix(endpoint, "unix://")
	if socket == "" {
		return 0, fmt.Errorf("%w: the container runtime has no socket", errors.ErrUnsupported)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, err
	}
	var peer *unix.Ucred
	var peerErr error
	err = raw.Control(func(fd uintptr) { peer, peerErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err := errors.Join(err, peerErr); err != nil {
		return 0, err
	}
	if peer.Pid == 0 {
		return 0, fmt.Errorf("%w: the container runtime is outside the kubelet's PID namespace", errors.ErrUnsupported)
	}
	return peer.Pid, nil
}

// checkSeesDevice returns an error unless path is a device in the mount namespace of the process.
func checkSeesDevice(pid int32, path string) error {
	// An absolute link would lead back into the kubelet's namespace.
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Lstat(fmt.Sprintf("/proc/%d/root%s", pid, resolved))
	if err != nil {
		return deniedAsUnsupported(err)
	}
	if info.Mode()&fs.ModeCharDevice == 0 {
		return fmt.Errorf("%w: the pod logs directory does not allow devices, and the kubelet's mounts in it do not propagate to the container runtime", errors.ErrUnsupported)
	}
	return nil
}

// DetachNullDevices detaches the mounts of Discard that a crash has left below dir. A mount would
// prevent the deletion of the pod's logs. Call it before any container starts.
func DetachNullDevices(dir string) error {
	dir, err := filepath.EvalSymlinks(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	mounts, err := mount.ParseMountInfo("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	var errs []error
	for _, m := range mounts {
		if !strings.HasPrefix(m.MountPoint, dir+"/") || filepath.Ext(m.MountPoint) != ".log" {
			continue
		}
		// Propagation can list a mount twice, and detaching either entry removes both.
		if info, err := os.Lstat(m.MountPoint); err == nil && info.Mode()&fs.ModeCharDevice != 0 {
			errs = append(errs, detachMount(m.MountPoint))
		}
	}
	return errors.Join(errs...)
}
