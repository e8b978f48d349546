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
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	resourcehelper "k8s.io/component-helpers/resource"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/volume/util/fs"
)

// evictRemovedContainers deletes removed containers before any other dead container, and drops them
// from evictUnits:
//   - The unretained containers of terminated pods, which have no more syncs.
//   - The retained containers that exceed their pod's ephemeral storage limit.
//   - Retained containers, starting with the earliest exit: all of them under disk pressure, and
//     otherwise as many as exceed MaxContainers. The next sync of their pod drops their statuses.
func (cgc *containerGC) evictRemovedContainers(ctx context.Context, gcPolicy kubecontainer.GCPolicy, evictAll bool, evictUnits containersByEvictUnit) {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return
	}
	logger := klog.FromContext(ctx)
	podUIDs := sets.New[types.UID]()
	dead := 0
	for key, unit := range evictUnits {
		podUIDs.Insert(key.uid)
		if gcPolicy.MaxPerPodContainer >= 0 {
			unit = unit[:min(len(unit), gcPolicy.MaxPerPodContainer)]
		}
		dead += len(unit)
	}
	var retained, unretained []*kubecontainer.Status
	for uid := range podUIDs {
		pod, podRetained, podUnretained := cgc.manager.runtimeHelper.GetRemovedContainers(uid)
		podRetained, excess := cgc.fitToStorageLimit(ctx, pod, podRetained)
		if len(excess) > 0 {
			logger.V(4).Info("Removed containers do not fit the pod's ephemeral storage limit", "pod", klog.KObj(pod), "containerCount", len(excess))
		}
		unretained = append(unretained, excess...)
		if evictAll || gcPolicy.MaxContainers >= 0 {
			retained = append(retained, podRetained...)
		}
		if cgc.podStateProvider.ShouldPodRuntimeBeRemoved(uid) {
			unretained = append(unretained, podUnretained...)
		}
	}
	// The age of a removed container counts from its exit, so that users can read its status.
	retained = slices.DeleteFunc(retained, func(s *kubecontainer.Status) bool { return time.Since(s.ExitTime()) < gcPolicy.MinAge })
	slices.SortFunc(retained, func(a, b *kubecontainer.Status) int { return a.ExitTime().Compare(b.ExitTime()) })
	if !evictAll {
		retained = retained[:min(len(retained), max(dead-len(unretained)-gcPolicy.MaxContainers, 0))]
	}

	evicted := sets.New[string]()
	for _, status := range slices.Concat(unretained, retained) {
		evicted.Insert(status.ID.ID)
		logger.V(3).Info("Garbage collecting removed container", "containerName", status.Name, "containerID", status.ID.String(), "diskPressure", evictAll)
		if err := cgc.manager.removeContainer(ctx, status.ID.ID, false); err != nil {
			logger.Error(err, "Failed to remove container", "containerID", status.ID.ID)
		}
	}
	for key, unit := range evictUnits {
		evictUnits[key] = slices.DeleteFunc(unit, func(c containerGCInfo) bool { return evicted.Has(c.id) })
		if len(evictUnits[key]) == 0 {
			delete(evictUnits, key)
		}
	}
}

// fitToStorageLimit splits the pod's retained containers, newest first, into those that fit its
// ephemeral storage limit together and the rest. The eviction manager counts only running
// containers. Retained containers have a budget of their own, so that they cannot cause an
// eviction.
func (cgc *containerGC) fitToStorageLimit(ctx context.Context, pod *v1.Pod, retained []*kubecontainer.Status) (fitting, excess []*kubecontainer.Status) {
	if len(retained) == 0 {
		return nil, nil
	}
	limit, ok := resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{})[v1.ResourceEphemeralStorage]
	if !ok {
		return retained, nil
	}
	available := limit.Value()
	for _, s := range retained {
		used, err := cgc.diskUsage(ctx, pod, s)
		if err != nil {
			klog.FromContext(ctx).Error(err, "Failed to get the disk usage of removed containers", "pod", klog.KObj(pod))
			return retained, nil
		}
		if used > available {
			excess = append(excess, s)
		} else {
			fitting = append(fitting, s)
			available = available - used
		}
	}
	return fitting, excess
}

// diskUsage returns the bytes that an exited container uses. They exclude its writable layer if the
// runtime, like CRI-O, lists no statistics for exited containers.
func (cgc *containerGC) diskUsage(ctx context.Context, pod *v1.Pod, exited *kubecontainer.Status) (used int64, _ error) {
	// In CRI-O, a request for the whole pod would wait for each container that is stopping, and block
	// all deletions on the node in the meantime.
	stats, err := cgc.client.ListContainerStats(ctx, &runtimeapi.ContainerStatsFilter{Id: exited.ID.ID})
	if err != nil {
		return 0, err
	}
	for _, s := range stats {
		used += int64(s.GetWritableLayer().GetUsedBytes().GetValue())
	}
	// The second directory has the termination message.
	for _, dir := range []string{
		BuildContainerLogsDirectory(cgc.manager.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, exited.Name),
		filepath.Dir(cgc.manager.stopCheckpointPath(pod, exited.Name)),
	} {
		// After an error, such as a missing directory, the usage is a lower bound.
		usage, _ := fs.DiskUsage(dir)
		used += usage.Bytes
	}
	return used, nil
}
