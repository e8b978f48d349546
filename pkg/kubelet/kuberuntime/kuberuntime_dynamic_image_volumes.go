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
	"slices"

	v1 "k8s.io/api/core/v1"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
)

// getPodImageVolumes pulls the image volumes of all containers. It does nothing in a dynamic pod,
// where each start calls getContainerImageVolumes instead.
func (m *kubeGenericRuntimeManager) getPodImageVolumes(ctx context.Context, pod *v1.Pod, podStatus *kubecontainer.PodStatus, sandboxConfig *runtimeapi.PodSandboxConfig, pullSecrets []v1.Secret) (imageVolumePulls, error) {
	if podStatus.Dynamic {
		return nil, nil
	}
	ctx, release := podStatus.Operations.UntilDetached(ctx)
	defer release()
	return m.getImageVolumes(ctx, pod, sandboxConfig, pullSecrets)
}

// getContainerImageVolumes pulls the image volumes that the container mounts.
func (m *kubeGenericRuntimeManager) getContainerImageVolumes(ctx context.Context, pod *v1.Pod, container *v1.Container, sandboxConfig *runtimeapi.PodSandboxConfig, pullSecrets []v1.Secret) (imageVolumePulls, error) {
	mounted := *pod
	mounted.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), func(volume v1.Volume) bool {
		return !slices.ContainsFunc(container.VolumeMounts, func(mount v1.VolumeMount) bool { return mount.Name == volume.Name })
	})
	return m.getImageVolumes(ctx, &mounted, sandboxConfig, pullSecrets)
}
