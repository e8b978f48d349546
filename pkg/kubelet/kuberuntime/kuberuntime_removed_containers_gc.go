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
	"os"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// keptContainer is a removed container that has exited and whose status is kept: garbage collection may
// take it, and its status goes with it.
type keptContainer struct {
	pod    *v1.Pod
	status *kubecontainer.Status
}

// keep takes note of which of the known removed containers of the pod are kept, and which have expired:
// those stay so until they are deleted, even if there is room for them again meanwhile.
func (r *removedContainers) keep(pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	spared := onlyTraceOfRun(pod, podStatus)
	withLogs := podStatus.Containers.In(kubecontainer.ContainerRemoving, kubecontainer.ContainerRemoved)
	for _, c := range podStatus.Containers.In(removedStages...) {
		container := r.get(pod.UID, c.Status.ID.ID)
		if container == nil {
			continue
		}
		container.lock.Lock()
		container.kept = nil
		if c.Stage == kubecontainer.ContainerRemoved && c.Status != spared {
			container.kept = &keptContainer{pod: pod, status: c.Status}
		}
		container.expired = container.expired || c.Stage == kubecontainer.ContainerExpired
		container.sharesLogs = slices.ContainsFunc(withLogs, func(other kubecontainer.PodContainer) bool { return other.Name == c.Name && other.Status != c.Status })
		container.lock.Unlock()
	}
}

// onlyTraceOfRun returns the newest removed container if the sandbox of the pod has no main container but
// removed ones that have exited: without any, the pod would seem not to have run, and would be initialized
// again.
func onlyTraceOfRun(pod *v1.Pod, podStatus *kubecontainer.PodStatus) *kubecontainer.Status {
	var newest *kubecontainer.Status
	removed := podStatus.Containers.In(kubecontainer.ContainerRemoved).Statuses()
	for _, active := range podStatus.ActiveContainerStatuses {
		if !active.IsRegular(&pod.Spec) {
			continue
		}
		i := slices.IndexFunc(removed, func(s *kubecontainer.Status) bool { return s.ID == active.ID })
		if i < 0 {
			return nil
		}
		if newest == nil || removed[i].CreatedAt.After(newest.CreatedAt) {
			newest = removed[i]
		}
	}
	return newest
}

// isExpired returns a function that knows the instances of removed containers in the pod that have expired.
// After a restart of the kubelet, it knows them by their logs: those go first, see deleteRemovedContainer.
func (m *kubeGenericRuntimeManager) isExpired(pod *v1.Pod) func(*kubecontainer.Status) bool {
	return func(status *kubecontainer.Status) bool {
		container := m.removedContainers.get(pod.UID, status.ID.ID)
		if container == nil {
			_, err := m.osInterface.Stat(BuildContainerLogsDirectory(m.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, status.Name))
			return os.IsNotExist(err)
		}
		container.lock.Lock()
		defer container.lock.Unlock()
		return container.expired
	}
}

// expire makes the container one of which nothing is kept. It returns false if it was not kept any more.
func (c *removedContainer) expire() bool {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.kept == nil {
		return false
	}
	c.kept, c.expired = nil, true
	return true
}

// allKept returns the removed containers of all pods that are kept, those that finished first before the
// others.
func (r *removedContainers) allKept() []*keptContainer {
	r.lock.Lock()
	defer r.lock.Unlock()
	var kept []*keptContainer
	for _, containers := range r.pods {
		for _, container := range containers {
			container.lock.Lock()
			if container.kept != nil {
				kept = append(kept, container.kept)
			}
			container.lock.Unlock()
		}
	}
	now := time.Now()
	slices.SortFunc(kept, func(a, b *keptContainer) int { return a.status.EndedAt(now).Compare(b.status.EndedAt(now)) })
	return kept
}

// evictRemovedContainers deletes containers that were removed from pods which still run, and whose status
// is kept: all of them if the node needs the space, otherwise as many as the policy does not allow. They go
// before any other container, and their statuses with them. It returns the containers that the garbage
// collection is in charge of besides: what else is left of removed containers is killed and deleted by the
// syncs of their pods.
func (cgc *containerGC) evictRemovedContainers(ctx context.Context, gcPolicy kubecontainer.GCPolicy, evictNonDeletedPods bool, evictUnits containersByEvictUnit) containersByEvictUnit {
	removed := &cgc.manager.removedContainers
	removed.forget(klog.FromContext(ctx), cgc.podStateProvider.ShouldPodContentBeRemoved)
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicContainers) {
		return evictUnits
	}

	// others are those that will be left of the other containers.
	others := 0
	for key, unit := range evictUnits {
		unit = slices.DeleteFunc(unit, func(c containerGCInfo) bool { return removed.get(key.uid, c.id) != nil })
		if evictUnits[key] = unit; len(unit) == 0 {
			delete(evictUnits, key)
		}
		if gcPolicy.MaxPerPodContainer >= 0 {
			others += min(len(unit), gcPolicy.MaxPerPodContainer)
		} else {
			others += len(unit)
		}
	}

	// The age of a removed container counts from its end: somebody may want to know why it ended.
	now := time.Now()
	newestGCTime := now.Add(-gcPolicy.MinAge)
	kept := slices.DeleteFunc(removed.allKept(), func(c *keptContainer) bool {
		return c.status.EndedAt(now).After(newestGCTime) ||
			// All containers of the pod are evicted.
			evictNonDeletedPods && cgc.podStateProvider.ShouldPodRuntimeBeRemoved(c.pod.UID)
	})
	excess := 0
	switch {
	case evictNonDeletedPods || gcPolicy.MaxPerPodContainer == 0:
		excess = len(kept)
	case gcPolicy.MaxContainers >= 0:
		excess = max(0, min(len(kept), len(kept)+others-gcPolicy.MaxContainers))
	}
	cgc.manager.evictKeptContainers(ctx, kept[:excess])
	return evictUnits
}

// evictKeptContainers deletes the removed containers, and has their pods synced, so that their statuses go.
func (m *kubeGenericRuntimeManager) evictKeptContainers(ctx context.Context, kept []*keptContainer) {
	logger := klog.FromContext(ctx)
	podUIDs := sets.New[types.UID]()
	for _, c := range kept {
		container := m.removedContainers.get(c.pod.UID, c.status.ID.ID)
		if container == nil || !container.expire() {
			continue
		}
		podUIDs.Insert(c.pod.UID)
		logger.V(4).Info("Garbage collecting removed container", "pod", klog.KObj(c.pod), "podUID", c.pod.UID,
			"containerName", c.status.Name, "containerID", c.status.ID)
		if err := m.deleteRemovedContainer(ctx, c.pod, c.status); err != nil {
			logger.Error(err, "Failed to garbage collect removed container, will retry in the next sync",
				"pod", klog.KObj(c.pod), "containerName", c.status.Name, "containerID", c.status.ID)
		}
	}
	for podUID := range podUIDs {
		m.runtimeHelper.RequestPodSync(ctx, podUID)
	}
}
