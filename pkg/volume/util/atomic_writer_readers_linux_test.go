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
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
	"k8s.io/utils/ptr"
)

func TestFilesAreReadableForUsersOfAddedContainers(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("changing file ownership requires root")
	}
	// access holds the owner of a file, the owner of its symlink, and the file's mode.
	type access struct {
		User, LinkUser int64
		Mode           os.FileMode
	}
	token := func(mode int32, user *int64) FileProjection {
		return FileProjection{Data: []byte("token"), Mode: mode, FsUser: user}
	}
	for name, tc := range map[string]struct {
		gateDisabled   bool
		before, after  FileProjection
		modeForFsGroup os.FileMode
		want           access
	}{
		"container with a different user is added": {
			before: token(0600, ptr.To[int64](1000)),
			after:  token(0644, nil),
			want:   access{User: 1000, Mode: 0644},
		},
		"container with a different user is added and the token is renewed": {
			before: FileProjection{Data: []byte("old"), Mode: 0600, FsUser: ptr.To[int64](1000)},
			after:  token(0644, nil),
			want:   access{Mode: 0644},
		},
		"container with a different user replaces the only container": {
			before: token(0600, ptr.To[int64](1000)),
			after:  token(0600, ptr.To[int64](2000)),
			want:   access{User: 1000, Mode: 0644},
		},
		"container with a different user is removed": {
			before: token(0644, nil),
			after:  token(0600, ptr.To[int64](1000)),
			want:   access{Mode: 0644},
		},
		"nothing changes": {
			before: token(0600, ptr.To[int64](1000)),
			after:  token(0600, ptr.To[int64](1000)),
			want:   access{User: 1000, LinkUser: 1000, Mode: 0600},
		},
		"file is readable through fsGroup": {
			before:         token(0600, ptr.To[int64](1000)),
			after:          token(0600, nil),
			modeForFsGroup: 0640,
			want:           access{User: 1000, Mode: 0640},
		},
		"gate disabled": {
			gateDisabled: true,
			before:       token(0600, ptr.To[int64](1000)),
			after:        token(0644, nil),
			want:         access{User: 1000, LinkUser: 1000, Mode: 0600},
		},
	} {
		t.Run(name, func(t *testing.T) {
			featurestesting.SetDynamicContainersDuringTest(t, !tc.gateDisabled)
			dir := t.TempDir()
			writer, err := NewAtomicWriter(dir, "test")
			if err != nil {
				t.Fatal(err)
			}
			setPerms := func(subPath string) error {
				if tc.modeForFsGroup == 0 {
					return nil
				}
				return os.Chmod(filepath.Join(dir, subPath, "sub", "token"), tc.modeForFsGroup)
			}

			for _, file := range []FileProjection{tc.before, tc.after} {
				if err := writer.Write(map[string]FileProjection{"sub/token": file}, setPerms); err != nil {
					t.Fatal(err)
				}
			}

			file, err := os.Stat(filepath.Join(dir, "sub", "token"))
			if err != nil {
				t.Fatal(err)
			}
			link, err := os.Lstat(filepath.Join(dir, "sub"))
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, access{User: owner(file), LinkUser: owner(link), Mode: file.Mode()}); diff != "" {
				t.Errorf("access (-want +got):\n%s", diff)
			}
		})
	}
}
