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
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
	"k8s.io/kubernetes/pkg/kubelet/pleg"
)

// IsDynamicPod implements kubecontainer.RuntimeHelper.
func (kl *Kubelet) IsDynamicPod(podUID types.UID) bool {
	return features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) &&
		(kl.allocationManager.IsDynamicPod(podUID) || kl.podWorkers.IsDynamicPod(podUID))
}

// newPodCache returns a pod cache in which dynamic pods do not wait for the next periodic relist.
func (kl *Kubelet) newPodCache(logger klog.Logger) kubecontainer.Cache {
	return kubecontainer.NewOnDemandCache(func(podUID types.UID) {
		// After a failed resize, every relist triggers another sync. The relist period limits the rate.
		isError := func(c *v1.PodCondition) bool { return c.Reason == v1.PodReasonError }
		if kl.IsDynamicPod(podUID) && !slices.ContainsFunc(kl.statusManager.GetPodResizeConditions(podUID), isError) {
			kl.RequestPodRelist(logger, podUID)
		}
	})
}

// mayWaitForPeriodicRelist returns false if the pod's worker requests the relists that it needs.
// See newPodCache. The worker of a pod that has just become dynamic may already be waiting, so
// call this function before the worker learns of an allocation.
func (kl *Kubelet) mayWaitForPeriodicRelist(podUID types.UID) bool {
	// An allocation clears the error of a resize, so any resize condition counts.
	return !kl.podWorkers.IsDynamicPod(podUID) || len(kl.statusManager.GetPodResizeConditions(podUID)) > 0
}

// watchExitsOfDynamicPods makes an exit in a dynamic pod trigger a relist, as the EventedPLEG
// feature does for all pods. If EventedPLEG is disabled, the first dynamic pod opens the stream.
func (kl *Kubelet) watchExitsOfDynamicPods() {
	if features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		allPods := kl.eventedPlegWatcher != nil
		kl.eventedPlegWatcher = pleg.NewSelectiveEventedPLEG(kl.runtimeService, kl.pleg, func(uid types.UID) bool { return allPods || kl.IsDynamicPod(uid) })
		if allPods {
			kl.eventedPlegWatcher.Subscribe()
		}
	}
}

// needsSync returns true if the event must trigger a sync of its pod. In a dynamic pod, even the
// deletion of a runtime container matters, because it drops the status of a removed container. The
// event needs no sync of its own if a sync is already waiting for the relist that reported it.
func (kl *Kubelet) needsSync(event *pleg.PodLifecycleEvent) bool {
	if kl.IsDynamicPod(event.ID) {
		return !kl.podWorkers.WillSeeRuntimeChanges(event.ID)
	}
	return isSyncPodWorthy(event)
}

// prepareDynamicPodSync runs the steps of a dynamic pod's sync that precede its status.
func (kl *Kubelet) prepareDynamicPodSync(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) kubecontainer.SyncPlan {
	if !podStatus.Dynamic {
		return kubecontainer.SyncPlan{PodToActuate: pod}
	}
	kl.eventedPlegWatcher.Subscribe()
	// After a kubelet restart, only the API server has a status.
	reported := &pod.Status
	if cached, ok := kl.statusManager.GetPodStatus(pod.UID); ok {
		reported = &cached
	}
	kl.collectOperationResults(pod, podStatus, reported)
	podStatus.Abandoned = kl.watchAttachedContainers(pod, podStatus)
	plan := kl.dynamicRuntime.PreparePodSync(ctx, pod, podStatus, reported)
	kl.removeOrphanedContainerDirs(klog.FromContext(ctx), pod, podStatus)
	kl.removeUnusedMountpoints(klog.FromContext(ctx), pod, podStatus.VolumesOfRemovedContainers(pod))
	return plan
}

