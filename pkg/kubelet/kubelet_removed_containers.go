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
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	remotecommandserver "k8s.io/cri-streaming/pkg/streaming/remotecommand"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/kuberuntime"
	"k8s.io/mount-utils"
)

// GetRemovedContainers implements kubecontainer.RuntimeHelper.
func (kl *Kubelet) GetRemovedContainers(podUID types.UID) (_ *v1.Pod, retained, unretained []*kubecontainer.Status) {
	pod, ok := kl.podManager.GetPodByUID(podUID)
	podStatus, err := kl.podCache.Get(podUID)
	if !ok || err != nil || !kubecontainer.AllocatesPodSpec(pod) {
		return nil, nil, nil
	}
	pod, added, _ := kl.allocationManager.GetDynamicAllocation(kl.GetAllocatedPod(pod))
	podStatus = podStatus.WithAllocation(pod, added, nil)
	return pod, podStatus.RetainedStatuses(pod), podStatus.UnretainedStatuses(pod)
}

// removeOrphanedContainerDirs cleans up after the removed containers that are not running. This
// includes containers that failed before the runtime created them.
func (kl *Kubelet) removeOrphanedContainerDirs(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) {
	withSubPaths := baseNames(filepath.Join(kl.getPodVolumeSubpathsDir(pod.UID), "*", "*"))
	terminating := podStatus.TerminatingStatuses()
	for name := range baseNames(kl.getPodContainerDir(pod.UID, "*")).Union(withSubPaths) {
		if kubecontainer.GetContainerSpec(pod, name) != nil {
			continue
		}
		// A removed container uses its directories until it has exited and its operation has ended.
		isTerminating := slices.ContainsFunc(terminating, func(s *kubecontainer.Status) bool { return s.Name == name })
		if isTerminating || podStatus.HasOperation(name) {
			continue
		}
		// Users can read the logs for as long as the runtime container is retained.
		keepLogs := podStatus.HasRemovedContainer(name)
		if keepLogs && !withSubPaths.Has(name) {
			continue
		}
		if err := kl.removeContainerDirs(pod, name, keepLogs); err != nil {
			logger.Error(err, "Failed to remove the directories of a removed container", "pod", klog.KObj(pod), "containerName", name)
			continue
		}
		if !keepLogs {
			logger.V(3).Info("Deleted the directories of a removed container", "pod", klog.KObj(pod), "containerName", name)
		}
	}
}

// baseNames returns the last elements of the paths that match the pattern.
func baseNames(pattern string) sets.Set[string] {
	names := sets.New[string]()
	// Glob fails only for a malformed pattern.
	paths, _ := filepath.Glob(pattern)
	for _, path := range paths {
		names.Insert(filepath.Base(path))
	}
	return names
}

// removeContainerDirs unmounts the container's volume subpaths. Unless keepLogs is true, it also
// deletes the container's logs and termination messages.
func (kl *Kubelet) removeContainerDirs(pod *v1.Pod, name string, keepLogs bool) error {
	// The layout matches subpath.CleanSubPaths:
	// <pod>/volume-subpaths/<volume>/<container>/<mount index>
	subPaths, err := filepath.Glob(filepath.Join(kl.getPodVolumeSubpathsDir(pod.UID), "*", name, "*"))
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
	if !keepLogs {
		logsDir := kuberuntime.BuildContainerLogsDirectory(kl.podLogsDirectory, pod.Namespace, pod.Name, pod.UID, name)
		errs = append(errs, os.RemoveAll(logsDir), os.RemoveAll(kl.getPodContainerDir(pod.UID, name)))
	}
	return errors.Join(errs...)
}

// getAttachOfRemovedContainer is GetAttach for a running container that is not in the pod's spec.
func (kl *Kubelet) getAttachOfRemovedContainer(ctx context.Context, pod *v1.Pod, container *kubecontainer.Container, opts remotecommandserver.Options) (*url.URL, error) {
	if !kubecontainer.AllocatesPodSpec(pod) {
		return nil, fmt.Errorf("container %s not found in pod %s", container.Name, kubecontainer.GetPodFullName(pod))
	}
	status, err := kl.containerRuntime.GetContainerStatus(ctx, pod.UID, container.ID)
	if err != nil {
		return nil, err
	}
	opts.Stderr = opts.Stderr && !status.TTY
	if status.Relayed {
		return kl.getAttachOfRelayedContainer(ctx, pod, container.ID, opts, status.TTY)
	}
	return kl.streamingRuntime.GetAttach(ctx, container.ID, opts.Stdin, opts.Stdout, opts.Stderr, status.TTY)
}
