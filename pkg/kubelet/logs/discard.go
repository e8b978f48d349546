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
		return mountNullDevice(ctx, path, runtimeEndpoint)
	}
	if err != nil {
		return nil, err
	}
	return func() error { return nil }, nil
}

// IsDiscarded returns true if Discard has created the file.
func IsDiscarded(file fs.DirEntry) bool {
	info, err := file.Info()
	return err == nil && (info.Mode()&fs.ModeDevice != 0 || info.Mode() == placeholderMode)
}
