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
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	crierror "k8s.io/cri-api/pkg/errors"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	"k8s.io/utils/ptr"
)

const (
	reasonRemoved containerKillReason = "Removed"

	// A kill that failed is tried again after minKillRetryDelay, which doubles with every failure
	// up to maxKillRetryDelay.
	minKillRetryDelay = time.Second
	maxKillRetryDelay = 30 * time.Second
)

// removedContainers knows the containers that were removed from their pods and are not deleted
// from the runtime yet. The zero value is ready to use.
type removedContainers struct {
	lock sync.Mutex
	pods map[types.UID]map[string]*removedContainer // by pod and container ID
	// records are what the next kubelet must know of them.
	records removalRecords
	// memoryLimits are those that pods get when what removed containers have left in memory is gone, or 0. There is none of a pod whose
	// cgroup this kubelet has not compared yet.
	memoryLimits map[types.UID]int64
}

// removedContainer is a container that was removed from its pod.
type removedContainer struct {
	// saving is held while something is written to the disk for the container, and lock never: the syncs of all pods may wait for it.
	saving sync.Mutex
	// released is set when the node's resource managers have taken back what the container had. It is guarded by saving.
	released bool

	lock    sync.Mutex
	killing bool
	// since is when its grace period began, if it has.
	since time.Time
	// preStopDone is set if an earlier kubelet has run its preStop hook.
	preStopDone bool

	// kept is set while the status of the container is kept, and expired when nothing is any more.
	kept    *keptContainer
	expired bool
	// sharesLogs is set while there is another instance of the container that runs, or is kept: their logs are in one directory.
	sharesLogs bool

	// deletion is held while the container is deleted from the runtime. It is a channel, because
	// waiting for a mutex would stop the virtual time of tests.
	deletion chan struct{}
	deleted  bool
}

// get returns the removed container, or nil if the container was not removed.
func (r *removedContainers) get(podUID types.UID, id string) *removedContainer {
	r.lock.Lock()
	defer r.lock.Unlock()
	return r.pods[podUID][id]
}

// update makes the containers the known removed ones of the pod. One that is being killed stays
// known even if it is not among them.
func (r *removedContainers) update(logger klog.Logger, podUID types.UID, containers []*kubecontainer.Status) {
	added := map[string]*removedContainer{}
	for _, status := range containers {
		if r.get(podUID, status.ID.ID) == nil {
			added[status.ID.ID] = newRemovedContainer(r.records.get(logger, status.ID.ID))
		}
	}
	r.lock.Lock()
	defer r.lock.Unlock()
	known := r.pods[podUID]
	updated := map[string]*removedContainer{}
	for id, container := range known {
		if container.isKilling() {
			updated[id] = container
		}
	}
	for _, status := range containers {
		if container := cmp.Or(known[status.ID.ID], added[status.ID.ID]); container != nil {
			updated[status.ID.ID] = container
		}
	}
	if len(updated) == 0 {
		delete(r.pods, podUID)
		return
	}
	if r.pods == nil {
		r.pods = map[types.UID]map[string]*removedContainer{}
	}
	r.pods[podUID] = updated
}

// forget drops what is known of pods that are gone.
func (r *removedContainers) forget(logger klog.Logger, isGone func(types.UID) bool) {
	r.records.forget(logger, isGone)
	r.lock.Lock()
	defer r.lock.Unlock()
	for uid := range r.pods {
		if isGone(uid) {
			delete(r.pods, uid)
		}
	}
	for uid := range r.memoryLimits {
		if isGone(uid) {
			delete(r.memoryLimits, uid)
		}
	}
}

// memoryLimit returns the limit that the pod gets when what its removed containers have left in memory is gone, or 0, and false if this
// kubelet does not know yet.
func (r *removedContainers) memoryLimit(podUID types.UID) (int64, bool) {
	r.lock.Lock()
	defer r.lock.Unlock()
	limit, ok := r.memoryLimits[podUID]
	return limit, ok
}

// setMemoryLimit sets what memoryLimit returns.
func (r *removedContainers) setMemoryLimit(podUID types.UID, limit int64) {
	r.lock.Lock()
	defer r.lock.Unlock()
	if r.memoryLimits == nil {
		r.memoryLimits = map[types.UID]int64{}
	}
	r.memoryLimits[podUID] = limit
}

