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

package volumemanager

import (
	"maps"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/cache"
	"k8s.io/kubernetes/pkg/kubelet/volumemanager/populator"
	"k8s.io/kubernetes/pkg/volume/util"
)

// syncedPods holds what each pod worker has last passed to SyncPod. Only the worker knows whether
// it has registered the Secret of an added volume, and whether a terminating container still uses a
// removed volume.
type syncedPods struct {
	// allocated provides the pods that have not been synced.
	allocated PodManager
	state     PodStateProvider

	mu   sync.Mutex
	pods map[types.UID]syncedPod
}

type syncedPod struct {
	pod   *v1.Pod
	inUse func(name string) bool
}

func (s *syncedPods) get(uid types.UID) (syncedPod, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	synced, ok := s.pods[uid]
	return synced, ok
}

func (s *syncedPods) set(synced syncedPod) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods[synced.pod.UID] = synced
}

// GetPodByUID implements populator.PodManager.
func (s *syncedPods) GetPodByUID(uid types.UID) (*v1.Pod, bool) {
	pod, ok := s.allocated.GetPodByUID(uid)
	if synced, isSynced := s.get(uid); ok && isSynced {
		return synced.pod, true
	}
	return pod, ok
}

// GetPods implements populator.PodManager. It also evicts the pods that have terminated.
func (s *syncedPods) GetPods() []*v1.Pod {
	allocated := s.allocated.GetPods()
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.pods, func(uid types.UID, _ syncedPod) bool { return s.state.ShouldPodRuntimeBeRemoved(uid) })
	pods := make([]*v1.Pod, len(allocated))
	for i, pod := range allocated {
		pods[i] = pod
		if synced, ok := s.pods[pod.UID]; ok {
			pods[i] = synced.pod
		}
	}
	return pods
}

// needs returns true if the named volume is in the pod, or a container may still use it. That is
// true for any volume between a kubelet restart and the pod's first sync.
func (s *syncedPods) needs(uid types.UID, name string) bool {
	if s.state.ShouldPodRuntimeBeRemoved(uid) {
		return false
	}
	if synced, ok := s.get(uid); ok {
		return podcontainers.FindVolume(synced.pod.Spec.Volumes, name) != nil || synced.inUse(name)
	}
	pod, ok := s.allocated.GetPodByUID(uid)
	return ok && kubecontainer.AllocatesPodSpec(pod)
}

// retains returns true if a volume that is not in the desired state of world must stay mounted.
func (s *syncedPods) retains(volume cache.MountedVolume) bool {
	spec := volume.VolumeSpec
	if spec == nil || spec.Volume == nil {
		return false
	}
	// Only node-local ephemeral volumes can be removed from a pod.
	if !podcontainers.IsNodeLocalEphemeral(spec.Volume) {
		return false
	}
	return s.needs(volume.PodUID, volume.InnerVolumeSpecName)
}

// SyncPod implements VolumeManager.
func (vm *volumeManager) SyncPod(pod *v1.Pod, inUse func(name string) bool) {
	podName := util.GetUniquePodName(pod)
	previous, _ := vm.syncedPods.get(pod.UID)
	vm.syncedPods.set(syncedPod{pod: pod, inUse: inUse})
	if previous.pod != nil && len(podcontainers.DiffVolumes(pod.Spec.Volumes, previous.pod.Spec.Volumes).Removed) > 0 {
		// Do not wait for the populator. A remount would fail, because the kubelet no longer watches the
		// volume's Secret or ConfigMap.
		for _, volume := range vm.desiredStateOfWorld.GetVolumesToMount() {
			if volume.PodName == podName && populator.WasRemoved(pod, volume) {
				vm.desiredStateOfWorld.DeletePodFromVolume(podName, volume.VolumeName)
			}
		}
	}
	vm.desiredStateOfWorldPopulator.ReprocessPod(podName)
}

// MayHaveVolume implements VolumeManager.
func (vm *volumeManager) MayHaveVolume(pod *v1.Pod, name string) bool {
	// After a kubelet restart, the mounted volumes are unknown until they have been reconstructed.
	if !vm.reconciler.StatesHasBeenSynced() {
		return true
	}
	// Check the states in the order in which a volume leaves them.
	if vm.syncedPods.needs(pod.UID, name) {
		return true
	}
	if vm.desiredStateOfWorld.VolumeExistsWithSpecName(util.GetUniquePodName(pod), name) {
		return true
	}
	// The reconciler attaches a volume before the first mount, and detaches it after the last unmount.
	// See util.GetUniqueVolumeNameFromSpecWithPod for the format of the name.
	for _, volume := range vm.actualStateOfWorld.GetAttachedVolumes() {
		if strings.HasSuffix(string(volume.VolumeName), "/"+string(pod.UID)+"-"+name) {
			return true
		}
	}
	return false
}

// SyncPod does nothing.
func (f *FakeVolumeManager) SyncPod(*v1.Pod, func(string) bool) {}

// MayHaveVolume returns false.
func (f *FakeVolumeManager) MayHaveVolume(*v1.Pod, string) bool {
	return false
}
