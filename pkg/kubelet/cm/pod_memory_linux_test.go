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

package cm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/opencontainers/cgroups"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fakeCgroup returns a directory with the given files.
func fakeCgroup(t *testing.T, files map[string]string) string {
	cgroups.TestMode = true
	t.Cleanup(func() { cgroups.TestMode = false })
	dir := t.TempDir()
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0600))
	}
	return dir
}

func readCgroupFile(t *testing.T, dir, name string) string {
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(data)
}

// In both tests, 30 bytes are pinned. The e2e tests cover what the kernel reclaims.

func TestReclaimMemoryV1(t *testing.T) {
	for limit, wantLimit := range map[uint64]string{30: "200", 40: "40"} {
		dir := fakeCgroup(t, map[string]string{"memory.limit_in_bytes": "200", "memory.stat": "total_active_anon 10\ntotal_inactive_anon 15\ntotal_unevictable 5\n"})
		usage, err := reclaimMemoryV1(dir, limit)
		require.NoError(t, err)
		assert.Equal(t, uint64(30), usage)
		assert.Equal(t, wantLimit, readCgroupFile(t, dir, "memory.limit_in_bytes"))
	}
}

func TestReclaimMemoryV2(t *testing.T) {
	// After an attempt, only memory.current counts. A fake cgroup reclaims nothing.
	for limit, want := range map[uint64]struct {
		usage   uint64
		reclaim string
	}{30: {30, ""}, 40: {100, "1048636"}} {
		dir := fakeCgroup(t, map[string]string{"memory.current": "100", "memory.reclaim": "", "memory.stat": "active_file 10\ninactive_file 20\nslab_reclaimable 40\n"})
		usage, err := reclaimMemoryV2(dir, limit)
		require.NoError(t, err)
		assert.Equal(t, want.usage, usage, "usage for limit %d", limit)
		assert.Equal(t, want.reclaim, readCgroupFile(t, dir, "memory.reclaim"))
	}
}
