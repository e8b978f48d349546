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

package kubelet

import (
	"bytes"
	"errors"
	"io"
	"os"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/kubernetes/pkg/features"
)

// updateHostsFile writes the pod's hosts file. The kubelet calls it on every container start.
// Running containers may read the file concurrently, so updateHostsFile never empties it and skips
// the write if the content is unchanged. An atomic rename is not possible, because the file is
// bind-mounted into the containers.
func updateHostsFile(fileName string, content []byte, perm os.FileMode) error {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return os.WriteFile(fileName, content, perm)
	}
	file, err := os.OpenFile(fileName, os.O_RDWR|os.O_CREATE, perm)
	if err != nil {
		return err
	}
	defer file.Close()
	// Containers can write to the file, so it can have any size. Limit the read.
	current := make([]byte, len(content)+1)
	n, err := io.ReadFull(file, current)
	reachedEnd := errors.Is(err, io.ErrUnexpectedEOF)
	if reachedEnd && bytes.Equal(current[:n], content) {
		return nil
	}
	if _, err := file.WriteAt(content, 0); err != nil {
		return err
	}
	return file.Truncate(int64(len(content)))
}
