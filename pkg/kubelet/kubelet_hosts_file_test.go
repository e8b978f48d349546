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
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	featurestesting "k8s.io/kubernetes/pkg/features/testing"
)

func TestHostsFileIsNeverEmptyWhileContainersStart(t *testing.T) {
	featurestesting.SetDynamicContainersDuringTest(t, true)
	fileName := filepath.Join(t.TempDir(), "etc-hosts")
	start := func(podIP string) {
		require.NoError(t, ensureHostsFile(fileName, []string{podIP}, "p", "", nil, false))
	}
	start("10.0.0.1")
	var (
		done    = make(chan struct{})
		readers sync.WaitGroup
	)
	readers.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			if content, err := os.ReadFile(fileName); err != nil || len(content) == 0 {
				t.Errorf("concurrent read returned %q: %v", content, err)
				return
			}
		}
	})
	for range 2000 {
		start("10.0.0.123")
		start("10.0.0.1")
	}
	close(done)
	readers.Wait()

	content, err := os.ReadFile(fileName)
	require.NoError(t, err)
	assert.Equal(t, string(managedHostsFileContent([]string{"10.0.0.1"}, "p", "", nil)), string(content))

	written := time.Now().Add(-time.Hour).Truncate(time.Second)
	require.NoError(t, os.Chtimes(fileName, written, written))
	start("10.0.0.1")
	info, err := os.Stat(fileName)
	require.NoError(t, err)
	assert.True(t, info.ModTime().Equal(written), "unchanged content should not be rewritten")

	// A container can make the file arbitrarily large. The kubelet must not read all of it into
	// memory.
	require.NoError(t, os.Truncate(fileName, 1<<40))
	start("10.0.0.1")
	content, err = os.ReadFile(fileName)
	require.NoError(t, err)
	assert.Equal(t, string(managedHostsFileContent([]string{"10.0.0.1"}, "p", "", nil)), string(content))
}