// collectOperationResults makes the results of completed starts available for the pod's status. It
// also evicts what is cached about removed containers, because their names can be reused.
func (kl *Kubelet) collectOperationResults(pod *v1.Pod, podStatus *kubecontainer.PodStatus, reported *v1.PodStatus) {
	for i := range reported.ContainerStatuses {
		if name := reported.ContainerStatuses[i].Name; kubecontainer.GetContainerSpec(pod, name) == nil {
			kl.reasonCache.Remove(pod.UID, name)
		}
	}
	for name, op := range podStatus.Operations.All() {
		isRemoved := kubecontainer.GetContainerSpec(pod, name) == nil
		isCurrentStart := op.Value.Action == kubecontainer.StartContainer && op.Value.Generation == podStatus.AddedContainers[name]
		switch {
		case isRemoved && !podStatus.HasRemovedContainer(name):
			podStatus.Operations.Delete(name)
		case isRemoved || !isCurrentStart || op.IsCanceled():
			// Only a start of the allocated container can explain why that container is waiting.
			kl.reasonCache.Remove(pod.UID, name)
		case !op.InProgress():
			kl.reasonCache.Update(pod.UID, kubecontainer.PodSyncResult{SyncResults: []*kubecontainer.SyncResult{op.Value.Result}})
		}
	}
	// A cached error makes an exited container Waiting, but an ephemeral container never restarts.
	for i := range pod.Spec.EphemeralContainers {
		if s := podStatus.FindContainerStatusByName(pod.Spec.EphemeralContainers[i].Name); s != nil && s.State == kubecontainer.ContainerStateExited {
			kl.reasonCache.Remove(pod.UID, s.Name)
		}
	}
}

// needsNetworkPlugin returns false for a dynamic pod that already has a sandbox. Its additions and
// removals do not wait for the network plugin.
func needsNetworkPlugin(pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	if !podStatus.Dynamic {
		return true
	}
	needsSandbox, _, _, _ := runtimeutil.PodSandboxChanged(pod, podStatus)
	return needsSandbox
}

// backfillPodResizeConditions restores the resize conditions from before a kubelet restart. It
// clears PodResizePending for pods without a pending update, because that update was either
// reverted while the kubelet was down or allocated but not yet reported.
func (kl *Kubelet) backfillPodResizeConditions(pods []*v1.Pod, pending []types.UID) {
	kl.statusManager.BackfillPodResizeConditions(pods)
	for _, pod := range pods {
		if kubecontainer.AllocatesPodSpec(pod) && !slices.Contains(pending, pod.UID) {
			kl.statusManager.ClearPodResizePendingCondition(pod.UID, metrics.DeferredResizeResolutionReverted)
		}
		// See withRemovalInProgress.
		if _, c := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress); c != nil && c.Reason == events.ContainersChanged {
			kl.statusManager.ClearPodResizeInProgressCondition(pod.UID)
		}
	}
}

// awaitsFinalStatus returns true until a dynamic pod has terminated. The kubelet learns of an exit
// in such a pod so early that it would delete an evicted container before reading the exit code.
func (kl *Kubelet) awaitsFinalStatus(podUID types.UID) bool {
	return kl.IsDynamicPod(podUID) && kl.podWorkers.CouldHaveRunningContainers(podUID)
}

// killPodAndOperations is killPod for a pod that may have operations in progress. A stop that is in
// progress continues, and gracePeriod can only shorten it.
func (kl *Kubelet) killPodAndOperations(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, runningPod kubecontainer.Pod, gracePeriod *int64) error {
	if !podStatus.Dynamic {
		return kl.killPod(ctx, pod, runningPod, gracePeriod)
	}
	kl.attachments.RemovePod(pod.UID)
	if err := kl.killPod(ctx, pod, kl.dynamicRuntime.CancelStarts(ctx, podStatus), gracePeriod); err != nil {
		return err
	}
	podStatus.Operations.CancelAllAndWait(kubecontainer.ErrPodStopping)
	return nil
}

// withAllocationOf returns the runtime status with the same allocation as the status of the sync.
func withAllocationOf(pod *v1.Pod, podStatus, runtimeStatus *kubecontainer.PodStatus) *kubecontainer.PodStatus {
	if !podStatus.Dynamic {
		return runtimeStatus
	}
	return runtimeStatus.WithAllocation(pod, podStatus.AddedContainers, podStatus.Operations)
}
