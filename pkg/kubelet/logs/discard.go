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
	"io/fs"
	"os"
)

// placeholderMode is the mode of a log file that is only a mount point for the null device. No
// other log file has this mode, and the runtime is privileged enough to ignore it.
const placeholderMode fs.FileMode = 0

// Discard makes path the null device for the runtime that listens on runtimeEndpoint. Call release
// after the runtime has opened the path. The runtime keeps its descriptor, and what remains at the
// path is a file that any kubelet can delete.
//
// If the node cannot discard the output, Discard leaves no file and returns an error that matches
// errors.ErrUnsupported.
func Discard(ctx context.Context, path, runtimeEndpoint string) (release func() error, _ error) {
	err := CreateNullDevice(path)
	if errors.Is(err, errors.ErrUnsupported) {
		return discardWithMount(ctx, path, runtimeEndpoint)
	}
	if err != nil {
		return nil, err
	}
	return func() error { return nil }, nil
}

// DiscardAgain repeats Discard for a running container. A runtime that restarts opens the path
// again, and if Discard has left a placeholder there, it writes to that file. DiscardAgain deletes
// what was written, and calls reopen while the path is the null device. Any other file stays as it
// is. After a failure, the path is still a placeholder, so that the next call tries again.
func DiscardAgain(ctx context.Context, path, runtimeEndpoint string, reopen func() error) error {
	info, err := os.Lstat(path)
	// A runtime that had restarted would have created a missing file.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || info.Mode() != placeholderMode {
		return err
	}
	// Truncating would leave what the runtime still flushes. Without any file, even briefly, log
	// rotation would make the runtime create an ordinary log.
	empty := path + ".new"
	if err := os.WriteFile(empty, nil, placeholderMode); err != nil {
		return err
	}
	if err := os.Rename(empty, path); err != nil {
		return err
	}
	detach, err := mountNullDevice(ctx, path, runtimeEndpoint)
	if err != nil {
		return err
	}
	return errors.Join(reopen(), detach())
}

// discardWithMount is Discard for a directory that does not allow devices.
func discardWithMount(ctx context.Context, path, runtimeEndpoint string) (release func() error, _ error) {
	if err := os.WriteFile(path, nil, placeholderMode); err != nil {
		return nil, err
	}
	release, err := mountNullDevice(ctx, path, runtimeEndpoint)
	if err != nil {
		return nil, errors.Join(err, os.Remove(path))
	}
	return release, nil
}

// IsDiscarded returns true if Discard has created the file.
func IsDiscarded(file fs.DirEntry) bool {
	info, err := file.Info()
	return err == nil && (info.Mode()&fs.ModeDevice != 0 || info.Mode() == placeholderMode)
}
