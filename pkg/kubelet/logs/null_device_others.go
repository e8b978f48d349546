//go:build !linux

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
)

// CreateNullDevice is only supported on Linux.
func CreateNullDevice(string) error {
	return errors.ErrUnsupported
}

func mountNullDevice(context.Context, string, string) (func() error, error) {
	return nil, errors.ErrUnsupported
}

// DetachNullDevices does nothing, because only Linux has such mounts.
func DetachNullDevices(string) error {
	return nil
}
