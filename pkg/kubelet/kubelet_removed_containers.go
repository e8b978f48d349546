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
	"os"
	"path/filepath"

	v1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/kuberuntime"
	"k8s.io/mount-utils"
)

// syncRemovedContainers starts terminating the pod's removed containers, and starts deleting the
// exited ones whose statuses are not retained. It does not wait for either operation. SyncPod calls
// it before any step that can block, such as waiting for volumes or the network. See KEP-5972,
// "Container Termination".
func (kl *Kubelet) syncRemovedContainers(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return
	}
	kl.dynamicRuntime.KillRemovedContainers(ctx, pod, podStatus)
	for _, name := range kl.orphanedContainerDirs(pod, podStatus) {
		if err := kl.removeContainerDirs(pod, name); err != nil {
			klog.FromContext(ctx).Error(err, "Failed to remove the directories of a removed container",
				"pod", klog.KObj(pod), "containerName", name)
		}
	}
	kl.dynamicRuntime.DeleteRemovedContainers(ctx, pod, podStatus)
}

// orphanedContainerDirs returns the names of the containers that have a directory under the pod
// directory but are not in the spec, terminating or retained. This includes containers that failed
// before the runtime created them.
func (kl *Kubelet) orphanedContainerDirs(pod *v1.Pod, podStatus *kubecontainer.PodStatus) []string {
	names := sets.New[string]()
	for _, pattern := range []string{kl.getPodContainerDir(pod.UID, "*"), filepath.Join(kl.getPodVolumeSubpathsDir(pod.UID), "*", "*")} {
		// Glob fails only for a malformed pattern.
		paths, _ := filepath.Glob(pattern)
		for _, path := range paths {
			name := filepath.Base(path)
			if !podStatus.Containers.Has(name, kubecontainer.ContainerRemoving, kubecontainer.ContainerRemoved) && kubecontainer.GetContainerSpec(pod, name) == nil {
				names.Insert(name)
			}
		}
	}
	return sets.List(names)
}

// removeContainerDirs unmounts the container's volume subpaths and deletes its directories.
func (kl *Kubelet) removeContainerDirs(pod *v1.Pod, containerName string) error {
	// The runtime manager deletes the log directory together with the logs. If the container was never
	// created, an empty directory remains.
	_ = os.Remove(kuberuntime.BuildContainerLogsDirectory(kl.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, containerName))
	// The layout matches subpath.CleanSubPaths:
	// <pod>/volume-subpaths/<volume>/<container>/<mount index>
	subPaths, err := filepath.Glob(filepath.Join(kl.getPodVolumeSubpathsDir(pod.UID), "*", containerName, "*"))
	if err != nil {
		return err
	}
	var errs []error
	for _, subPath := range subPaths {
		if err := mount.CleanupMountPoint(subPath, kl.mounter, true); err != nil {
			errs = append(errs, fmt.Errorf("failed to clean up subpath mount %s: %w", subPath, err))
			continue
		}
		// This succeeds only after the container's last subpath is gone.
		_ = os.Remove(filepath.Dir(subPath))
	}
	return utilerrors.NewAggregate(append(errs, os.RemoveAll(kl.getPodContainerDir(pod.UID, containerName))))
}

// removedContainerTTY returns true if the removed container has a TTY.
func (kl *Kubelet) removedContainerTTY(ctx context.Context, pod *v1.Pod, container *kubecontainer.Container) (bool, error) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return false, fmt.Errorf("container %s not found in pod %s", container.Name, kubecontainer.GetPodFullName(pod))
	}
	status, err := kl.containerRuntime.GetContainerStatus(ctx, pod.UID, container.ID)
	if err != nil {
		return false, err
	}
	return status.TTY, nil
}
