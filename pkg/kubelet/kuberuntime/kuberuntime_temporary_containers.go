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
	"fmt"
	"path/filepath"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/podcontainers"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/klog/v2"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/events"
	"k8s.io/kubernetes/pkg/kubelet/logs"
	"k8s.io/utils/ptr"
)

const (
	// containerTemporaryAnnotation holds the value of podcontainers.TemporaryEnvName in a temporary
	// container. The kubelet needs it after the container has been removed from the spec.
	containerTemporaryAnnotation = "io.kubernetes.container.temporary"

	// reasonInterrupted is the termination reason of a temporary container that the kubelet has
	// stopped. A command can exit with 0 on its stop signal, so clients cannot rely on the exit code.
	reasonInterrupted = "Interrupted"
)

// SetRuntimeEndpoint tells a manager from NewKubeGenericRuntimeManager where its runtime listens.
// Without the endpoint, the manager can discard output only in a directory that allows devices.
func SetRuntimeEndpoint(manager KubeGenericRuntime, endpoint string) {
	manager.(*kubeGenericRuntimeManager).runtimeEndpoint = endpoint
}

// prepareTemporaryContainer annotates the config of a temporary container. If the container is
// attached, it also makes the log file a null device. Call releaseLog after the start.
//
// An empty LogPath would discard the output too. But to delete a container's logs, every kubelet
// deletes the files that match the log path followed by "*", relative to its working directory.
func (m *kubeGenericRuntimeManager) prepareTemporaryContainer(ctx context.Context, pod *v1.Pod, container *v1.Container, config *runtimeapi.ContainerConfig) (releaseLog func(), _ error) {
	if !podcontainers.IsTemporary(pod, container.Name) {
		return func() {}, nil
	}
	if !podcontainers.IsTemporaryAttached(pod, container.Name) {
		config.Annotations[containerTemporaryAnnotation] = podcontainers.TemporaryLogged
		return func() {}, nil
	}
	config.Annotations[containerTemporaryAnnotation] = podcontainers.TemporaryAttached
	if kubecontainer.IsRelayed(pod, container.Name) {
		config.Annotations[containerRelayedAnnotation] = "true"
	}
	path := filepath.Join(BuildPodLogsDirectory(m.podLogsDirectory, pod.Namespace, pod.Name, pod.UID), config.LogPath)
	release, err := logs.Discard(ctx, path, m.runtimeEndpoint)
	if errors.Is(err, errors.ErrUnsupported) {
		m.recordContainerEvent(ctx, pod, container, "", v1.EventTypeWarning, events.OutputLogged,
			"The output of container %s is written to the node's disk, because its log cannot be a null device: %v", container.Name, err)
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to discard the log of container %q: %w", container.Name, err)
	}
	return func() {
		if err := release(); err != nil {
			klog.FromContext(ctx).Error(err, "Failed to detach the null device from a container log", "pod", klog.KObj(pod), "containerName", container.Name)
		}
	}, nil
}

// hasNoLog returns true if the runtime container with these annotations is an attached temporary
// container. If its log is an ordinary file, the kubelet must still not reveal the content.
func hasNoLog(annotations map[string]string) bool {
	return annotations[containerTemporaryAnnotation] == podcontainers.TemporaryAttached
}

// isTemporaryOperation returns true if the operation is for a temporary container, which may have
// been removed.
func isTemporaryOperation(pod *v1.Pod, podStatus *kubecontainer.PodStatus, operation *kubecontainer.ContainerOperation) bool {
	if operation.Container != nil {
		return podcontainers.IsTemporary(pod, operation.Name)
	}
	return slices.ContainsFunc(podStatus.RemovedContainerStatuses, func(s *kubecontainer.Status) bool {
		return s.ID == operation.ContainerID && s.Temporary
	})
}

// reportInterruption sets the reason of an exited container, if the container was temporary and the
// kubelet had begun to stop it.
func (m *kubeGenericRuntimeManager) reportInterruption(ctx context.Context, podUID types.UID, exited *kubecontainer.Status) {
	// Only added containers can be temporary. Those of an older kubelet lack the annotation.
	if ptr.Deref(exited.Generation, 0) == 0 {
		return
	}
	pod := &v1.Pod{ObjectMeta: metav1.ObjectMeta{UID: podUID}}
	if m.readStopCheckpoint(klog.FromContext(ctx), pod, exited.Name, exited.ID).Interrupted {
		exited.Reason = reasonInterrupted
	}
}

// startsWorkload returns true if any of the indexes into pod.Spec.Containers is not a command.
func startsWorkload(pod *v1.Pod, podStatus *kubecontainer.PodStatus, indexes []int) bool {
	return slices.ContainsFunc(indexes, func(i int) bool { return !podStatus.IsCommand(pod, pod.Spec.Containers[i].Name) })
}

// onlyCommandsRemain returns true if no regular container but a command could keep the sidecars
// running. Stopping the sandbox then stops the commands before the sidecars.
func onlyCommandsRemain(logger klog.Logger, pod *v1.Pod, podStatus *kubecontainer.PodStatus) bool {
	return podStatus.HasWorkloadCompleted(logger, pod) && !slices.ContainsFunc(pod.Spec.Containers, func(c v1.Container) bool {
		return podStatus.HasOperation(c.Name) && !podStatus.IsCommand(pod, c.Name)
	})
}
