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
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// CreateNullDevice replaces the file at path with a device that discards what is written to it. If
// the node does not allow such a device, it leaves no file and returns an error that matches
// errors.ErrUnsupported.
func CreateNullDevice(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := unix.Mknod(path, unix.S_IFCHR|0640, int(unix.Mkdev(1, 3))); err != nil {
		return deniedAsUnsupported(&fs.PathError{Op: "mknod", Path: path, Err: err})
	}
	// A mount with the option nodev allows a device to be created, but not to be opened.
	device, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err == nil {
		return device.Close()
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return deniedAsUnsupported(err)
}

func deniedAsUnsupported(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return err
}
