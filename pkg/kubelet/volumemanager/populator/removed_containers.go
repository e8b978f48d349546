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

package populator

import (
	"context"
	"maps"
	"path/filepath"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/volume/util"
)

// dropUnmountedVolumes removes volumes from the desired state of world if they were never mounted
// and no container uses them anymore. Otherwise, the kubelet would retry a mount that may never
// succeed.
func (dswp *desiredStateOfWorldPopulator) dropUnmountedVolumes(logger klog.Logger, pod *v1.Pod, used sets.Set[string]) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	podName := util.GetUniquePodName(pod)
	desired := dswp.desiredStateOfWorld.GetVolumeNamesForPod(podName)
	if used.IsSuperset(sets.KeySet(desired)) {
		return
	}
	needed := sets.New[v1.UniqueVolumeName]()
	for name := range used {
		needed.Insert(desired[name])
	}
	onDisk := dswp.volumesOnDisk(pod)
	for _, volume := range dswp.desiredStateOfWorld.GetVolumesToMount() {
		if volume.PodName != podName || needed.Has(volume.VolumeName) {
			continue
		}
		// A volume with a directory was mounted, possibly before a kubelet restart, and can have data.
		if onDisk.Has(volume.VolumeSpec.Name()) {
			continue
		}
		// An attached volume may be about to be mounted. Keep it, so that a newly added container does
		// not see it as mounted while it is being unmounted.
		isAttachable := volume.PluginIsAttachable || volume.PluginIsDeviceMountable
		if isAttachable && dswp.actualStateOfWorld.VolumeExists(volume.VolumeName) {
			continue
		}
		// The volume is mounted, or the result of its mount is uncertain.
		if !dswp.actualStateOfWorld.PodRemovedFromVolume(podName, volume.VolumeName) {
			continue
		}
		logger.V(4).Info("Canceling the mount of a volume that no container uses", "pod", klog.KObj(pod), "volumeName", volume.VolumeName)
		dswp.desiredStateOfWorld.DeletePodFromVolume(podName, volume.VolumeName)
	}
}

// addVolumesFoundOnDisk adds volumes to the desired state of world if they exist in the pod
// directory but the pod spec did not add them. This happens if no container uses a volume anymore,
// or if an added container uses it in a way that conflicts with the other containers.
//
// This matters only after a kubelet restart, because a mounted volume otherwise stays in the
// desired state until the pod terminates. Without this step, the kubelet would unmount volumes that
// terminating containers still use, and delete data that a later container expects.
func (dswp *desiredStateOfWorldPopulator) addVolumesFoundOnDisk(ctx context.Context, pod *v1.Pod) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	podName := util.GetUniquePodName(pod)
	// Looking up a volume can require API calls, so first check whether any volume is missing.
	missing := dswp.volumesOnDisk(pod)
	maps.DeleteFunc(missing, func(name string, _ sets.Empty) bool {
		return dswp.desiredStateOfWorld.VolumeExistsWithSpecName(podName, name)
	})
	if missing.Len() == 0 {
		return
	}
	logger := klog.FromContext(ctx)
	desired := dswp.desiredStateOfWorld.GetVolumeNamesForPod(podName)
	_, _, seLinuxContainerContexts := util.GetPodVolumeNames(pod, true)
	for _, podVolume := range pod.Spec.Volumes {
		if _, ok := desired[podVolume.Name]; ok {
			continue
		}
		// The volume was mounted with the SELinux options of the first container that used it. The
		// options of a removed container are unknown, so fall back to the pod's options, which most
		// containers use.
		var seLinuxContexts []*v1.SELinuxOptions
		if contexts := seLinuxContainerContexts[podVolume.Name]; len(contexts) > 0 {
			seLinuxContexts = contexts[:1]
		} else if pod.Spec.SecurityContext != nil && pod.Spec.SecurityContext.SELinuxOptions != nil {
			seLinuxContexts = []*v1.SELinuxOptions{pod.Spec.SecurityContext.SELinuxOptions}
		}
		// The volume is already mounted, so skip the volume mode checks by passing no mounts or devices.
		_, volumeSpec, volumeGIDValue, err := dswp.createVolumeSpec(ctx, podVolume, pod, nil, nil)
		if err == nil && missing.Has(volumeSpec.Name()) {
			_, err = dswp.desiredStateOfWorld.AddPodToVolume(
				logger, podName, pod, volumeSpec, podVolume.Name, volumeGIDValue, seLinuxContexts)
		}
		if err != nil {
			// Only log the error. A container that needs the volume reports its own error, and the other
			// containers must not be blocked.
			logger.Error(err, "Failed to look up a volume that may still be mounted for the pod", "pod", klog.KObj(pod), "volumeName", podVolume.Name)
		}
	}
}

// volumesOnDisk returns the names of the volume specs that have a directory under the pod
// directory.
func (dswp *desiredStateOfWorldPopulator) volumesOnDisk(pod *v1.Pod) sets.Set[string] {
	host := dswp.volumePluginMgr.Host
	names := sets.New[string]()
	for _, pattern := range []string{
		host.GetPodVolumeDir(pod.UID, "*", "*"),
		filepath.Join(host.GetPodVolumeDeviceDir(pod.UID, "*"), "*"),
	} {
		// Glob fails only for a malformed pattern. It skips unreadable directories.
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			names.Insert(filepath.Base(path))
		}
	}
	return names
}
