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
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/volume/projected"
	volumeutil "k8s.io/kubernetes/pkg/volume/util"
)

// The retry interval and timeout for remounting volumes so that the user of an added container can
// read them. The interval matches the volume manager's reconciler period.
const (
	volumeSetUpRetryInterval = 100 * time.Millisecond
	volumeSetUpTimeout       = time.Minute
)

// withoutAddedContainers returns the pod with only the containers whose volumes SyncPod must wait
// for. An added container that the runtime has not created yet waits for its volumes when it
// starts. A volume that cannot be mounted therefore does not block the other containers or their
// restart in a new sandbox.
func (kl *Kubelet) withoutAddedContainers(pod *v1.Pod, podStatus *kubecontainer.PodStatus) *v1.Pod {
	if !kubecontainer.AllocatesPodSpec(pod) || !kubecontainer.IsUpdated(pod) {
		return pod
	}
	existsInRuntime := func(name string) bool {
		return slices.ContainsFunc(podStatus.AllContainerStatuses(), func(s *kubecontainer.Status) bool { return s.Name == name })
	}
	filtered := *pod
	filtered.Spec.EphemeralContainers = slices.DeleteFunc(slices.Clone(pod.Spec.EphemeralContainers), func(c v1.EphemeralContainer) bool { return !existsInRuntime(c.Name) })
	generations, hasRun := kl.GetContainerGenerations(pod.UID), kubecontainer.HasRun(pod, podStatus)
	filtered.Spec.Containers = slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c v1.Container) bool {
		return !existsInRuntime(c.Name) && (hasRun || generations[c.Name] != 0)
	})
	return &filtered
}

// waitForAddedContainerVolumes waits until the container's volumes are mounted and readable by the
// container's user. SyncPod has already waited for the volumes of the pod's original containers.
func (kl *Kubelet) waitForAddedContainerVolumes(ctx context.Context, pod *v1.Pod, container *v1.Container) error {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return nil
	}
	singleContainerPod := *pod
	singleContainerPod.Spec.InitContainers, singleContainerPod.Spec.EphemeralContainers = nil, nil
	singleContainerPod.Spec.Containers = []v1.Container{*container}
	mounts, devices, _ := volumeutil.GetPodVolumeNames(&singleContainerPod, false)
	mounted := kl.volumeManager.GetMountedVolumesForPod(volumeutil.GetUniquePodName(pod))
	if !sets.KeySet(mounted).IsSuperset(mounts.Union(devices)) || !volumesSetUpFor(pod, container, mounts, mounted) {
		err := wait.PollUntilContextTimeout(ctx, volumeSetUpRetryInterval, volumeSetUpTimeout, true, func(context.Context) (bool, error) {
			// WaitForAttachAndMount also triggers a remount of the volumes that are already mounted.
			if err := kl.volumeManager.WaitForAttachAndMount(ctx, &singleContainerPod); err != nil {
				return false, err
			}
			mounted = kl.volumeManager.GetMountedVolumesForPod(volumeutil.GetUniquePodName(pod))
			return volumesSetUpFor(pod, container, mounts, mounted), nil
		})
		if err != nil {
			return fmt.Errorf("unable to attach or mount volumes: %w", err)
		}
	}
	return makeNestedMountpoints(&singleContainerPod, mounts, mounted)
}

// makeNestedMountpoints creates the mount points that the pod's container needs inside read-only
// volumes. Volumes that were set up before the container was added lack these directories.
func makeNestedMountpoints(pod *v1.Pod, names sets.Set[string], mounted kubecontainer.VolumeMap) error {
	for name := range names {
		mounter := mounted[name].Mounter
		if mounter == nil || !mounter.GetAttributes().ReadOnly || !mounter.GetAttributes().Managed {
			continue
		}
		if err := volumeutil.MakeNestedMountpoints(name, mounter.GetPath(), *pod); err != nil {
			return err
		}
	}
	return nil
}

// volumesSetUpFor returns false if any of the named volumes is mounted but not yet readable by the
// container.
func volumesSetUpFor(pod *v1.Pod, container *v1.Container, names sets.Set[string], mounted kubecontainer.VolumeMap) bool {
	for name := range names {
		if !projected.IsSetUpFor(mounted[name].Mounter, pod, container) {
			return false
		}
	}
	return true
}
