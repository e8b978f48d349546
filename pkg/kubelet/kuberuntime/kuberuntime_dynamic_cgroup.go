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
	"reflect"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	v1qos "k8s.io/kubernetes/pkg/apis/core/v1/helper/qos"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/cm"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/utils/ptr"
)

// noLimit is the value that removes a cgroup limit.
const noLimit int64 = -1

// syncPodCgroup sets each value in the cgroup of a dynamic pod to the larger of the allocated and
// the held resources. The cgroup therefore grows before its containers do, and shrinks after them.
func (m *kubeGenericRuntimeManager) syncPodCgroup(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) error {
	logger := klog.FromContext(ctx)
	pcm := m.containerManager.NewPodContainerManager()
	desired := maxPodCgroup(m.podCgroupFor(logger, pod), m.podCgroupFor(logger, m.podWithHeldResources(pod, reported)))
	// Reading a cgroup loses precision, so compare with the last write.
	written, _ := m.podCgroups.Load(pod.UID)
	if v1qos.GetPodQOS(pod) == v1.PodQOSBestEffort || reflect.DeepEqual(written, desired) || !pcm.Exists(pod) {
		return nil
	}
	memoryErr := validatePodMemoryLimit(pcm, pod, *desired.Memory)
	if memoryErr != nil {
		logger.V(4).Info("Postponing the update of the pod's memory limit", "pod", klog.KObj(pod), "reason", memoryErr)
		desired.Memory = nil
		delete(desired.Unified, "memory.high")
	}
	if reflect.DeepEqual(written, desired) {
		return memoryErr
	}

	// If the write fails, the state of the cgroup is unknown.
	m.podCgroups.Store(pod.UID, &cm.ResourceConfig{})
	// containerd before 2.3 lacks the call. Each attempt would log an error and count in the metrics.
	if changed, _, sandboxID, _ := runtimeutil.PodSandboxChanged(pod, podStatus); !changed && !m.lacksSandboxResize.Load() {
		if err := m.updatePodSandboxResources(ctx, sandboxID, pod, desired); err != nil {
			return err
		}
	}
	if err := pcm.SetPodCgroupConfig(logger, pod, desired); err != nil {
		return fmt.Errorf("failed to update the pod cgroup: %w", err)
	}
	m.podCgroups.Store(pod.UID, desired)
	logger.V(4).Info("Updated the pod cgroup", "pod", klog.KObj(pod), "cpuShares", *desired.CPUShares, "cpuQuota", *desired.CPUQuota, "memoryLimit", klog.SafePtr(desired.Memory))
	return memoryErr
}

// podCgroupWriteFailed returns true if the pod cgroup may be too small because its last write
// failed.
func (m *kubeGenericRuntimeManager) podCgroupWriteFailed(pod *v1.Pod) bool {
	written, _ := m.podCgroups.Load(pod.UID)
	return reflect.DeepEqual(written, &cm.ResourceConfig{})
}

// podWithHeldResources returns the pod with the containers that hold resources.
func (m *kubeGenericRuntimeManager) podWithHeldResources(pod *v1.Pod, reported *v1.PodStatus) *v1.Pod {
	containers := m.GetHeldResources(pod).Containers
	if len(containers) == 0 {
		return pod
	}
	held := *pod
	held.Spec.InitContainers = nil
	held.Spec.Containers = containers
	held.Spec.Resources = pod.Spec.Resources.DeepCopy()
	// Lower a pod-level limit only after the containers' limits. cgroup v1 requires this for CPU. The
	// limit of a sidecar can exceed that of its pod, and must not raise it.
	for name, limit := range ptr.Deref(held.Spec.Resources, v1.ResourceRequirements{}).Limits {
		for i := range containers {
			allocated := ptr.Deref(kubecontainer.GetContainerSpec(pod, containers[i].Name), v1.Container{})
			if heldLimit := containers[i].Resources.Limits[name]; heldLimit.Cmp(limit) > 0 && heldLimit.Cmp(allocated.Resources.Limits[name]) > 0 {
				limit = heldLimit
			}
		}
		if applied, ok := ptr.Deref(reported.Resources, v1.ResourceRequirements{}).Limits[name]; ok && applied.Cmp(limit) < 0 {
			limit = applied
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

// validatePodMemoryLimit returns an error if setting the pod's limit would cause an OOM kill.
func validatePodMemoryLimit(pcm cm.PodContainerManager, pod *v1.Pod, limit int64) error {
	if limit == noLimit {
		return nil
	}
	current, err := podCgroupConfig(pcm, pod, v1.ResourceMemory)
	if err != nil {
		return fmt.Errorf("unable to get pod cgroup memory config: %w", err)
	}
	if *current.Memory != noLimit && *current.Memory <= limit {
		return nil
	}
	usage, err := pcm.GetPodCgroupMemoryUsage(pod)
	if err != nil {
		return fmt.Errorf("unable to read pod memory usage: %w", err)
	}
	if reclaimer, ok := pcm.(cm.PodMemoryReclaimer); ok && usage >= uint64(limit) {
		usage, err = reclaimer.ReclaimPodMemory(pod, uint64(limit))
		if err != nil {
			return fmt.Errorf("unable to reclaim pod memory: %w", err)
		}
	}
	if usage >= uint64(limit) {
		return fmt.Errorf("cannot decrease memory limits: attempting to set pod memory limit (%d) below current usage (%d); delete any files that removed containers have left in /dev/shm or a memory-backed volume", limit, usage)
	}
	return nil
}
