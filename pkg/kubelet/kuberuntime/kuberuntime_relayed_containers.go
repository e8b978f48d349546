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
	"fmt"

	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	kubecontainer "k8s.io/kubernetes/pkg/kubelet/container"
	"k8s.io/kubernetes/pkg/kubelet/logs"
)

// containerRelayedAnnotation is set if kubecontainer.IsRelayed is true. The kubelet needs it to
// attach to a removed container.
const containerRelayedAnnotation = "io.kubernetes.container.relayed"

// EnsureLogDiscarded implements kubecontainer.DynamicRuntime.
func (m *kubeGenericRuntimeManager) EnsureLogDiscarded(ctx context.Context, id kubecontainer.ContainerID) error {
	// With CRI-O, conmon keeps the log open across a restart. It also reopens a log by renaming a new
	// file over it, and exits if a mount prevents that.
	if m.runtimeName != containerdName {
		return nil
	}
	release, err := m.logSlots.Acquire(ctx, id.ID, 1, nil)
	if err != nil {
		return err
	}
	defer release()
	// After a canceled call, the runtime could open the log when the null device is already detached.
	ctx = context.WithoutCancel(ctx)

	path, err := m.logPathOfRunningContainer(ctx, id)
	if err != nil {
		return err
	}
	discardErr := logs.DiscardAgain(ctx, path, m.runtimeEndpoint, func() error { return m.runtimeService.ReopenContainerLog(ctx, id.ID) })
	if discardErr == nil {
		return nil
	}
	// If the runtime is down or the container has exited, the failure is no reason to stop it.
	if _, err := m.logPathOfRunningContainer(ctx, id); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", kubecontainer.ErrOutputLogged, discardErr)
}

func (m *kubeGenericRuntimeManager) logPathOfRunningContainer(ctx context.Context, id kubecontainer.ContainerID) (string, error) {
	response, err := m.runtimeService.ContainerStatus(ctx, id.ID, false)
	if err != nil {
		return "", err
	}
	if response.GetStatus().GetState() != runtimeapi.ContainerState_CONTAINER_RUNNING {
		return "", fmt.Errorf("container %s is not running", id.ID)
	}
	return response.GetStatus().GetLogPath(), nil
}
