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
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	"k8s.io/kubernetes/pkg/kubelet/operations"
	kubetypes "k8s.io/kubernetes/pkg/kubelet/types"
)

// updateOperations creates the pod's operation tracker, and detaches it once the pod is dynamic.
// That interrupts a sync that is waiting for an operation. The caller must hold podLock.
func (p *podWorkers) updateOperations(status *podSyncStatus, pod *v1.Pod) {
	if pod == nil || !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	uid := pod.UID
	if status.operations == nil {
		status.operations = operations.NewTracker[*kubecontainer.ContainerOperation](func() { p.RequestSync(uid) })
	}
	if p.allocationManager.IsDynamicPod(uid) {
		status.operations.Detach()
	}
}

// IsDynamicPod implements PodWorkers. The result outlasts the pod's allocation, which a force
// deletion removes before the containers have stopped.
func (p *podWorkers) IsDynamicPod(uid types.UID) bool {
	p.podLock.Lock()
	defer p.podLock.Unlock()
	status, ok := p.podSyncStatuses[uid]
	return ok && status.operations.IsDetached()
}

// RequestSync implements PodWorkers.
func (p *podWorkers) RequestSync(uid types.UID) {
	p.podLock.Lock()
	defer p.podLock.Unlock()
	status, ok := p.podSyncStatuses[uid]
	if !ok || status.pendingUpdate != nil || status.IsTerminationRequested() {
		return
	}
	p.requeueLastPodUpdate(uid, status)
	if status.pendingUpdate != nil {
		status.pendingUpdate.UpdateType = kubetypes.SyncPodSync
		status.pendingUpdate.StartTime = p.clock.Now()
	}
}

// WillSeeRuntimeChanges implements PodWorkers.
func (p *podWorkers) WillSeeRuntimeChanges(uid types.UID) bool {
	p.podLock.Lock()
	defer p.podLock.Unlock()
	status, ok := p.podSyncStatuses[uid]
	// Only the worker of a dynamic pod checks for changes after its sync.
	if !ok || !status.operations.IsDetached() {
		return false
	}
	// RequestSync does nothing for a terminating pod.
	return status.working && !status.IsTerminationRequested()
}

// syncIfRuntimeChanged syncs a dynamic pod again if the runtime status has changed since the given
// sync read it. The worker must call it after completeWork, which ends WillSeeRuntimeChanges.
func (p *podWorkers) syncIfRuntimeChanged(uid types.UID, work *podWork) {
	if !work.operations.IsDetached() {
		return
	}
	if current, err := p.podCache.Get(uid); err == nil && !current.TimeStamp.Equal(work.statusTime) {
		p.RequestSync(uid)
	}
}

// observePod returns the runtime status for a sync, and sets the allocated pod in work. The status
// is newer than lastSyncTime and than every operation that is no longer in progress.
func (p *podWorkers) observePod(work *podWork, lastSyncTime time.Time) (*kubecontainer.PodStatus, error) {
	ops := work.operations
	observedAt := lastSyncTime
	if lastEnd := ops.LastEnd(); lastEnd.After(observedAt) {
		observedAt = lastEnd
	}
	status, err := p.podCache.GetNewerThan(work.Options.Pod.UID, observedAt)
	if err != nil || ops == nil {
		return status, err
	}
	recordFailedOperations(work.Options.UpdateType, ops.Collect(observedAt))
	pod, added, dynamic := p.allocationManager.GetDynamicAllocation(work.Options.Pod)
	work.Options.Pod = pod
	work.statusTime = status.TimeStamp
	status = status.WithAllocation(pod, added, ops)
	if status.Dynamic || dynamic {
		ops.Detach()
		status.Dynamic = true
	}
	return status, nil
}

// recordFailedOperations counts the failures among newly collected operations. An operation that a
// sync has waited for is never collected. Its failure counts as part of that sync's result.
func recordFailedOperations(updateType kubetypes.SyncPodType, collected []*kubecontainer.Operation) {
	for _, op := range collected {
		if !op.IsCanceled() {
			op.Value.Result.RecordError()
			recordPodWorkerError(updateType, op.Value.Result.Error)
		}
	}
}

// withoutRepeatedErrors returns the part of a sync's error to log, or nil. An operation logs its
// own failure, which every sync then repeats until the retry.
func withoutRepeatedErrors(err error) error {
	return utilerrors.FilterOut(err, func(err error) bool { return !kubecontainer.IsNewError(err) })
}

// recordPodWorkerError counts the error of a sync or an operation, if the error is new.
func recordPodWorkerError(updateType kubetypes.SyncPodType, err error) {
	if kubecontainer.IsNewError(err) {
		metrics.PodWorkerErrors.WithLabelValues(updateType.String()).Inc()
	}
}
