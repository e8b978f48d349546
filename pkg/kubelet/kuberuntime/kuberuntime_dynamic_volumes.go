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

package kuberuntime

import (
	"context"
	"errors"
	"slices"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/allocation"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// updateActuatedVolumes checkpoints the size limits of added memory-backed volumes, and deletes
// those of removed volumes. Without a checkpointed limit, the kubelet would try to resize a volume
// that is not mounted yet.
func (m *kubeGenericRuntimeManager) updateActuatedVolumes(logger klog.Logger, pod *v1.Pod) {
	actuated, _ := m.actuatedState.GetPodResourceInfo(pod.UID)
	allocated := allocation.ResourceInfoForPod(&v1.Pod{Spec: v1.PodSpec{Volumes: pod.Spec.Volumes}}).EmptyDirVolumeLimits
	var err error
	for name, limit := range allocated {
		if actuated.EmptyDirVolumeLimits[name] == nil {
			err = errors.Join(err, m.actuatedState.SetEmptyDirVolumeLimit(pod.UID, name, limit))
		}
	}
	for name := range actuated.EmptyDirVolumeLimits {
		if allocated[name] == nil {
			err = errors.Join(err, m.actuatedState.SetEmptyDirVolumeLimit(pod.UID, name, nil))
		}
	}
	if err != nil {
		logger.Error(err, "Failed to checkpoint the size limits of volumes", "pod", klog.KObj(pod))
	}
}

// createContainer creates one container with image volumes at a time in a sandbox. If two calls
// mount the same image concurrently, containerd can never mount it in that sandbox again.
func (m *kubeGenericRuntimeManager) createContainer(ctx context.Context, sandboxID string, config *runtimeapi.ContainerConfig, sandboxConfig *runtimeapi.PodSandboxConfig) (string, error) {
	if slices.ContainsFunc(config.Mounts, func(mount *runtimeapi.Mount) bool { return mount.Image != nil }) {
		// Acquire fails only if its context is canceled.
		release, _ := m.startSlots.Acquire(context.WithoutCancel(ctx), sandboxID, 1, func() {
			kubecontainer.OperationLogger(ctx).V(4).Info("Waiting for the creation of another container with image volumes")
		})
		defer release()
	}
	return m.runtimeService.CreateContainer(ctx, sandboxID, config, sandboxConfig)
}
