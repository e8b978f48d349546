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
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/pkg/kubelet/metrics"
)

// backfillPodResizeConditions restores the resize conditions from before a kubelet restart. It
// clears PodResizePending for pods without a pending update, because that update was either
// reverted while the kubelet was down or allocated but not yet reported.
func (kl *Kubelet) backfillPodResizeConditions(pods []*v1.Pod, pending []types.UID) {
	kl.statusManager.BackfillPodResizeConditions(pods)
	for _, pod := range pods {
		if kubecontainer.AllocatesPodSpec(pod) && !slices.Contains(pending, pod.UID) {
			kl.statusManager.ClearPodResizePendingCondition(pod.UID, metrics.DeferredResizeResolutionReverted)
		}
	}
}

// completePodResize clears the PodResizeInProgress condition. SyncPod calls it when no container is
// being resized. It returns the generation of the resize, and true if the caller must emit a
// ResizeCompleted event.
//
// The condition stays set while containers are being added or removed. Such an update emits an
// event when it is allocated and none when it completes.
func (kl *Kubelet) completePodResize(pod *v1.Pod, podStatus *kubecontainer.PodStatus) (int64, bool) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return kl.statusManager.ClearPodResizeInProgressCondition(pod.UID)
	}
	var inProgress *v1.PodCondition
	for _, c := range kl.statusManager.GetPodResizeConditions(pod.UID) {
		if c.Type == v1.PodResizeInProgress {
			inProgress = c
		}
	}
	containersChanging := kl.dynamicRuntime.AreContainersChanging(pod, podStatus)
	if containersChanging && inProgress != nil && inProgress.Reason != "" {
		// Keep an error condition too, because the current update may have caused it.
		return 0, false
	}
	generation, cleared := kl.statusManager.ClearPodResizeInProgressCondition(pod.UID)
	if containersChanging {
		kl.statusManager.SetPodResizeInProgressCondition(pod.UID, events.ContainersChanged, "", pod.Generation)
	}
	return generation, cleared && inProgress != nil && inProgress.Reason != events.ContainersChanged
}
