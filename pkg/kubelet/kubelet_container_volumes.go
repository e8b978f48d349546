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
	"fmt"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
)

// waitForPodVolumes waits until the volumes of all containers are mounted. The sync of a dynamic
// pod does not wait, because each start calls prepareContainerVolumes. A volume that cannot be
// mounted therefore blocks only the containers that use it.
func (kl *Kubelet) waitForPodVolumes(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) error {
	if kubecontainer.AllocatesPodSpec(pod) {
		kl.volumeManager.SyncPod(pod, podStatus.VolumesOfRemovedContainers(pod))
	}
	if podStatus.Dynamic {
		kl.podCertificateManager.TrackPod(ctx, pod)
		return nil
	}
	ctx, release := podStatus.Operations.UntilDetached(ctx)
	defer release()
	return kl.volumeManager.WaitForAttachAndMount(ctx, pod)
}

// prepareContainerVolumes waits until the container's volumes are mounted. In a dynamic pod, it
// also waits until they are current.
func (kl *Kubelet) prepareContainerVolumes(ctx context.Context, pod *v1.Pod, container *v1.Container) error {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return nil
	}
	single := *pod
	single.Spec.InitContainers = nil
	single.Spec.EphemeralContainers = nil
	single.Spec.Containers = []v1.Container{*container}
	mounts, devices, _ := volumeutil.GetPodVolumeNames(&single, false)
	if err := kl.volumeManager.WaitForVolumes(ctx, pod, mounts.Union(devices)); err != nil {
		return fmt.Errorf("unable to attach or mount volumes: %w", err)
	}
	// Every sync requests an asynchronous remount. If a ConfigMap has changed, that remount deletes
	// the file that a subPath has just been bound to, and the container fails to start.
	if mounts.Len() > 0 && kl.IsDynamicPod(pod.UID) {
		kl.volumeManager.RefreshVolumes(ctx, pod, mounts)
	}
	return nil
}

// prepareAddedMounts prevents the mounts of an added container from changing the files that other
// containers read in ConfigMap, Secret, projected and downward API volumes.
func (kl *Kubelet) prepareAddedMounts(pod *v1.Pod, container *v1.Container, volumes kubecontainer.VolumeMap) error {
	if !volumeutil.IsAddedContainer(kl.volumePluginMgr.Host, pod, container.Name) {
		return nil
	}
	dirs := map[string]string{}
	for name, volume := range volumes {
		dirs[name] = volumeutil.AtomicWriterDir(volume.Mounter)
		volume.RequireSubPaths = dirs[name] != ""
		volumes[name] = volume
	}
	return volumeutil.MakeAddedMountpoints(container, dirs)
}

// removeUnusedMountpoints reverts prepareAddedMounts for the removed containers that have stopped.
func (kl *Kubelet) removeUnusedMountpoints(logger klog.Logger, pod *v1.Pod, inUse func(name string) bool) {
	for name, volume := range kl.volumeManager.GetMountedVolumesForPod(volumeutil.GetUniquePodName(pod)) {
		if dir := volumeutil.AtomicWriterDir(volume.Mounter); dir != "" && !inUse(name) {
			volumeutil.RemoveUnusedMountpoints(logger, pod, name, dir)
		}
	}
}

var _ volumeutil.DynamicPodHost = &kubeletVolumeHost{}

// IsDynamicPod implements volumeutil.DynamicPodHost.
func (kvh *kubeletVolumeHost) IsDynamicPod(podUID types.UID) bool {
	return kvh.kubelet.IsDynamicPod(podUID)
}

// OriginalContainers implements volumeutil.DynamicPodHost.
func (kvh *kubeletVolumeHost) OriginalContainers(podUID types.UID) []v1.Container {
	return kvh.kubelet.originalContainers(podUID)
}
