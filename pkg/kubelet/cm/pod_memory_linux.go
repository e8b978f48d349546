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
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"time"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fscommon"
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/kubelet/cm/util"
)

const (
	// reclaimMargin is the bytes to reclaim beyond a limit. The kernel charges memory in batches.
	reclaimMargin = 1 << 20
	// A write to memory.reclaim blocks the pod worker until the kernel has reclaimed the whole amount.
	// The kubelet therefore reclaims in steps, and leaves the rest to a later sync after the timeout.
	reclaimStep    = 32 << 20
	reclaimTimeout = time.Second
)

var _ PodMemoryReclaimer = &podContainerManagerImpl{}

// ReclaimPodMemory implements PodMemoryReclaimer. The page cache, dentries and inodes of a removed
// container stay charged to its pod until the kernel needs the memory.
func (m *podContainerManagerImpl) ReclaimPodMemory(pod *v1.Pod, limit uint64) (uint64, error) {
	_, name := m.GetPodContainerName(pod)
	if cgroups.IsCgroup2UnifiedMode() {
		return reclaimMemoryV2(filepath.Join(util.CgroupRoot, name), limit)
	}
	return reclaimMemoryV1(filepath.Join(m.subsystems.MountPoints["memory"], name), limit)
}

func reclaimMemoryV1(dir string, limit uint64) (uint64, error) {
	// A failed attempt would drop the caches of the running containers for nothing.
	pinned, err := sumMemoryStats(dir, "total_active_anon", "total_inactive_anon", "total_unevictable")
	if err != nil || pinned >= limit {
		return pinned, err
	}
	// With cgroup v1, this write reclaims memory. If too little is reclaimable, the write only fails.
	if cgroups.WriteFile(dir, "memory.limit_in_bytes", strconv.FormatUint(limit, 10)) == nil {
		return pinned, nil
	}
	return fscommon.GetCgroupParamUint(dir, "memory.usage_in_bytes")
}

func reclaimMemoryV2(dir string, limit uint64) (uint64, error) {
	usage, usageErr := fscommon.GetCgroupParamUint(dir, "memory.current")
	caches, statErr := sumMemoryStats(dir, "active_file", "inactive_file", "slab_reclaimable")
	pinned := usage - min(usage, caches)
	if err := errors.Join(usageErr, statErr); err != nil {
		return pinned, err
	}
	if usage < limit {
		return pinned, nil
	}
	// A failed attempt would drop the caches of the running containers for nothing.
	if pinned >= limit {
		return pinned, nil
	}
	deadline := time.Now().Add(reclaimTimeout)
	for usage >= limit {
		if time.Now().After(deadline) {
			return usage, fmt.Errorf("the kernel has not reclaimed the caches of the pod within %v, and %d bytes are still in use; will retry", reclaimTimeout, usage)
		}
		// Only the kernel knows which caches are dirty, in use or protected by memory.min. The write
		// fails if too little is reclaimable, and before Linux 5.19.
		writeErr := cgroups.WriteFile(dir, "memory.reclaim", strconv.FormatUint(min(usage-limit+reclaimMargin, reclaimStep), 10))
		if errors.Is(writeErr, fs.ErrNotExist) {
			return pinned, nil
		}
		usage, usageErr = fscommon.GetCgroupParamUint(dir, "memory.current")
		if usageErr != nil || writeErr != nil {
			return usage, usageErr
		}
	}
	return usage, nil
}

func sumMemoryStats(dir string, keys ...string) (sum uint64, _ error) {
	for _, key := range keys {
		value, err := fscommon.GetValueByKey(dir, "memory.stat", key)
		if err != nil {
			return 0, err
		}
		sum += value
	}
	return sum, nil
}
