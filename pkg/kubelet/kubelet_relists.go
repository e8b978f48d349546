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
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/pleg"
)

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
