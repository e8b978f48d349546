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

package kuberuntime

import (
	"context"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	v1qos "k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"
	"k8s.io/kubernetes/pkg/features"
	kubeletconfiginternal "k8s.io/kubernetes/pkg/kubelet/apis/config"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/utils/ptr"
)

// noLimit is the value that removes a cgroup limit.
const noLimit int64 = -1

// syncPodCgroup sets each value in the cgroup of a dynamic pod to the larger of the allocated and
// the held resources. The cgroup therefore grows before its containers do, and shrinks after them.
func (m *kubeGenericRuntimeManager) syncPodCgroup(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) error {
	logger := klog.FromContext(ctx)
	pcm := m.containerManager.NewPodContainerManager()
	desired := maxPodCgroup(m.podCgroupFor(logger, pod), m.podCgroupFor(logger, m.podWithHeldResources(pod)))
	// Reading a cgroup loses precision, so compare with the last write.
	written, _ := m.podCgroups.Load(pod.UID)
	if v1qos.GetPodQOS(pod) == v1.PodQOSBestEffort || reflect.DeepEqual(written, desired) || !pcm.Exists(pod) {
		return nil
	}
	limit, memoryErr := m.nextPodMemoryLimit(pcm, pod, podStatus, *desired.Memory)
	if limit != *desired.Memory {
		desired.Memory = &limit
		delete(desired.Unified, "memory.high")
	}
	if memoryErr != nil {
		desired.Memory = nil
	}
	if reflect.DeepEqual(written, desired) {
		return memoryErr
	}

	// If the write fails, the state of the cgroup is unknown.
	m.podCgroups.Store(pod.UID, &cm.ResourceConfig{})
	if changed, _, sandboxID, _ := runtimeutil.PodSandboxChanged(pod, podStatus); !changed {
		if err := m.updatePodSandboxResources(ctx, sandboxID, pod, desired); err != nil {
			return err
		}
	}
	if err := pcm.SetPodCgroupConfig(logger, pod, desired); err != nil {
		return fmt.Errorf("failed to update the pod cgroup: %w", err)
	}
	m.podCgroups.Store(pod.UID, desired)
	return memoryErr
}

// podCgroupWriteFailed returns true if the pod cgroup may be too small because its last write
// failed.
func (m *kubeGenericRuntimeManager) podCgroupWriteFailed(pod *v1.Pod) bool {
	written, _ := m.podCgroups.Load(pod.UID)
	return reflect.DeepEqual(written, &cm.ResourceConfig{})
}

// isPodCgroupCurrent returns true if syncPodCgroup has left the cgroup as the allocation and the
// terminating containers require.
func (m *kubeGenericRuntimeManager) isPodCgroupCurrent(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	written, ok := m.podCgroups.Load(pod.UID)
	if !ok {
		return true
	}
	required := m.podCgroupFor(logger, pod)
	if len(podStatus.TerminatingStatuses()) > 0 {
		required = maxPodCgroup(required, m.podCgroupFor(logger, m.podWithHeldResources(pod)))
	}
	return reflect.DeepEqual(written, required)
}

// podWithHeldResources returns the pod with the containers that hold resources.
func (m *kubeGenericRuntimeManager) podWithHeldResources(pod *v1.Pod) *v1.Pod {
	containers := m.GetHeldResources(pod).Containers
	if len(containers) == 0 {
		return pod
	}
	held := *pod
	held.Spec.InitContainers = nil
	held.Spec.Containers = containers
	held.Spec.Resources = pod.Spec.Resources.DeepCopy()
	// Lower a pod-level limit only after the containers' limits. cgroup v1 requires this for CPU.
	for name, limit := range ptr.Deref(held.Spec.Resources, v1.ResourceRequirements{}).Limits {
		for i := range containers {
			if containerLimit := containers[i].Resources.Limits[name]; containerLimit.Cmp(limit) > 0 {
				limit = containerLimit
			}
		}
		held.Spec.Resources.Limits[name] = limit
	}
	return &held
}

// podCgroupFor returns the cgroup configuration of the pod. Every value is set, because an addition
// or a removal can also remove a limit.
func (m *kubeGenericRuntimeManager) podCgroupFor(logger klog.Logger, pod *v1.Pod) *cm.ResourceConfig {
	hasExclusiveCPUs := utilfeature.DefaultFeatureGate.Enabled(features.DisableCPUQuotaWithExclusiveCPUs) && m.containerManager.PodHasExclusiveCPUs(logger, pod)
	period := uint64(m.cpuCFSQuotaPeriod.Duration / time.Microsecond)
	config := ptr.Deref(cm.ResourceConfigForPod(pod, m.cpuCFSQuota && !hasExclusiveCPUs, period, m.isMemoryQoSEnforced(), m.memoryReservationPolicy), cm.ResourceConfig{})
	if m.isMemoryQoSEnforced() {
		m.applyPodLevelMemoryHigh(pod, &config)
		unified := map[string]string{"memory.min": "0", "memory.low": "0", "memory.high": "max"}
		maps.Copy(unified, config.Unified)
		config.Unified = unified
	}
	config.CPUShares = new(ptr.Deref(config.CPUShares, cm.MinShares))
	config.CPUQuota = new(ptr.Deref(config.CPUQuota, noLimit))
	config.Memory = new(ptr.Deref(config.Memory, noLimit))
	return &config
}

