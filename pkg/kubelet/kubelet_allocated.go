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
	podutil "k8s.io/kubernetes/pkg/api/v1/pod"
	"k8s.io/kubernetes/pkg/features"
	"k8s.io/kubernetes/pkg/kubelet/allocation"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/status"
)

// GetAllocatedPod returns the pod with its allocated spec. It returns the pod unchanged if the
// feature gate is disabled or the pod is static.
func (kl *Kubelet) GetAllocatedPod(pod *v1.Pod) *v1.Pod {
	if kubecontainer.AllocatesPodSpec(pod) {
		pod, _ = kl.allocationManager.UpdatePodFromAllocation(pod)
	}
	return pod
}

// originalContainers returns the allocated regular containers that the pod was created with.
func (kl *Kubelet) originalContainers(podUID types.UID) []v1.Container {
	pod, ok := kl.podManager.GetPodByUID(podUID)
	if !ok {
		return nil
	}
	// Until the first addition is allocated, GetDynamicAllocation returns its argument.
	pod, added, _ := kl.allocationManager.GetDynamicAllocation(kl.GetAllocatedPod(pod))
	return slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool { return added[c.Name] != 0 })
}

// isAllocated returns true if the pod has an allocation or the feature gate is disabled.
func (kl *Kubelet) isAllocated(pod *v1.Pod) bool {
	return !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) || kl.allocationManager.HasPodAllocatedResources(pod.UID)
}

// getAllocatablePodByUID returns the pod unless it is terminating or terminal. The kubelet does not
// allocate updates to such pods.
func (kl *Kubelet) getAllocatablePodByUID(uid types.UID) (*v1.Pod, bool) {
	pod, ok := kl.podManager.GetPodByUID(uid)
	if !ok || !kubecontainer.AllocatesPodSpec(pod) {
		return pod, ok
	}
	if pod.DeletionTimestamp != nil || podutil.IsPodTerminal(pod) || kl.podWorkers.IsPodTerminationRequested(uid) {
		return nil, false
	}
	return pod, true
}

// addSource marks a pod source as seen. When the last source becomes ready, it allocates the
// updates that arrived while the kubelet was down. Those pods were added before all sources were
// ready, so their updates could otherwise wait 30 seconds for the periodic retry.
func (kl *Kubelet) addSource(ctx context.Context, source string) {
	wereReady := kl.sourcesReady.AllReady()
	kl.sourcesReady.AddSource(source)
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return
	}
	becameReady := !wereReady && kl.sourcesReady.AllReady()
	if becameReady {
		kl.allocationManager.RetryPendingResizes(ctx, allocation.TriggerReasonPodsAdded)
	}
}

// statusPodManager provides allocated pods to the status manager, so that unallocated containers do
// not affect pod readiness.
type statusPodManager struct {
	status.PodManager
	kl *Kubelet
}

var _ status.DynamicPodManager = &statusPodManager{}

// GetPodByUID implements status.PodManager.
func (m *statusPodManager) GetPodByUID(uid types.UID) (*v1.Pod, bool) {
	pod, ok := m.PodManager.GetPodByUID(uid)
	if !ok {
		return pod, ok
	}
	return m.kl.GetAllocatedPod(pod), true
}

// OriginalContainers implements status.DynamicPodManager.
func (m *statusPodManager) OriginalContainers(uid types.UID) []v1.Container {
	return m.kl.originalContainers(uid)
}

// TranslatePodUID returns the UID of the static pod if podUID belongs to a mirror pod and
// DynamicContainers is enabled. Otherwise, it returns podUID.
func (kl *Kubelet) TranslatePodUID(podUID types.UID) types.UID {
	if !features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) {
		return podUID
	}
	return types.UID(kl.podManager.TranslatePodUID(podUID))
}
