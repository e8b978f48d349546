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
	// A fake cgroup reclaims nothing, so an attempt lasts until the timeout.
	for name, tc := range map[string]struct {
		current, caches string
		limit           uint64
		wantUsage       uint64
		wantReclaim     string
	}{
		"too much is pinned": {current: "100", caches: "40", limit: 30, wantUsage: 30},
		"a small amount":     {current: "100", caches: "40", limit: 40, wantUsage: 100, wantReclaim: "1048636"},
		"a large amount":     {current: "10000000060", caches: "10000000000", limit: 40, wantUsage: 10000000060, wantReclaim: "33554432"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := fakeCgroup(t, map[string]string{
				"memory.current": tc.current,
				"memory.reclaim": "",
				"memory.stat":    "active_file 10\ninactive_file 20\nslab_reclaimable " + tc.caches + "\n",
			})
			usage, err := reclaimMemoryV2(dir, tc.limit)
			if tc.wantReclaim == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "will retry")
			}
			assert.Equal(t, tc.wantUsage, usage)
			assert.Equal(t, tc.wantReclaim, readCgroupFile(t, dir, "memory.reclaim"))
		})
	}
}