// maxPodCgroup raises each value of config to that of other, and returns config.
func maxPodCgroup(config, other *cm.ResourceConfig) *cm.ResourceConfig {
	maxLimit := func(a, b int64) int64 {
		if a == noLimit || b == noLimit {
			return noLimit
		}
		return max(a, b)
	}
	bytes := func(value string) int64 {
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			return n
		}
		// The value is "max".
		return math.MaxInt64
	}
	*config.CPUShares = max(*config.CPUShares, *other.CPUShares)
	*config.CPUQuota = maxLimit(*config.CPUQuota, *other.CPUQuota)
	*config.Memory = maxLimit(*config.Memory, *other.Memory)
	for key, value := range other.Unified {
		if bytes(value) > bytes(config.Unified[key]) {
			config.Unified[key] = value
		}
	}
	return config
}

// nextPodMemoryLimit returns the memory limit to set in order to approach limit. A decrease leaves
// space for unreleased memory, which the other containers would otherwise lose from their own
// limits. nextPodMemoryLimit returns an error if the decrease would cause an OOM kill.
func (m *kubeGenericRuntimeManager) nextPodMemoryLimit(pcm cm.PodContainerManager, pod *v1.Pod, podStatus *kubecontainer.PodStatus, limit int64) (int64, error) {
	if limit == noLimit {
		return limit, nil
	}
	current, err := podCgroupConfig(pcm, pod, v1.ResourceMemory)
	if err != nil {
		return 0, fmt.Errorf("unable to get pod cgroup memory config: %w", err)
	}
	required := limit
	if pod.Spec.Resources == nil || pod.Spec.Resources.Limits.Memory().IsZero() {
		required += m.GetUnreleasedMemory(pod, podStatus)
	}
	if *current.Memory != noLimit && *current.Memory <= required {
		return max(limit, *current.Memory), nil
	}
	usage, err := pcm.GetPodCgroupMemoryUsage(pod)
	if err != nil {
		return 0, fmt.Errorf("unable to read pod memory usage: %w", err)
	}
	// The kernel does not reclaim memory below the memory.min of a container.
	if !m.isMemoryQoSEnforced() || m.memoryReservationPolicy != kubeletconfiginternal.TieredReservationMemoryReservationPolicy || v1qos.GetPodQOS(pod) != v1.PodQOSGuaranteed {
		_, cgroup := pcm.GetPodContainerName(pod)
		usage -= min(usage, reclaimableMemory(cgroup))
	}
	if usage >= uint64(required) {
		return 0, fmt.Errorf("cannot decrease memory limits: attempting to set pod memory limit (%d) below current usage (%d)", required, usage)
	}
	return required, nil
}

// GetUnreleasedMemory implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) GetUnreleasedMemory(pod *v1.Pod, podStatus *kubecontainer.PodStatus) int64 {
	_, cgroup := m.containerManager.NewPodContainerManager().GetPodContainerName(pod)
	// The cgroup of a container can outlast its exit.
	isRemoved := func(path string) bool {
		return slices.ContainsFunc(podStatus.RemovedContainerStatuses, func(s *kubecontainer.Status) bool {
			return !podStatus.MayBeRunning(s) && strings.Contains(path, s.ID.ID)
		})
	}
	total := memoryStat(cgroup, nil)["shmem"]
	live := memoryStat(filepath.Join(cgroup, "*"), isRemoved)["shmem"]
	// The kernel updates its counters in batches, so count only whole mebibytes.
	return int64(total-min(total, live)) >> 20 << 20
}

// reclaimableMemory returns the bytes of clean page cache in the cgroup. The page cache of a
// removed container stays charged to the pod until the kernel needs the memory.
func reclaimableMemory(cgroup string) uint64 {
	stat := memoryStat(cgroup, nil)
	cached := stat["active_file"] + stat["inactive_file"]
	dirty := stat["file_dirty"] + stat["file_writeback"] + stat["dirty"] + stat["writeback"]
	return cached - min(cached, dirty)
}

// memoryCgroupRoots are the roots of the memory hierarchy with cgroup v2 and v1.
var memoryCgroupRoots = []string{"/sys/fs/cgroup", "/sys/fs/cgroup/memory"}

// memoryStat returns the sum of memory.stat over the cgroups that match the pattern, including
// their descendants. skip can be nil.
func memoryStat(pattern string, skip func(path string) bool) map[string]uint64 {
	sum := map[string]uint64{}
	for _, root := range memoryCgroupRoots {
		paths, _ := filepath.Glob(filepath.Join(root, pattern, "memory.stat"))
		for _, path := range paths {
			data, err := os.ReadFile(path)
			if err != nil || skip != nil && skip(path) {
				continue
			}
			// With cgroup v1, only the values with this prefix include descendants.
			isV1 := strings.Contains(string(data), "total_")
			for line := range strings.Lines(string(data)) {
				name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
				if name, isTotal := strings.CutPrefix(name, "total_"); isTotal == isV1 {
					n, _ := strconv.ParseUint(value, 10, 64)
					sum[name] += n
				}
			}
		}
	}
	return sum
}