// newRemovedContainer returns a container whose removal goes on as recorded, if it is.
func newRemovedContainer(record removalRecord) *removedContainer {
	return &removedContainer{since: record.Since, preStopDone: record.PreStopDone, deletion: make(chan struct{}, 1)}
}

func (c *removedContainer) isKilling() bool {
	c.lock.Lock()
	defer c.lock.Unlock()
	return c.killing
}

// setKilling returns false if the container is being killed, or not, already.
func (c *removedContainer) setKilling(killing bool) bool {
	c.lock.Lock()
	defer c.lock.Unlock()
	changed := c.killing != killing
	c.killing = killing
	return changed
}

// beginGracePeriod takes note that the grace period of the container begins, if it was removed from its pod. When many are
// removed at once, most wait for their turn before.
func (m *kubeGenericRuntimeManager) beginGracePeriod(ctx context.Context, podUID types.UID, id string) {
	c := m.removedContainers.get(podUID, id)
	if c == nil {
		return
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.since.IsZero() {
		c.since = time.Now()
		logger := klog.FromContext(ctx)
		time.AfterFunc(removalRecordDelay, func() { m.recordRemoval(logger, podUID, id, c) })
	}
}

// recordRemoval saves what the next kubelet must know of the removal if it goes on, and nothing if it is over.
func (m *kubeGenericRuntimeManager) recordRemoval(logger klog.Logger, podUID types.UID, id string, c *removedContainer) {
	c.saving.Lock()
	defer c.saving.Unlock()
	c.lock.Lock()
	isKilling, record := c.killing, removalRecord{PodUID: podUID, Since: c.since, PreStopDone: c.preStopDone || m.preStopHooks.hasRun(id)}
	c.lock.Unlock()
	if !isKilling {
		m.removedContainers.records.delete(logger, id)
		return
	}
	m.removedContainers.records.save(logger, id, record)
}

// remainingGracePeriod returns the grace period, in seconds, of a container that is killed and is to have that much:
// no more than what is left of its own if its removal has begun already.
func (r *removedContainers) remainingGracePeriod(pod *v1.Pod, id string, gracePeriod int64) int64 {
	c := r.get(pod.UID, id)
	if c == nil {
		return gracePeriod
	}
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.since.IsZero() {
		return gracePeriod
	}
	// The clock may have been set back while the kubelet was down.
	elapsed := max(int64(time.Since(c.since).Seconds()), 0)
	own := ptr.Deref(pod.Spec.TerminationGracePeriodSeconds, gracePeriod)
	return min(gracePeriod, max(own-elapsed, 0))
}

// KillRemovedContainers implements kubecontainer.DynamicRuntime. The containers are
// killed side by side, in the background: one may use all of its grace period, and neither the
// other containers of the pod nor a later sync depend on it. When it has exited, the PLEG triggers
// the sync that reports it.
func (m *kubeGenericRuntimeManager) KillRemovedContainers(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	m.containerStarts.abandonOutdated(pod)
	logger := klog.FromContext(ctx)
	var kills []func()
	for _, c := range podStatus.Containers.In(removedStages...) {
		status, container := c.Status, m.removedContainers.get(pod.UID, c.Status.ID.ID)
		if container == nil {
			continue
		}
		if c.Stage != kubecontainer.ContainerRemoving {
			m.releaseRemovedContainer(ctx, pod, status, container)
			continue
		}
		if !container.setKilling(true) {
			continue
		}
		logger.V(2).Info("Killing removed container", "pod", klog.KObj(pod), "podUID", pod.UID,
			"containerName", status.Name, "containerID", status.ID)
		// The kill goes on when the sync is cancelled because the pod is deleted.
		kills = append(kills, func() { m.killRemovedContainer(context.WithoutCancel(ctx), pod, status, container) })
	}
	m.pacedStops.expect(pod.UID, len(kills))
	for _, kill := range kills {
		go func() {
			defer m.pacedStops.expect(pod.UID, -1)
			kill()
		}()
	}
}

// releaseRemovedContainer releases, once, what the node's resource managers gave to the container.
func (m *kubeGenericRuntimeManager) releaseRemovedContainer(ctx context.Context, pod *v1.Pod, status *kubecontainer.Status, container *removedContainer) {
	container.saving.Lock()
	defer container.saving.Unlock()
	if container.released {
		return
	}
	logger := klog.FromContext(ctx)
	if err := m.internalLifecycle.PostStopContainer(logger, status.ID.ID); err != nil {
		logger.Error(err, "Internal container post-stop lifecycle hook failed for removed container",
			"containerName", status.Name, "pod", klog.KObj(pod))
		return
	}
	container.released = true
}

// killRemovedContainer kills the container, and tries again until that succeeds or the pod is gone.
func (m *kubeGenericRuntimeManager) killRemovedContainer(ctx context.Context, pod *v1.Pod, status *kubecontainer.Status, container *removedContainer) {
	logger := klog.FromContext(ctx)
	defer utilruntime.HandleCrashWithContext(ctx)
	defer m.runtimeHelper.RequestPodRelist(logger, pod.UID)
	defer func() {
		container.setKilling(false)
		m.recordRemoval(logger, pod.UID, status.ID.ID, container)
	}()
	message := fmt.Sprintf("Container %s was removed from the pod", status.Name)
	isOverdue := false
	for delay := minKillRetryDelay; ; delay = min(2*delay, maxKillRetryDelay) {
		err := m.killContainer(ctx, pod, status.ID, status.Name, message, reasonRemoved, nil, nil)
		if err == nil {
			return
		}
		metrics.SyncResultErrors.WithLabelValues(string(kubecontainer.KillContainer)).Inc()
		if !isOverdue && m.removedContainers.remainingGracePeriod(pod, status.ID.ID, 1) == 0 {
			isOverdue = true
			metrics.OverdueContainerRemovals.Inc()
		}
		logger.Error(err, "Failed to kill removed container, will retry", "pod", klog.KObj(pod), "podUID", pod.UID,
			"containerName", status.Name, "containerID", status.ID, "delay", delay)
		// Those that failed at the same time are not tried again at the same time.
		time.Sleep(wait.Jitter(delay, 0.5))
		if m.removedContainers.get(pod.UID, status.ID.ID) != container {
			return
		}
	}
}

// withRemovedContainer returns the pod with the container, without which no event about it would be
// recorded: events of containers that are not in the spec are dropped.
func withRemovedContainer(pod *v1.Pod, container *v1.Container) *v1.Pod {
	if kubecontainer.GetContainerSpec(pod, container.Name) != nil {
		return pod
	}
	with := *pod
	with.Spec.Containers = append(slices.Clone(pod.Spec.Containers), *container)
	return &with
}

// DeleteRemovedContainers implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) DeleteRemovedContainers(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	expired := podStatus.Containers.In(kubecontainer.ContainerExpired).Statuses()
	if len(expired) == 0 {
		return
	}
	ctx = context.WithoutCancel(ctx)
	go func() {
		defer utilruntime.HandleCrashWithContext(ctx)
		for _, status := range expired {
			if err := m.deleteRemovedContainer(ctx, pod, status); err != nil {
				klog.FromContext(ctx).Error(err, "Failed to delete removed container, will retry in the next sync",
					"pod", klog.KObj(pod), "containerName", status.Name, "containerID", status.ID)
			}
		}
	}()
}

