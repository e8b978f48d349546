//go:build linux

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

package util

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
)

// ensureReadable widens the permissions of existing files so that the users in the payload can read
// them. Write skips files whose content is unchanged, but a container that runs as a different user
// may have been added since they were written. ensureReadable does nothing if the feature gate is
// disabled.
//
// Permissions are not narrowed until the content changes, because a removed container may still be
// running.
func (w *AtomicWriter) ensureReadable(payload map[string]FileProjection) error {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return nil
	}
	for name, file := range payload {
		path := filepath.Join(w.targetDir, dataDirName, name)
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		mode := info.Mode() | os.FileMode(file.Mode).Perm()
		if mode&0004 == 0 && file.FsUser != nil && owner(info) != *file.FsUser {
			// Both the old and the new user need access until the removed container terminates.
			mode |= 0444
		}
		if mode != info.Mode() {
			if err := os.Chmod(path, mode); err != nil {
				return err
			}
		}

		// With fs.protected_symlinks, a user can follow a symlink in a sticky directory only if the link
		// belongs to that user or to the directory's owner.
		dir, _, _ := strings.Cut(name, string(os.PathSeparator))
		link := filepath.Join(w.targetDir, dir)
		if info, err = os.Lstat(link); err != nil {
			return err
		}
		ownedByKubelet := owner(info) == int64(os.Getuid())
		ownedByReader := file.FsUser != nil && owner(info) == *file.FsUser
		if !ownedByKubelet && !ownedByReader {
			if err := w.lchown(link, os.Getuid(), -1); err != nil {
				return err
			}
		}
	}
	return nil
}

// KeepOwners extends the setPerms argument of Write, so that the owner of a file can also read its
// next version. A token has an owner only while all containers of the pod run as the same user. If
// a container with another user is added, the token gets the volume's default mode instead, which
// may allow only root to read it.
func (w *AtomicWriter) KeepOwners(payload map[string]FileProjection, setPerms func(subPath string) error) func(string) error {
	return func(subPath string) error {
		for name, file := range payload {
			// The next version has its own owner, or every user can read it.
			if file.FsUser != nil || file.Mode&0004 != 0 {
				continue
			}
			// A new file, or one that belongs to the kubelet, has no owner to keep.
			previous, err := os.Lstat(filepath.Join(w.targetDir, dataDirName, name))
			if err != nil || owner(previous) == int64(os.Getuid()) {
				continue
			}
			path := filepath.Join(w.targetDir, subPath, name)
			if err := errors.Join(w.lchown(path, int(owner(previous)), -1), os.Chmod(path, os.FileMode(file.Mode)|0400)); err != nil {
				return err
			}
		}
		return setPerms(subPath)
	}
}

func owner(info os.FileInfo) int64 {
	return int64(info.Sys().(*syscall.Stat_t).Uid)
}
