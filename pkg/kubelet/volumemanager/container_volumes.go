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
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/volume/util"
	"k8s.io/kubernetes/pkg/volume/util/nestedpendingoperations"
)

const (
	// A refresh normally reads from the kubelet's caches and takes about a millisecond.
	refreshPollInterval = time.Millisecond
	// refreshTimeout limits the wait if the API server is unreachable.
	refreshTimeout = 2 * time.Second
)

// mountBackoff spaces the checks of WaitForVolumes. A local volume takes one run of the populator
// and two of the reconciler, so the first checks trigger these runs in quick succession.
var mountBackoff = wait.Backoff{Duration: 500 * time.Microsecond, Factor: 1.2, Steps: math.MaxInt, Cap: podAttachAndMountRetryInterval}

// WaitForVolumes implements VolumeManager.
func (vm *volumeManager) WaitForVolumes(ctx context.Context, pod *v1.Pod, names sets.Set[string]) error {
	podName := util.GetUniquePodName(pod)
	expected := sets.List(names)
	unmounted := vm.getUnmountedVolumes(podName, expected)
	if len(unmounted) == 0 {
		return nil
	}
	logger := kubecontainer.OperationLogger(ctx)
	logger.V(4).Info("Waiting for the container's volumes to attach and mount", "unmountedVolumes", unmounted)
	ctx, cancel := context.WithTimeout(ctx, podAttachAndMountTimeout)
	defer cancel()
	began := time.Now()
	err := mountBackoff.DelayFunc().Until(ctx, true, true, func(context.Context) (bool, error) {
		if len(vm.getVolumesNotInDSW(podName, expected)) > 0 {
			// The populator's errors are for the whole pod. They cannot concern a volume that it has added.
			// Give it time to replace the errors of an earlier run.
			if time.Since(began) >= podAttachAndMountRetryInterval {
				if errs := vm.desiredStateOfWorld.PopPodErrors(podName); len(errs) > 0 {
					return false, errors.New(strings.Join(errs, "; "))
				}
			}
			vm.desiredStateOfWorldPopulator.ReprocessPod(podName)
			vm.desiredStateOfWorldPopulator.Trigger()
		}
		if len(vm.getUnmountedVolumes(podName, expected)) == 0 {
			return true, nil
		}
		if time.Since(began) < podAttachAndMountRetryInterval {
			vm.reconciler.Trigger()
		}
		return false, nil
	})
	if err != nil {
		return fmt.Errorf("unmounted volumes=%v: %w", vm.getUnmountedVolumes(podName, expected), err)
	}
	logger.V(4).Info("The container's volumes are attached and mounted", "duration", time.Since(began))
	return nil
}

// RefreshVolumes implements VolumeManager.
func (vm *volumeManager) RefreshVolumes(ctx context.Context, pod *v1.Pod, names sets.Set[string]) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	podName := util.GetUniquePodName(pod)
	for _, volume := range vm.desiredStateOfWorld.GetVolumesToMount() {
		if volume.PodName != podName || !hasAPIContent(volume.VolumeSpec.Volume) || !slices.ContainsFunc(volume.OuterVolumeSpecNames, names.Has) {
			continue
		}
		started := false
		err := wait.PollUntilContextCancel(ctx, refreshPollInterval, true, func(context.Context) (bool, error) {
			if started {
				return !vm.operationExecutor.IsOperationPending(volume.VolumeName, podName, nestedpendingoperations.EmptyNodeName), nil
			}
			// The caller's pod can be stale after a long wait, and the populator's can lack the added
			// container, which determines the owner of the files.
			if synced, ok := vm.syncedPods.get(pod.UID); ok {
				volume.Pod = synced.pod
			}
			// A remount that is already running may have read older content.
			err := vm.operationExecutor.MountVolume(waitForAttachTimeout, volume.VolumeToMount, vm.actualStateOfWorld, true)
			if nestedpendingoperations.IsAlreadyExists(err) {
				return false, nil
			}
			started = err == nil
			return false, err
		})
		if err != nil {
			klog.FromContext(ctx).V(2).Info("Failed to refresh volume, using its current content", "pod", klog.KObj(pod), "volumeName", volume.VolumeName, "err", err)
		}
	}
}

// hasAPIContent returns true if the kubelet writes the volume's files from API objects.
func hasAPIContent(volume *v1.Volume) bool {
	if volume == nil {
		return false
	}
	return volume.ConfigMap != nil || volume.Secret != nil || volume.Projected != nil || volume.DownwardAPI != nil
}

// WaitForVolumes does nothing.
func (f *FakeVolumeManager) WaitForVolumes(context.Context, *v1.Pod, sets.Set[string]) error {
	return nil
}

// RefreshVolumes does nothing.
func (f *FakeVolumeManager) RefreshVolumes(context.Context, *v1.Pod, sets.Set[string]) {}
