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

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	runtimeutil "k8s.io/kubernetes/pkg/kubelet/kuberuntime/util"
)

// IsDynamicPod implements kubecontainer.RuntimeHelper.
func (kl *Kubelet) IsDynamicPod(podUID types.UID) bool {
	return features.AnyDynamicPodGateEnabled(utilfeature.DefaultFeatureGate) &&
		(kl.allocationManager.IsDynamicPod(podUID) || kl.podWorkers.IsDynamicPod(podUID))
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
	podStatus.Abandoned = kl.watchAttachedContainers(klog.FromContext(ctx), pod, podStatus)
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