// deleteRemovedContainer deletes an exited container with its logs, and with its log directory if
// that holds nothing else.
func (m *kubeGenericRuntimeManager) deleteRemovedContainer(ctx context.Context, pod *v1.Pod, status *kubecontainer.Status) error {
	container := m.removedContainers.get(pod.UID, status.ID.ID)
	if container == nil {
		// It is not in the runtime any more.
		return nil
	}
	container.deletion <- struct{}{}
	defer func() { <-container.deletion }()
	if container.deleted {
		return nil
	}
	logsDirectory := BuildContainerLogsDirectory(m.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, status.Name)
	if err := m.removeContainerLog(ctx, status.ID.ID); err != nil {
		if _, statusErr := m.runtimeService.ContainerStatus(ctx, status.ID.ID, false); !crierror.IsNotFound(statusErr) {
			return err
		}
		// Somebody else has deleted the container, and nobody else knows which logs were its own.
		container.lock.Lock()
		sharesLogs := container.sharesLogs
		container.lock.Unlock()
		if !sharesLogs {
			if err := m.osInterface.RemoveAll(logsDirectory); err != nil {
				return err
			}
		}
	}
	// The directory goes before the container: for as long as the container exists, no other one
	// of its name is started, which would need the directory. It is not empty, and stays, while
	// there are logs of another instance.
	_ = m.osInterface.Remove(logsDirectory)
	if err := m.removeContainer(ctx, status.ID.ID, true); err != nil {
		return err
	}
	container.deleted = true
	return nil
}
