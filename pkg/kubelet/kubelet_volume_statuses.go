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
	"fmt"
	"maps"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-helpers/podcontainers"
	"k8s.io/kubernetes/pkg/features"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
)

// volumeStatuses returns status.volumeStatuses for the allocated pod. status has the current
// container statuses, and previous is the last result. See KEP-6395.
//
// The API server allows a name to be reused once it is not listed. The kubelet therefore lists a
// volume from before its first mount until it has been removed and unmounted.
func (kl *Kubelet) volumeStatuses(pod *v1.Pod, status *v1.PodStatus, previous []v1.PodVolumeStatus, podIsTerminal bool) []v1.PodVolumeStatus {
	if !utilfeature.DefaultFeatureGate.Enabled(features.DynamicNodeLocalEphemeralVolumes) || podIsTerminal {
		return nil
	}
	phases := map[string]v1.VolumeHostPhase{}
	desired, _ := kl.podManager.GetPodByUID(pod.UID)
	for _, pod := range []*v1.Pod{desired, pod} {
		if pod == nil {
			continue
		}
		mounts, _, _ := volumeutil.GetPodVolumeNames(pod, false)
		for i := range pod.Spec.Volumes {
			if volume := &pod.Spec.Volumes[i]; mounts.Has(volume.Name) && podcontainers.IsNodeLocalEphemeral(volume) {
				phases[volume.Name] = v1.VolumeHostPhasePending
			}
		}
	}
	for _, s := range previous {
		switch {
		case podcontainers.FindVolume(pod.Spec.Volumes, s.Name) != nil:
			// A volume stays mounted while it is in the pod, also across kubelet restarts.
			phases[s.Name] = s.HostPhase
		case phases[s.Name] == "" && kl.volumeManager.MayHaveVolume(pod, s.Name):
			phases[s.Name] = v1.VolumeHostPhaseUnmounting
		}
	}

	mounted := sync.OnceValue(func() kubecontainer.VolumeMap {
		return kl.volumeManager.GetMountedVolumesForPod(volumeutil.GetUniquePodName(pod))
	})
	for i := range pod.Spec.Volumes {
		volume := &pod.Spec.Volumes[i]
		if phases[volume.Name] == v1.VolumeHostPhaseHostMounted || !podcontainers.IsNodeLocalEphemeral(volume) {
			continue
		}
		// The runtime mounts an image volume when it creates a container.
		isMountedByKubelet := volume.Image == nil && mounted()[volume.Name].Mounter != nil
		if isMountedByKubelet || isMountedByCreatedContainer(status, volume.Name) {
			phases[volume.Name] = v1.VolumeHostPhaseHostMounted
		}
	}

	var statuses []v1.PodVolumeStatus
	for _, name := range slices.Sorted(maps.Keys(phases)) {
		statuses = append(statuses, v1.PodVolumeStatus{Name: name, HostPhase: phases[name]})
	}
	return statuses
}

// isMountedByCreatedContainer returns true if the runtime has created a container of the pod that
// mounts the volume.
func isMountedByCreatedContainer(status *v1.PodStatus, volume string) bool {
	return slices.ContainsFunc(slices.Concat(status.InitContainerStatuses, status.ContainerStatuses, status.EphemeralContainerStatuses), func(s v1.ContainerStatus) bool {
		return s.ContainerID != "" && slices.ContainsFunc(s.VolumeMounts, func(m v1.VolumeMountStatus) bool { return m.Name == volume })
	})
}

// reportVolumeWaits names the first pending volume in the status of each container of a dynamic pod
// that waits for one.
func reportVolumeWaits(pod *v1.Pod, podStatus *kubecontainer.PodStatus, status *v1.PodStatus) {
	if !podStatus.Dynamic {
		return
	}
	for i := range status.ContainerStatuses {
		s := &status.ContainerStatuses[i]
		if s.State.Waiting == nil || s.State.Waiting.Reason != ContainerCreating {
			continue
		}
		c := podcontainers.Find(pod.Spec.Containers, s.Name)
		if c == nil {
			// The container was removed while it was starting.
			continue
		}
		for _, mount := range c.VolumeMounts {
			pending := v1.PodVolumeStatus{Name: mount.Name, HostPhase: v1.VolumeHostPhasePending}
			if slices.Contains(status.VolumeStatuses, pending) {
				s.State.Waiting = &v1.ContainerStateWaiting{Reason: ContainerCreating, Message: fmt.Sprintf("Volume %q is not mounted yet; see the events of the pod", pending.Name)}
				break
			}
		}
	}
}

// volumeStatusHandler syncs a dynamic pod after the volume manager has mounted or unmounted one of
// its volumes.
type volumeStatusHandler struct {
	kl *Kubelet
}

// ShouldSync implements lifecycle.PodSyncLoopHandler.
func (h volumeStatusHandler) ShouldSync(pod *v1.Pod) bool {
	if !h.kl.IsDynamicPod(pod.UID) || h.kl.podWorkers.IsPodTerminationRequested(pod.UID) {
		return false
	}
	status, ok := h.kl.statusManager.GetPodStatus(pod.UID)
	return ok && !slices.Equal(status.VolumeStatuses, h.kl.volumeStatuses(h.kl.GetAllocatedPod(pod), &status, status.VolumeStatuses, false))
}
