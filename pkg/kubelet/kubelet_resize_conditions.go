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
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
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
		// See withRemovalInProgress.
		if _, c := podutil.GetPodCondition(&pod.Status, v1.PodResizeInProgress); c != nil && c.Reason == events.ContainersChanged {
			kl.statusManager.ClearPodResizeInProgressCondition(pod.UID)
		}
	}
}
